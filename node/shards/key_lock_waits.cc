#include "node/shards/key_lock_waits.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <vector>

#include "node/api/sort_arguments.h"
#include "node/shards/write_holds.h"

namespace skein::node {
namespace {

// New transactions do not yield to a command that waits for a lock of this age, which may last much longer.
constexpr int64_t kYoungLockMs = 100;

// Collects the oldest of the locks that stand in the way of a command.
class LockConflicts {
 public:
  explicit LockConflicts(const storage::PendingTransactions& locks) : locks_(locks) {}

  void AddAll() { Add(locks_.OldestLock(), /*wide=*/true); }
  void AddSlot(uint16_t slot) { Add(locks_.SlotLockedSince(slot), /*wide=*/true); }
  void AddCall(const QueuedCall& call, uint16_t slot, const Routing& routing) {
    const CommandSpec& spec = *call.spec;
    const bool write = (spec.flags & kFlagWrite) != 0 || (RunsScript(spec) && (spec.flags & kFlagReadonly) == 0);
    // The only write that an entry sends to all owners is FT.DROPINDEX DD, which does not name its documents.
    if (ChangesAllSlots(spec) || (write && (spec.flags & kFlagAsksOwners) != 0)) return AddAll();
    if (spec.route != nullptr) {
      // A tool that finds no keys in a migrating slot assigns it at once.
      const std::optional<uint16_t> named = spec.route(call.argv);
      if (named.has_value() && (write || routing.Moving(*named))) AddSlot(*named);
      return;
    }
    // MIGRATE names no keys here, and SORT does not name those of its patterns.
    const bool sorts = std::ranges::any_of(spec.keys, &KeySpec::unknown);
    if (spec.scope == Scope::kShard &&
        (spec.keys.empty() || (sorts && FindSortArguments(call.argv).first_key_pattern != 0)))
      return AddSlot(slot);
    positions_.clear();
    if (spec.scope == Scope::kShard || (spec.acl & kAclTransaction) != 0) FindKeys(spec, call.argv, &positions_);
    for (const uint32_t i : positions_) Add(locks_.KeyLockedSince(call.argv[i], write), /*wide=*/false);
  }

  std::optional<storage::UnixMillis> since() const { return since_; }
  bool wide() const { return wide_; }

 private:
  void Add(std::optional<storage::UnixMillis> since, bool wide) {
    if (!since.has_value()) return;
    since_ = std::min(since_.value_or(*since), *since);
    wide_ = wide_ || wide;
  }

  const storage::PendingTransactions& locks_;
  std::vector<uint32_t> positions_;
  std::optional<storage::UnixMillis> since_;
  bool wide_ = false;
};

}  // namespace

KeyLockWaits::Verdict KeyLockWaits::Check(const storage::PendingTransactions& locks, const Routing& routing,
                                          const ShardWork& work, bool any_key, int64_t now_unix_ms,
                                          int64_t timeout_ms) const {
  LockConflicts conflicts(locks);
  if (any_key || work.reach == Reach::kAnyKey) conflicts.AddAll();
  if (work.reach == Reach::kSlot) conflicts.AddSlot(work.slot);
  if (work.queued.empty()) conflicts.AddCall({work.spec, work.argv}, work.slot, routing);
  for (const QueuedCall& call : work.queued) conflicts.AddCall(call, work.slot, routing);
  if (!conflicts.since().has_value()) return Verdict::kFree;
  // A key that short transactions lock in turn, without a gap, is not overdue.
  const auto oldest_age = [&] { return now_unix_ms - locks.OldestLock().value_or(now_unix_ms); };
  if (now_unix_ms - *conflicts.since() > timeout_ms && oldest_age() > timeout_ms) return Verdict::kOverdue;
  waited_.store(true, std::memory_order_relaxed);
  if (conflicts.wide() && oldest_age() < kYoungLockMs) wide_wait_ms_.store(now_unix_ms, std::memory_order_relaxed);
  return Verdict::kWait;
}

bool KeyLockWaits::Yields(const storage::PendingTransactions& locks, int64_t now_unix_ms) {
  // The command has been woken when the last lock ended. If it is still waiting, it asks again.
  if (!locks.any_locks()) wide_wait_ms_.store(0, std::memory_order_relaxed);
  return std::abs(now_unix_ms - wide_wait_ms_.load(std::memory_order_relaxed)) < kYoungLockMs;
}

}  // namespace skein::node
