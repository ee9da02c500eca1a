// The built-in module types and search, listed as Redis lists the modules that provide them. Clients detect features
// this way.
#ifndef SKEIN_NODE_COMMANDS_MODULE_LIST_H_
#define SKEIN_NODE_COMMANDS_MODULE_LIST_H_

#include <algorithm>
#include <iterator>
#include <string_view>
#include <vector>

#include "node/config/config.h"
#include "node/resp/reply.h"
#include "storage/modules/registry.h"

namespace skein::node {

// The release of those modules whose replies Skein follows: 8.8.0.
inline constexpr int kModuleVersion = 80800;

inline std::vector<std::string_view> ModuleNames(const Config& config) {
  std::vector<std::string_view> names;
  for (const storage::Module& module : storage::kModuleRegistry) names.emplace_back(module.name);
  if (!Sharded(config) || config.cluster_shared_state) names.emplace_back("search");
  return names;
}

// For MODULE LIST and HELLO.
inline void ReplyModuleList(ReplyWriter& reply, const Config& config) {
  const std::vector<std::string_view> names = ModuleNames(config);
  reply.Array(names.size());
  for (const std::string_view name : names) {
    reply.Map(4);
    reply.Bulk("name");
    reply.Bulk(name);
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
