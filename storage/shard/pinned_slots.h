// The slots of a storage shard whose keys must not expire or be evicted, because an atomic migration has another copy
// of them, and those whose keys must not be evicted, because they may be the only copy. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_PINNED_SLOTS_H_
#define SKEIN_STORAGE_SHARD_PINNED_SLOTS_H_

#include <bitset>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "storage/base/slot.h"
#include "storage/base/types.h"

namespace skein::storage {

using SlotSet = std::bitset<kSlots>;

class PinnedSlots {
 public:
  // These slots belong to another node. Clients and observers do not see their keys, but snapshots hold them. Null:
  // none.
  void set_hidden(std::shared_ptr<const SlotSet> slots) { hidden_ = std::move(slots); }
  bool any_hidden() const { return hidden_ != nullptr; }
  bool IsHidden(uint16_t slot) const { return any_hidden() && slot < kSlots && (*hidden_)[slot]; }
  bool IsHidden(uint32_t db, std::string_view key) const { return any_hidden() && IsHidden(KeySlot(db, key)); }

  // Another node has a final copy of these slots. Their keys stay visible. Null: none.
  void set_sealed(std::shared_ptr<const SlotSet> slots) { sealed_ = std::move(slots); }
  bool any_sealed() const { return sealed_ != nullptr; }

  // Another shard has taken these slots without their keys, which no file has yet. The keys may expire. Null: none.
  void set_unsaved(std::shared_ptr<const SlotSet> slots) { unsaved_ = std::move(slots); }
  bool any_unsaved() const { return unsaved_ != nullptr; }

  // Whether the slot is hidden or sealed.
  bool Contains(uint16_t slot) const { return IsHidden(slot) || (any_sealed() && slot < kSlots && (*sealed_)[slot]); }
  bool Contains(uint32_t db, std::string_view key) const {
    return (any_hidden() || any_sealed()) && Contains(KeySlot(db, key));
  }
  bool MayEvict(uint32_t db, std::string_view key) const {
    return !Contains(db, key) && !(any_unsaved() && (*unsaved_)[KeySlot(db, key)]);
  }

 private:
  std::shared_ptr<const SlotSet> hidden_, sealed_, unsaved_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_PINNED_SLOTS_H_
