#include "ops/admin/slot_assignment.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <numeric>

#include "ops/admin/base/cluster_map.h"

namespace skein::admin {
namespace {

// A heavy slot has more than 1% of a primary's share, and several times the average.
double HeavyFrom(double total, size_t primaries) {
  return std::max(0.01 * total / static_cast<double>(primaries), 4 * total / kSlots);
}

}  // namespace

std::vector<double> LoadsOf(const Owners& owners, const Weights& weights, size_t primaries) {
  std::vector<double> loads(primaries);
  for (int slot = 0; slot < kSlots; ++slot) loads[owners[slot]] += weights[slot];
  return loads;
}

double PlannedRoom(const node::GroupMemory& memory) {
  if (memory.Room() == node::GroupMemory::kUnlimited) return std::numeric_limits<double>::infinity();
  return static_cast<double>(memory.RoomWithMargin());
}

SlotAssignment::SlotAssignment(const PlanInput* input) : input_(input), owners_(input->owners) {
  const size_t count = input->primaries.size();
  const std::vector<double> loads = LoadsOf(owners_, input->weights, count),
                            bytes = LoadsOf(owners_, input->bytes, count),
                            slots = LoadsOf(owners_, Weights(kSlots, 1), count);
  const double all_weight = std::accumulate(loads.begin(), loads.end(), 0.0),
               all_bytes = std::accumulate(bytes.begin(), bytes.end(), 0.0), largest = std::ranges::max(input->bytes);
  double capacity = 0, fixed_load = 0;
  size_t keepers = 0;
  for (const PlanInput::Primary& primary : input->primaries) {
    if (!primary.keeps) continue;
    capacity += primary.capacity;
    fixed_load += primary.fixed_load;
    ++keepers;
  }
  mean_level_ = (all_weight + fixed_load) / capacity;
  heavy_weight_ = HeavyFrom(all_weight, keepers);
  heavy_bytes_ = HeavyFrom(all_bytes, keepers);
  for (size_t i = 0; i < count; ++i) {
    const PlanInput::Primary& primary = input->primaries[i];
    const double part = primary.keeps ? primary.capacity / capacity : 0;
    primaries_.push_back(
        {.load = loads[i] + primary.fixed_load,
         .slots = slots[i],
         .bytes = bytes[i],
         .room = PlannedRoom(primary.memory),
         .slot_share = part * kSlots,
         .least_slots = std::min(kLeastShare * part * kSlots, std::max(1.0, slots[i] - kSpareSlots)),
         .most_slots = std::max(kMostShare * part * kSlots, slots[i] + kSpareSlots),
         .most_bytes = std::max(kMostShare * part * all_bytes, std::max(part * all_bytes, bytes[i]) + largest)});
  }
}

double SlotAssignment::Level(size_t primary, double more) const {
  return (primaries_[primary].load + more) / input_->primaries[primary].capacity;
}

size_t SlotAssignment::Highest() const {
  size_t highest = size();
  for (size_t i = 0; i < size(); ++i) {
    if (keeps(i) && (highest == size() || Level(i) > Level(highest))) highest = i;
  }
  return highest;
}

double SlotAssignment::Bulk(int slot) const {
  return std::max(heavy_weight_ > 0 ? input_->weights[slot] / heavy_weight_ : 0,
                  heavy_bytes_ > 0 ? input_->bytes[slot] / heavy_bytes_ : 0);
}

SlotAssignment::Run SlotAssignment::RunOf(std::span<const int> slots) const {
  Run run{slots, owners_[slots.front()], 0, 0};
  for (const int slot : slots) {
    run.weight += input_->weights[slot];
    run.bytes += input_->bytes[slot];
  }
  return run;
}

bool SlotAssignment::HasRoom(const Run& run, size_t target) const {
  if (run.bytes == 0 || run.bytes <= room(target)) return true;
  const auto count = static_cast<uint32_t>(run.slots.size());
  return input_->counts_slots && keeps(run.owner) &&
         node::SpreadsEviction(input_->primaries[run.owner].memory, static_cast<uint32_t>(slots(run.owner)) - count,
                               input_->primaries[target].memory, static_cast<uint32_t>(slots(target)) + count);
}

bool SlotAssignment::WithinShares(const Run& run, size_t target) const {
  const State &from = primaries_[run.owner], &to = primaries_[target];
  const auto count = static_cast<double>(run.slots.size());
  return from.slots - count >= from.least_slots && to.slots + count <= to.most_slots &&
         (run.bytes == 0 || to.bytes + run.bytes <= to.most_bytes);
}

void SlotAssignment::Move(const Run& run, size_t target) {
  State &from = primaries_[run.owner], &to = primaries_[target];
  const auto count = static_cast<double>(run.slots.size());
  from.load -= run.weight;
  from.slots -= count;
  from.bytes -= run.bytes;
  to.load += run.weight;
  to.slots += count;
  to.bytes += run.bytes;
  if (target == input_->owners[run.slots.front()]) {
    from.room += run.bytes;
    moved_bytes_ -= run.bytes;
  } else {
    to.room -= run.bytes;
    moved_bytes_ += run.bytes;
  }
  for (const int slot : run.slots) owners_[slot] = target;
}

}  // namespace skein::admin
