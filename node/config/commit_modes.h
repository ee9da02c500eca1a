// The commit mode that a configuration selects.
#ifndef SKEIN_NODE_CONFIG_COMMIT_MODES_H_
#define SKEIN_NODE_CONFIG_COMMIT_MODES_H_

#include <array>
#include <cstddef>
#include <string_view>

#include "bus/api/commit_modes.h"
#include "node/config/config.h"

namespace skein::node {

using bus::CommitMode;
using bus::kCommitModes;

inline const CommitMode& ModeOf(const Config& config) { return kCommitModes[static_cast<size_t>(config.write_commit)]; }

// Whether replies wait for replicas in a shard that no voters govern. A node with the default mode does not wait,
// because a frozen replica would then stop its writes for a node timeout while the other nodes are being upgraded.
inline bool AwaitsReplicasUngoverned(const Config& config) {
  return ModeOf(config).awaits_replicas || (ModeOf(config).governed && config.write_commit_given);
}

// In the order of QuorumReads.
inline constexpr std::array<std::string_view, 3> kQuorumReadsNames = {"linearizable", "local", "lease"};

inline QuorumReads QuorumReadsOf(const Config& config) {
  if (config.quorum_reads_given) return config.quorum_reads;
  return ModeOf(config).leases_reads ? QuorumReads::kLease : QuorumReads::kLinearizable;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_COMMIT_MODES_H_
