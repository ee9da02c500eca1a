#include "node/dispatch/key_locks.h"

#include <algorithm>

#include "node/shards/admission.h"
#include "storage/base/copy_once.h"

namespace skein::node {

bool KeyLocks::IsTooLargeWrite(const ShardHost& host, size_t request_bytes) const {
  constexpr size_t kLargeRequest = 64 << 10;
  if (request_bytes <= kLargeRequest) return false;
  // A lane copies a record twice, the second time while other loops wait for the log.
  if (host.current_log() != nullptr || storage::IsAddressSpaceLimited()) return true;
  // Each loop could exceed maxmemory by one such value.
  const uint64_t limit = loop_.config().maxmemory;
  return limit != 0 && request_bytes * shards_.loop_count() > limit / MemoryLimit::kUnseen;
}

void KeyLocks::Add(const CommandInfo& info, Args argv, uint16_t slot, std::span<const storage::Key> further_keys) {
  if (info.single_key != 0) return Add(slot, argv[info.single_key]);
  positions_.clear();
  FindKeys(*info.stats.spec, argv, &positions_);
  for (size_t i = 0; i < positions_.size() && keys_.size() <= kMostLockedKeys; ++i) {
    const std::string_view name = argv[positions_[i]];
    Add(sharded_ || i == 0 ? slot : i <= further_keys.size() ? further_keys[i - 1].slot : storage::KeySlot(name), name);
  }
}

KeyLocks::Result KeyLocks::Lock(ShardHost& host, uint32_t db, uint32_t flags, size_t request_bytes,
                                bool only_this_shard) {
  const bool write = (flags & (kFlagWrite | kFlagMayReplicate | kFlagDenyOom)) != 0;
  if (write && IsTooLargeWrite(host, request_bytes)) return Result::kNeedsExclusive;
  if (keys_.empty() || request_bytes >= storage::kLeastReleased) return Result::kNeedsExclusive;
  bool must_wait = false;
  ShardLane* const lane = shared_.Enter(host, &must_wait);
  if (lane == nullptr) return must_wait ? Result::kMustWait : Result::kNeedsExclusive;
  // A write is admitted before it locks its slots, because admission may evict. Only the exclusive lock can refuse it.
  if (write) {
    executor_.NoteUse(host);
    const admission::State state{
        .executor = executor_, .host = &host, .slot = keys_.front().slot, .db = db, .may_read = false, .lane = lane};
    if (!admission::IsClear<admission::kAnyCommand | admission::kWrite>(state)) return Result::kNeedsExclusive;
  }
  if (only_this_shard) shared_.Leave(&host);
  const Result result = LockSlots(host);
  if (result != Result::kLocked || !write || !MayServePop(host)) return result;
  return shared_.LockBlockedClients(host) ? Result::kLocked : Result::kNeedsExclusive;
}

bool KeyLocks::MayServePop(ShardHost& host) const {
  return std::ranges::any_of(keys_, [&](const Key& key) { return host.blocked().MayHavePop(key.slot, key.name); });
}

KeyLocks::Result KeyLocks::LockSlots(ShardHost& host) {
  if (keys_.size() > kMostLockedKeys) return Result::kNeedsExclusive;
  slots_.clear();
  for (const Key& key : keys_) {
    if (host.IsObserved(key.slot, key.name)) return Result::kNeedsExclusive;
    if (slots_.empty() || slots_.back() != key.slot) shared_.slots().Prefetch(slots_.emplace_back(key.slot));
  }
  return shared_.LockSlots(host, slots_) ? Result::kLocked : Result::kMustWait;
}

}  // namespace skein::node
