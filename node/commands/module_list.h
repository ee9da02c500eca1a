// The built-in module types, listed as Redis lists the modules that provide them. Clients detect features this way.
#ifndef SKEIN_NODE_COMMANDS_MODULE_LIST_H_
#define SKEIN_NODE_COMMANDS_MODULE_LIST_H_

#include <iterator>

#include "node/resp/reply.h"
#include "storage/modules/registry.h"

namespace skein::node {

// The release of those modules whose replies Skein follows: 8.8.0.
inline constexpr int kModuleVersion = 80800;

// For MODULE LIST and HELLO.
inline void ReplyModuleList(ReplyWriter& reply) {
  reply.Array(std::size(storage::kModuleRegistry));
  for (const storage::Module& module : storage::kModuleRegistry) {
    reply.Map(4);
    reply.Bulk("name");
    reply.Bulk(module.name);
    reply.Bulk("ver");
    reply.Integer(kModuleVersion);
    reply.Bulk("path");
    reply.Bulk("");
    reply.Bulk("args");
    reply.Array(0);
  }
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_MODULE_LIST_H_
