#include "ops/admin/archive/key_partition.h"

#include <numeric>

#include "storage/shard/effect_rows.h"

namespace skein::admin {
namespace {

constexpr uint32_t kGroupsPerSlot = 64;

}  // namespace

void KeyPartition::Link(const storage::ParsedEffect& effect, storage::LoggedEffect::Words words) {
  for (const std::string_view other : effect.row->shape.OtherNames(words)) {
    if (parents_.empty()) {
      parents_.resize(size_t{storage::kSlots} * kGroupsPerSlot);
      std::iota(parents_.begin(), parents_.end(), 0);
    }
    const uint32_t root = RootOf(effect.key);
    parents_[RootOf(storage::Key(other))] = root;
  }
}

uint32_t KeyPartition::RootOf(const storage::Key& key) {
  // The high bits, because the tables of a bin choose buckets by the low ones.
  // The slot is that of the name, so that the keys of a whole database are spread over the bins too.
  uint32_t group =
      storage::KeySlot(key.bytes) * kGroupsPerSlot + static_cast<uint32_t>((key.hash >> 40) % kGroupsPerSlot);
  while (!parents_.empty() && parents_[group] != group) {
    parents_[group] = parents_[parents_[group]];
    group = parents_[group];
  }
  return group;
}

size_t KeyPartition::BinOf(const storage::Key& key) {
  return (RootOf(key) * uint64_t{0x9e3779b97f4a7c15} >> 32) % bins_;
}

}  // namespace skein::admin
