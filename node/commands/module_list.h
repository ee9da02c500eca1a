// The built-in module types and search, listed as Redis lists the modules that provide them. Clients detect features
// this way.
#ifndef SKEIN_NODE_COMMANDS_MODULE_LIST_H_
#define SKEIN_NODE_COMMANDS_MODULE_LIST_H_

#include <algorithm>
#include <iterator>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/config/config.h"
#include "node/resp/reply.h"
#include "storage/modules/registry.h"

namespace skein::node {

// The release of those modules whose replies Skein follows: 8.8.0.
inline constexpr int kModuleVersion = 80800;

// Returns a member whose release cannot read the log records of search indexes, or null.
inline const bus::TopologyNode* FindMemberWithoutSearch(const bus::Topology& topology) {
  const auto found = std::ranges::find_if(topology.nodes, [](const bus::TopologyNode& node) {
    return !node.handshake && !node.capabilities.Has(bus::Capability::kWholeDatabases);
  });
  return found != topology.nodes.end() ? &*found : nullptr;
}

// `topology` may be null.
inline std::vector<std::string_view> ModuleNames(const Config& config, const bus::Topology* topology) {
  std::vector<std::string_view> names;
  for (const storage::Module& module : storage::kModuleRegistry) names.emplace_back(module.name);
  if (!Sharded(config) ||
      (config.cluster_shared_state && (topology == nullptr || FindMemberWithoutSearch(*topology) == nullptr)))
    names.emplace_back("search");
  return names;
}

// For MODULE LIST and HELLO.
inline void ReplyModuleList(ReplyWriter& reply, const Config& config, const bus::Topology* topology) {
  const std::vector<std::string_view> names = ModuleNames(config, topology);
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
