#include "node/shards/write_holds.h"

#include <algorithm>
#include <utility>

#include "node/dispatch/transaction_unit.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

bool HoldsScript(const ShardWork& work) {
  bool found = false;
  if (!work.is_transaction()) return false;
  TransactionUnit(work.argv).ForEach(
      [&](const TransactionUnit::Command& c) { found |= (c.spec->acl & kAclScripting) != 0; });
  return found;
}

}  // namespace

bool WriteHolds::Concerns(const ShardWork& work, uint32_t shard) const {
  const bool script = (work.spec->acl & kAclScripting) != 0 || (work.judged_as->flags & kFlagMayReplicate) != 0;
  if (frozen_ != nullptr && ((work.slot != storage::kNoSlot && (*frozen_)[work.slot]) || script || HoldsScript(work)))
    return true;
  if (!script && (work.judged_as->flags & kFlagWrite) == 0) return false;
  if (!slots_.empty() && (script || std::ranges::find(slots_, work.slot) != slots_.end())) return true;
  if (names_.empty() || shard != shard_) return false;
  // A script does not name all that it touches, and a transaction may hold one.
  if (script || work.spec != work.judged_as || work.spec->keys.empty()) return true;
  // Nor does SORT, whose last STORE counts.
  if (std::ranges::any_of(work.spec->keys, &KeySpec::unknown)) return true;
  FindKeys(*work.spec, work.argv, &positions_);
  return std::ranges::any_of(positions_, [&](uint32_t i) { return names_.contains(work.argv[i]); });
}

void WriteHolds::RunWhenFree(std::shared_ptr<const KeptWork> kept, uint32_t shard, std::function<void(LoopImpl&)> run) {
  if (!Holds(kept->work, shard)) return run(*loop_);
  postponed_.push_back({std::move(kept), shard, std::move(run)});
}

void WriteHolds::HoldKeys(uint32_t shard, std::unordered_set<std::string_view> names) {
  shard_ = shard;
  names_ = std::move(names);
  any_ = true;
}

void WriteHolds::ReleaseKeys() {
  names_ = std::unordered_set<std::string_view>();
  OnReleased();
}

void WriteHolds::Freeze(std::shared_ptr<const storage::SlotSet> slots) {
  frozen_ = std::move(slots);
  OnReleased();
}

void WriteHolds::CountAndHold(uint16_t slot, Loop::SlotCounted counted) {
  NodeImpl& node = loop_->node();
  const uint32_t index = slot % node.shard_count();
  const ShardHost* const host = loop_->host(index);
  if (host == nullptr) {
    return node.Post(node.LoopOf(index), [slot, counted = std::move(counted)](LoopImpl& loop) {
      loop.holds().CountAndHold(slot, counted);
    });
  }
  uint64_t keys = 0;
  for (uint32_t db = 0; db < host->shard->databases(); ++db) keys += host->shard->KeyCountInSlot(db, slot);
  counted(keys, keys == 0 && loop_->topology()->Owns(slot) ? HoldSlot(slot) : nullptr);
}

std::shared_ptr<void> WriteHolds::HoldSlot(uint16_t slot) {
  slots_.push_back(slot);
  any_ = true;
  const auto release = [this, slot](LoopImpl&) {
    slots_.erase(std::ranges::find(slots_, slot));
    OnReleased();
  };
  return {loop_, [release](LoopImpl* loop) { loop->node().Post(loop->index(), release); }};
}

void WriteHolds::OnReleased() {
  any_ = !names_.empty() || !slots_.empty() || frozen_ != nullptr;
  for (Postponed& one : std::exchange(postponed_, {})) RunWhenFree(std::move(one.kept), one.shard, std::move(one.run));
  loop_->OnLogProgress();
}

}  // namespace skein::node
