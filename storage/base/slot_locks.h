// One lock for each hash slot. While several threads share a storage shard, a thread may read or change a slot's tables
// and entries, in any database, only if it holds that slot. These classes never wait.
#ifndef SKEIN_STORAGE_BASE_SLOT_LOCKS_H_
#define SKEIN_STORAGE_BASE_SLOT_LOCKS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "storage/base/lock_probe.h"
#include "storage/base/prefetch.h"
#include "storage/base/types.h"

namespace skein::storage {

// Thread-safe.
class SlotLocks {
 public:
  static constexpr uint32_t kNobody = UINT32_MAX;

  uint32_t holder(uint16_t slot) const { return words_[slot].load(std::memory_order_relaxed) - 1; }

 private:
  friend class HeldSlots;
  alignas(64) std::array<std::atomic<uint32_t>, kSlots> words_{};  // the holder plus one
};

// The slots that one thread holds, in the order in which it has locked them.
class HeldSlots {
 public:
  // `holder` is a number that no other user of `locks` has.
  HeldSlots(SlotLocks* locks, uint32_t holder) : words_(locks->words_.data()), own_(holder + 1) {}

  bool Holds(uint16_t slot) const { return words_[slot].load(std::memory_order_relaxed) == own_; }
  std::span<const uint16_t> all() const { return held_; }
  size_t count() const { return held_.size(); }
  void Prefetch(uint16_t slot) const { PrefetchToWrite(&words_[slot]); }

  // Succeeds if the thread already holds the slot.
  bool TryLock(uint16_t slot, LockStep step = LockStep::kLockSlot) {
    uint32_t found = 0;
    if (!words_[slot].compare_exchange_strong(found, own_, std::memory_order_acquire)) return found == own_;
    held_.push_back(slot);
    NoteLockStep(step, &words_[slot]);
    return true;
  }
  // Like TryLock, for work such as sampling that can do without the slot.
  bool Claim(uint16_t slot) {
    ++claims_.made;
    if (Holds(slot) || TryLock(slot, LockStep::kClaimSlot)) return true;
    ++claims_.missed;
    claims_.repeated |= std::exchange(last_missed_, slot) == slot;
    return false;
  }
  struct Claims {
    uint64_t made = 0, missed = 0;
    bool repeated = false;  // Two misses in a row were for the same slot.
  };
  // Describes the calls of Claim since the last ResetClaims.
  const Claims& claims() const { return claims_; }
  void ResetClaims() { claims_ = {}; }
  // Releases all but the first `kept` slots.
  void Release(size_t kept = 0) {
    for (; held_.size() > kept; held_.pop_back()) {
      NoteLockStep(LockStep::kUnlockSlot, &words_[held_.back()]);
      words_[held_.back()].store(0, std::memory_order_release);
    }
  }

 private:
  std::atomic<uint32_t>* const words_;
  const uint32_t own_;
  std::vector<uint16_t> held_;
  Claims claims_;
  uint16_t last_missed_ = kNoSlot;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_SLOT_LOCKS_H_
