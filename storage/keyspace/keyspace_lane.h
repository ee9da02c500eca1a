// One thread's access to a keyspace that other threads are changing in other slots.
//
// While a lane is current on a thread, the keyspace counts that thread's changes in the lane, and takes latches for the
// few structures that span slots. The counts of the keyspace stay as they were until the lanes are merged.
#ifndef SKEIN_STORAGE_KEYSPACE_KEYSPACE_LANE_H_
#define SKEIN_STORAGE_KEYSPACE_KEYSPACE_LANE_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "storage/base/epochs.h"
#include "storage/base/latch.h"
#include "storage/base/slot_locks.h"
#include "storage/keyspace/ledger.h"

namespace skein::storage {

class Database;
class Keyspace;

class KeyspaceLane {
 public:
  // `slots` is null if the thread needs no slot locks, because no other thread uses the pages that it uses.
  KeyspaceLane(Keyspace* keyspace, HeldSlots* slots) : keyspace_(*keyspace), slots_(slots) {}
  ~KeyspaceLane();
  KeyspaceLane(const KeyspaceLane&) = delete;
  KeyspaceLane& operator=(const KeyspaceLane&) = delete;

  // Null while the thread has exclusive access to whatever keyspace it uses.
  static KeyspaceLane* current() { return current_; }
  static void set_current(KeyspaceLane* lane) { current_ = lane; }
  // Null if the thread needs no slot locks.
  static HeldSlots* current_slots() { return current_ == nullptr ? nullptr : current_->slots_; }

  Ledger& LedgerOf(Database* database) { return database == last_database_ ? *last_ : Open(database); }
  // The changes since the last Merge. growth() includes tables.
  const KeyspaceTotals& totals() const { return totals_; }
  int64_t growth() const {
    return static_cast<int64_t>(totals_.entry_bytes + other_table_bytes_ +
                                (last_ == nullptr ? 0 : last_->table_bytes()));
  }

  // ---- With exclusive access to the keyspace
  // Adds the lane's changes to the keyspace. All lanes must be merged before anything else uses the keyspace.
  void Merge();
  // Frees the table memory that prefetching threads have stopped reading.
  void Reclaim() { retired_.Collect(); }

 private:
  // A ledger, which also makes the lanes take turns at copying buckets for a snapshot.
  struct OpenLedger final : BucketSaver {
    void Save(const Bucket& head) override;

    Ledger ledger;
    Database* database = nullptr;
    Latch* latch = nullptr;
  };

  Ledger& Open(Database* database);

  static inline constinit thread_local KeyspaceLane* current_ = nullptr;

  Keyspace& keyspace_;
  HeldSlots* const slots_;
  const Database* last_database_ = nullptr;
  Ledger* last_ = nullptr;
  KeyspaceTotals totals_;
  uint64_t other_table_bytes_ = 0;  // of the ledgers other than last_
  absl::flat_hash_map<const Database*, Ledger*> open_;
  std::vector<std::unique_ptr<OpenLedger>> ledgers_;  // The first open_.size() are in use.
  RetiredMemory retired_;
};

// Locks a slot for the current lane if it is free, and returns whether the thread may use the slot.
inline bool ClaimSlot(uint16_t slot) {
  HeldSlots* const slots = KeyspaceLane::current_slots();
  return slots == nullptr || slots->Claim(slot);
}

// Releases the slots that are claimed during its lifetime, which must not have been changed.
class ClaimScope {
 public:
  ClaimScope() = default;
  ~ClaimScope() {
    if (slots_ != nullptr) slots_->Release(kept_);
  }
  ClaimScope(const ClaimScope&) = delete;
  ClaimScope& operator=(const ClaimScope&) = delete;

 private:
  HeldSlots* const slots_ = KeyspaceLane::current_slots();
  const size_t kept_ = slots_ == nullptr ? 0 : slots_->count();
};

inline bool InLane() { return KeyspaceLane::current() != nullptr; }

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_KEYSPACE_LANE_H_
