#include "node/replication/recovery/discard_policy.h"

namespace skein::node {

DiscardVerdict JudgeFullSync(const SyncFacts& facts) {
  if (!facts.has_keys) return {};
  if (facts.relation == Replacement::kLastCopy && facts.shard_has_slots) {
    // The files are kept in case this replica is moved to another shard meanwhile.
    return {"its data is unrelated to this node's, which may be the last copy; not synchronizing", true};
  }
  return {.keep_files = facts.relation == Replacement::kUnrelated || facts.relation == Replacement::kLastCopy};
}

DiscardVerdict JudgeTruncation(const TruncationFacts& facts) {
  if (facts.catching_up) return {"the replica's log has diverged from this primary's"};
  if (facts.common >= facts.end) return {"the primary reports divergence at or beyond the end of the local log"};
  return {.keep_files = facts.unsaved_records};
}

bool MayFallBackToMemory(std::string_view diskless_load, bool appendonly) {
  return diskless_load.empty() && !appendonly;
}

Staging ChooseStaging(const StagingFacts& facts) {
  const bool flushes = facts.diskless_load == "flushdb" || facts.diskless_load == "flush-before-load";
  if (!facts.whole || (flushes && !facts.abandonable)) return Staging::kFlushFirst;
  // If the transfer breaks off, such a node must not pass for a copy of an empty shard.
  if (!facts.has_keys) return facts.lacks_shard_data && !facts.abandonable ? Staging::kFlushFirst : Staging::kMemory;
  if (MayFallBackToMemory(facts.diskless_load, facts.appendonly)) {
    if (facts.shortage == Shortage::kDisk) return Staging::kMemory;
    if (facts.shortage == Shortage::kMemory && !facts.may_be_last_copy) return Staging::kVerifyOnly;
    if (facts.shortage == Shortage::kVerified && !facts.may_be_last_copy) return Staging::kFlushFirst;
  }
  return facts.diskless_load == "swapdb" ? Staging::kMemory : Staging::kFile;
}

DiscardVerdict JudgeTakeover(const TakeoverFacts& facts) {
  if (facts.installing) return {"this node is loading its primary's data; try again when that has finished"};
  if (!facts.whole || facts.awaits_its_data) {
    return {
        "this node is only partly synchronized: let the synchronization finish. If the primary is gone, force the "
        "failover once the replication links are down, which in a quorum mode needs TAKEOVER ACCEPT-DATA-LOSS. If that "
        "is "
        "refused too, first restart the node to load its files"};
  }
  return {};
}

DiscardVerdict JudgeReset(bool holds_last_copy) {
  if (!holds_last_copy) return {};
  return {
      "this replica may hold the last copy of its shard's data: keep it with CLUSTER FAILOVER FORCE, or first discard "
      "it with CLUSTER REPLICATE and the primary's ID"};
}

DiscardVerdict JudgeSlotRelease(const SlotFacts& facts) {
  if (facts.owner_in_same_shard) return {"this node is about to replicate the new owner"};
  if (facts.migrating) return {"the keys may still be migrated"};
  if (facts.owner_down) return {"the new owner is down, so these keys may be the last copy"};
  return {};
}

}  // namespace skein::node
