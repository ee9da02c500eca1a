// The values of `write-commit`. Each is a preset of the same mechanisms, so other code reads a mode's properties and
// never tests its name.
#ifndef SKEIN_BUS_API_COMMIT_MODES_H_
#define SKEIN_BUS_API_COMMIT_MODES_H_

#include <algorithm>
#include <array>
#include <string_view>

namespace skein::bus {

struct CommitMode {
  std::string_view name;
  // Voters decide on each shard's primary and in-sync copies, once every node asks for that (bus/quorum/README.md).
  bool governed = false;
  // A governed shard does not wait for an operator, and accepts the commands that tools written for Redis send.
  bool unattended = false;
  // While no voters govern the shard, replies wait for the replicas that are in step.
  bool awaits_replicas = false;
  // The mode is refused with `appendonly no`.
  bool needs_aof = false;
  // The log is synced before each reply, whatever `appendfsync` says.
  bool always_syncs = false;
  // A restarted node is never in sync, even if it has an AOF.
  bool copy_ends_with_process = false;
  // `quorum-reads` defaults to `lease` instead of `linearizable`.
  bool leases_reads = false;
};

// In the order of node::WriteCommit.
inline constexpr std::array<CommitMode, 6> kCommitModes = {{
    {.name = "memory"},
    {.name = "disk", .needs_aof = true, .always_syncs = true},
    {.name = "quorum", .governed = true, .awaits_replicas = true, .needs_aof = true, .always_syncs = true},
    {.name = "replica", .awaits_replicas = true, .needs_aof = true},
    {.name = "quorum-memory", .governed = true, .awaits_replicas = true, .copy_ends_with_process = true},
    {.name = "in-sync", .governed = true, .unattended = true, .leases_reads = true},
}};

// For the setting that another node reports. An unknown name has the properties of `memory`.
inline const CommitMode& CommitModeNamed(std::string_view name) {
  const auto found = std::ranges::find(kCommitModes, name, &CommitMode::name);
  return found != kCommitModes.end() ? *found : kCommitModes.front();
}

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_COMMIT_MODES_H_
