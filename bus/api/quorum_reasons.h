// Reasons that a node reports under write-commit quorum. They travel as text, and CLUSTER DOCTOR recognizes them.
#ifndef SKEIN_BUS_API_QUORUM_REASONS_H_
#define SKEIN_BUS_API_QUORUM_REASONS_H_

namespace skein::bus::reasons {

// Why a primary has stopped.
inline constexpr char kTooFewReplicas[] =
    "an in-sync replica has failed, and min-replicas-to-write does not allow its removal";
inline constexpr char kNoMajority[] =
    "an in-sync replica has failed, and no majority of the shard's voters has accepted its removal";
inline constexpr char kLostCopy[] = "the data of this node is not an in-sync copy";
inline constexpr char kReplaced[] = "another node has been elected";
inline constexpr char kNotElected[] = "waiting to be elected by a majority of the shard's voters";
inline constexpr char kComparing[] = "comparing its logs with the shard's other copies, and fetching what it lacks";
inline constexpr const char* kStopped[] = {kTooFewReplicas, kNoMajority, kLostCopy, kReplaced, kNotElected, kComparing};

// Why a replica cannot be elected. Other nodes cannot see that it has restarted with a different directory.
inline constexpr char kNotACopy[] = "its data is not an in-sync copy";

}  // namespace skein::bus::reasons

#endif  // SKEIN_BUS_API_QUORUM_REASONS_H_
