// Errors that commands are refused with in more than one place.
#ifndef SKEIN_NODE_API_REFUSALS_H_
#define SKEIN_NODE_API_REFUSALS_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein::node {

inline constexpr char kLoading[] = "LOADING Redis is loading the dataset in memory";
inline constexpr char kReshaping[] = "LOADING this replica is adopting its primary's storage shard count";
inline constexpr char kOutOfMemory[] = "OOM command not allowed when used memory > 'maxmemory'.";
inline constexpr char kReadOnly[] = "READONLY You can't write against a read only replica.";
inline constexpr char kCrossSlot[] = "CROSSSLOT Keys in request don't hash to the same slot";
inline constexpr char kFrozen[] = "TRYAGAIN writes are paused during a failover";

// Converts the message, because Debian's Abseil has its own string_view type.
inline std::string_view TextOf(const absl::Status& status) {
  return {status.message().data(), status.message().size()};
}

// For commands that have been executed, but cannot be committed. A write gets kInDoubt in place of the first word.
inline constexpr std::string_view kReplacedUnconfirmed =
    "UNBLOCKED this node serves no slots any more, and no replica had confirmed the write: it may be lost";
inline constexpr std::string_view kCutOffUnconfirmed =
    "UNBLOCKED this node cannot reach the majority of the cluster, and no replica has confirmed the write: it may be "
    "lost";
inline constexpr std::string_view kTooFewConfirmed =
    "UNBLOCKED the write was executed, but fewer than min-replicas-to-write replicas confirmed it: it may be lost";

inline constexpr std::string_view kInDoubt = "INDOUBT The write may or may not have taken effect:";
inline std::string WithCode(std::string_view code, std::string_view error) {
  return std::string(code).append(error.substr(std::min(error.find(' '), error.size())));
}
inline std::string InDoubt(std::string_view error, std::string_view prefix = kInDoubt) {
  return WithCode(prefix, error);
}
// For a read or a refused command in a pipeline with writes, because some clients repeat the entire pipeline after
// CLUSTERDOWN.
inline constexpr std::string_view kPipelineInDoubt =
    "INDOUBT The command had no effect, but writes in the same pipeline may have taken effect:";
inline std::string IndexesMayRemain(const absl::Status& why) {
  return std::string("INDOUBT The keys have been deleted, but the search indexes may remain (").append(TextOf(why)) +
         ")";
}
inline constexpr std::string_view kDeposed = "CLUSTERDOWN this node is no longer the elected primary of its shard";
inline constexpr std::string_view kQuorumOverdue =
    "CLUSTERDOWN an in-sync copy has not answered, and could not be removed: see CLUSTER DOCTOR";

inline constexpr char kIsWitness[] =
    "ERR This node is a witness (cluster-witness yes) and holds no data: connect to the primary";

}  // namespace skein::node

#endif  // SKEIN_NODE_API_REFUSALS_H_
