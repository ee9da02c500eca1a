// The values of `write-commit`. Each is a preset of the same mechanisms, so other code reads a mode's properties and
// never tests its name.
#ifndef SKEIN_NODE_CONFIG_COMMIT_MODES_H_
#define SKEIN_NODE_CONFIG_COMMIT_MODES_H_

#include <array>
#include <cstddef>
#include <string_view>

#include "node/config/config.h"

namespace skein::node {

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
  // The default of `quorum-reads`.
  QuorumReads reads = QuorumReads::kLinearizable;
};

// In the order of WriteCommit.
inline constexpr std::array<CommitMode, 6> kCommitModes = {{
    {.name = "memory"},
    {.name = "disk", .needs_aof = true, .always_syncs = true},
    {.name = "quorum", .governed = true, .awaits_replicas = true, .needs_aof = true, .always_syncs = true},
    {.name = "replica", .awaits_replicas = true, .needs_aof = true},
    {.name = "quorum-memory", .governed = true, .awaits_replicas = true, .copy_ends_with_process = true},
    {.name = "in-sync", .governed = true, .unattended = true, .reads = QuorumReads::kLease},
}};

inline const CommitMode& ModeOf(const Config& config) { return kCommitModes[static_cast<size_t>(config.write_commit)]; }

// In the order of QuorumReads.
inline constexpr std::array<std::string_view, 3> kQuorumReadsNames = {"linearizable", "local", "lease"};

inline QuorumReads QuorumReadsOf(const Config& config) {
  return config.quorum_reads_given ? config.quorum_reads : ModeOf(config).reads;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_COMMIT_MODES_H_
