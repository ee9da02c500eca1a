// skein-admin changes.
#ifndef SKEIN_OPS_ADMIN_CHANGES_COMMAND_H_
#define SKEIN_OPS_ADMIN_CHANGES_COMMAND_H_

#include "ops/admin/base/command.h"

namespace skein::admin {

Command ChangesCommand();

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_COMMAND_H_
