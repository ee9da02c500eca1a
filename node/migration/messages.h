// Parts of the messages of migrations and the balancer.
#ifndef SKEIN_NODE_MIGRATION_MESSAGES_H_
#define SKEIN_NODE_MIGRATION_MESSAGES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "bus/api/topology.h"
#include "fmt/format.h"

namespace skein::node {

// In every refusal for lack of memory. Sources recognize it (PROTOCOL.md).
inline constexpr std::string_view kNoRoom = "has no room for the keys";
inline bool IsNoRoom(std::string_view message) { return message.find(kNoRoom) != std::string_view::npos; }

inline constexpr std::string_view kNoRoomAdvice =
    "Raise maxmemory, or accept eviction and OOM errors with cluster-slot-migration-allow-eviction yes";

inline std::string MemoryText(uint64_t bytes) {
  const double kib = static_cast<double>(bytes) / 1024;
  return kib < 1024 ? fmt::format("{:.1f} KiB", kib) : fmt::format("{:.1f} MiB", kib / 1024);
}

inline std::string AddressText(const bus::TopologyNode& node) {
  return fmt::format("{}:{}", node.ip(), node.client_port(/*tls=*/false));
}

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MESSAGES_H_
