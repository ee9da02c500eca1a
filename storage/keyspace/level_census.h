// Counts, by slot, the keys of one database that need the newest record level: streams with consumer groups or
// idempotent producers. An older replica or migration target cannot take them. Thread: the shard's.
#ifndef SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_
#define SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_

#include <algorithm>
#include <atomic>
#include <bitset>
#include <cstdint>
#include <map>

#include "storage/base/types.h"

namespace skein::storage {

class LevelCensus {
 public:
  // The keys are also counted in *total, which any thread may read, until Leave. Null: nowhere else.
  explicit LevelCensus(std::atomic<uint64_t>* total) : total_(total) {}

  // `change` is 1 or -1.
  void Count(uint16_t slot, int change) {
    auto& count = by_slot_[slot];
    count += change;
    if (count == 0) by_slot_.erase(slot);
    if (total_ != nullptr) total_->fetch_add(change, std::memory_order_relaxed);
  }
  bool AnyIn(const std::bitset<kSlots>& slots) const {
    return std::ranges::any_of(by_slot_, [&slots](const auto& counted) { return slots[counted.first]; });
  }
  void Leave() {
    if (total_ == nullptr) return;
    for (const auto& [slot, keys] : by_slot_) total_->fetch_sub(keys, std::memory_order_relaxed);
    total_ = nullptr;
  }
  // After Leave: the keys are counted in *total from now on.
  void Join(std::atomic<uint64_t>* total) {
    total_ = total;
    for (const auto& [slot, keys] : by_slot_) total_->fetch_add(keys, std::memory_order_relaxed);
  }

 private:
  std::atomic<uint64_t>* total_;
  std::map<uint16_t, uint64_t> by_slot_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_
