// Decides whether the node may discard data. Each place that does so collects the facts, asks here and acts on the
// verdict; ../README.md lists them. Pure functions.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_DISCARD_POLICY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_DISCARD_POLICY_H_

#include <cstdint>
#include <string_view>

namespace skein::node {

struct DiscardVerdict {
  std::string_view refusal = {};  // static text for the operator; empty: allowed
  bool keep_files = false;        // the data may exist nowhere else, so its files go to before-sync

  bool allowed() const { return refusal.empty(); }
};

// How the primary's data relates to the data that it would replace; see data_origin.h.
enum class Replacement : uint8_t {
  kSameData,    // the primary has another version of this data
  kOtherShard,  // the node was moved to another shard
  kUnrelated,   // allowed, but the data may exist nowhere else
  kLastCopy,    // the primary has lost this data
};

// The primary offers a snapshot in place of this node's data.
struct SyncFacts {
  Replacement relation = Replacement::kUnrelated;
  bool has_keys = false;
  bool shard_has_slots = false;
};
DiscardVerdict JudgeFullSync(const SyncFacts& facts);

// The primary's log diverges from this node's at `common`.
struct TruncationFacts {
  uint64_t common = 0, end = 0;  // LSNs
  bool catching_up = false;      // the other log is a replica's, and not known to supersede this one
  bool unsaved_records = false;  // a rewrite has absorbed divergent records, so lost-records-*.aof lacks them
};
DiscardVerdict JudgeTruncation(const TruncationFacts& facts);

// Where a snapshot waits until those of all storage shards have arrived.
enum class Staging : uint8_t {
  kFile,
  kMemory,
  kFlushFirst,  // in memory, after the old keys have been dropped
  kVerifyOnly,  // discarded: a trial run that checks the primary's snapshot before the old keys are dropped
};
// The shortage that previous attempts with this primary process have found. The values are reached in this order.
enum class Shortage : uint8_t {
  kNone,
  kDisk,
  kMemory,
  kVerified,  // disk and memory are both insufficient, and a kVerifyOnly attempt has succeeded
};
struct StagingFacts {
  std::string_view diskless_load;  // the value of repl-diskless-load; empty: not set
  bool has_keys = false;
  bool whole = true;
  bool lacks_shard_data = false;  // a cluster member that has never had its shard's data, or is fetching it back
  bool appendonly = false;
  Shortage shortage = Shortage::kNone;
  bool may_be_last_copy = true;  // the node fetches from a replica, or refuses its primary
  bool abandonable = false;      // an elected node, which serves its own data if the snapshot does not arrive in time
};
// Whether the snapshot may be staged in memory if the disk cannot take it. An AOF needs the snapshot as its base file.
bool MayFallBackToMemory(std::string_view diskless_load, bool appendonly);
Staging ChooseStaging(const StagingFacts& facts);

// This node becomes a primary, so its data will replace that of the other copies.
struct TakeoverFacts {
  bool whole = true;
  bool installing = false;       // snapshots that have arrived are being loaded
  bool awaits_its_data = false;  // a cluster member is receiving its shard's data, and has none of it yet
};
DiscardVerdict JudgeTakeover(const TakeoverFacts& facts);

// CLUSTER RESET or CLUSTER REPLICATE NO ONE empties a replica.
DiscardVerdict JudgeReset(bool holds_last_copy);

// A primary still has keys in a slot that another node now owns.
struct SlotFacts {
  bool owner_in_same_shard = false;
  bool owner_down = false;
  bool migrating = false;
};
DiscardVerdict JudgeSlotRelease(const SlotFacts& facts);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_DISCARD_POLICY_H_
