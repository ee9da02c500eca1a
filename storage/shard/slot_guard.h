// Confines a command to the slot that it was routed for. It is asked before every lookup and every effect.
#ifndef SKEIN_STORAGE_SHARD_SLOT_GUARD_H_
#define SKEIN_STORAGE_SHARD_SLOT_GUARD_H_

#include <cstdint>
#include <utility>

#include "storage/base/types.h"

namespace skein::storage {

// Thread: the shard's.
class SlotGuard {
 public:
  // Until Release, only keys of `slot` exist and can be changed. kNoSlot: no key at all.
  void Confine(uint16_t slot) { allowed_ = slot == kNoSlot ? kNothing : slot; }
  // Returns false if anything was refused since Confine.
  [[nodiscard]] bool Release() { return std::exchange(allowed_, kEverything) != kViolated; }

  // After one refusal everything is refused, so that nothing is stored that was computed without the refused key.
  bool Allows(uint16_t slot) {
    if (allowed_ == slot || allowed_ == kEverything) [[likely]]
      return true;
    allowed_ = kViolated;
    return false;
  }

 private:
  static constexpr uint32_t kEverything = 1U << 16, kNothing = kEverything + 1, kViolated = kEverything + 2;

  uint32_t allowed_ = kEverything;  // or a slot
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SLOT_GUARD_H_
