// skein-admin standby, switchover, promote and rejoin.
#ifndef SKEIN_OPS_ADMIN_STANDBY_COMMANDS_H_
#define SKEIN_OPS_ADMIN_STANDBY_COMMANDS_H_

#include <vector>

#include "ops/admin/base/command.h"

namespace skein::admin {

std::vector<Command> StandbyCommands();

absl::Status RunStandby(const Arguments& arguments, Output& output);
absl::Status RunSwitchover(const Arguments& arguments, Output& output);
absl::Status RunPromote(const Arguments& arguments, Output& output);
absl::Status RunRejoin(const Arguments& arguments, Output& output);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_COMMANDS_H_
