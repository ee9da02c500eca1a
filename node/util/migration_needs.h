// What stalled balancing or slot migration needs, as CLUSTER INFO and the metrics name it.
#ifndef SKEIN_NODE_UTIL_MIGRATION_NEEDS_H_
#define SKEIN_NODE_UTIL_MIGRATION_NEEDS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace skein::node {

enum class MigrationNeed : uint8_t { kNone, kMemory, kNodes, kConfiguration, kRepair };

inline constexpr std::string_view kMigrationNeeds[] = {"none", "memory", "nodes", "configuration", "repair"};
constexpr std::string_view MigrationNeedName(MigrationNeed need) { return kMigrationNeeds[static_cast<size_t>(need)]; }

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_MIGRATION_NEEDS_H_
