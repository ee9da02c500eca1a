// The ACL categories of module types, which follow those of AclCategory.
#ifndef SKEIN_NODE_API_MODULE_ACL_H_
#define SKEIN_NODE_API_MODULE_ACL_H_

#include <cstdint>

#include "node/api/command.h"
#include "storage/modules/registry.h"

namespace skein::node {

constexpr uint32_t ModuleAcl(storage::ModuleId id) { return kAclFirstOfModules << static_cast<int>(id); }

}  // namespace skein::node

#endif  // SKEIN_NODE_API_MODULE_ACL_H_
