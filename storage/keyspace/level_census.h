// Counts the keys of one database by slot and by the record level that their reader needs (storage/log/effect.h). An
// older replica or migration target cannot take them. Thread: the shard's.
#ifndef SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_
#define SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <bitset>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "storage/base/types.h"

namespace skein::storage {

// The sums of several databases, by level. Any thread may read them.
class LevelTotals {
 public:
  void Add(uint8_t level, int64_t keys) { keys_.at(level).fetch_add(keys, std::memory_order_relaxed); }
  // 0 if no key is counted.
  uint8_t Highest() const {
    auto level = static_cast<uint8_t>(keys_.size() - 1);
    while (level > 0 && keys_[level].load(std::memory_order_relaxed) == 0) --level;
    return level;
  }

 private:
  std::array<std::atomic<int64_t>, 16> keys_{};
};

class LevelCensus {
 public:
  // The keys are also counted in *totals until Leave. Null: nowhere else.
  explicit LevelCensus(LevelTotals* totals) : totals_(totals) {}

  // `change` is 1 or -1. Level 0 is not counted.
  void Count(uint16_t slot, uint8_t level, int change) {
    if (level == 0) return;
    const auto counted = keys_.try_emplace({slot, level}).first;
    counted->second += change;
    if (counted->second == 0) keys_.erase(counted);
    if (totals_ != nullptr) totals_->Add(level, change);
  }
  uint8_t HighestIn(const std::bitset<kSlots>& slots) const {
    uint8_t highest = 0;
    for (const auto& [group, keys] : keys_) {
      if (slots[group.first]) highest = std::max(highest, group.second);
    }
    return highest;
  }
  void Leave() {
    if (totals_ == nullptr) return;
    for (const auto& [group, keys] : keys_) totals_->Add(group.second, -keys);
    totals_ = nullptr;
  }
  // After Leave: the keys are counted in *totals from now on.
  void Join(LevelTotals* totals) {
    totals_ = totals;
    for (const auto& [group, keys] : keys_) totals_->Add(group.second, keys);
  }

 private:
  LevelTotals* totals_;
  // By slot and level. Separate nodes would lie between the values, and keep pages resident after defragmentation.
  absl::flat_hash_map<std::pair<uint16_t, uint8_t>, int64_t> keys_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LEVEL_CENSUS_H_
