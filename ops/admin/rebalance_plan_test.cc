#include "ops/admin/rebalance_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <random>

namespace skein::admin {
namespace {

constexpr double kTolerance = 0.02;

// Three primaries with equal ranges and no data. Further ones are empty.
PlanInput Thirds(size_t primaries) {
  PlanInput input{Owners(kSlots), Weights(kSlots), Weights(kSlots), std::vector<PlanInput::Primary>(primaries)};
  for (size_t slot = 0; slot < input.owners.size(); ++slot) input.owners[slot] = slot * 3 / kSlots;
  return input;
}

Owners Planned(const PlanInput& input) { return PlanOwners(input, kTolerance).value().owners; }

std::vector<double> SlotCounts(const Owners& owners, size_t primaries) {
  return LoadsOf(owners, Weights(kSlots, 1), primaries);
}

double Uniform(std::mt19937& random) { return (static_cast<double>(random()) + 1) / 4294967296.0; }
double Pareto(std::mt19937& random) { return std::pow(Uniform(random), -1 / 1.3); }

TEST(RebalancePlan, LevelsSkewedWeightsAndLeavesNothingToDo) {
  std::mt19937 random(1);
  Weights weights(kSlots);
  for (double& weight : weights) weight = Pareto(random);
  for (const std::vector<bool>& keeps :
       {std::vector<bool>(6, true), {true, true, false}, {false, false, true, true, true}}) {
    PlanInput input = Thirds(keeps.size());
    input.weights = input.bytes = weights;
    for (size_t i = 0; i < keeps.size(); ++i) input.primaries[i].keeps = keeps[i];
    input.owners = Planned(input);
    const std::vector<double> loads = LoadsOf(input.owners, weights, keeps.size());
    for (size_t i = 0; i < keeps.size(); ++i) {
      EXPECT_TRUE(keeps[i] ? std::ranges::max(loads) < 1.03 * loads[i] : loads[i] == 0) << i;
    }
    EXPECT_TRUE(Planned(input) == input.owners);
  }
}

TEST(RebalancePlan, MovesFewRangesOfAnEmptyCluster) {
  const PlanInput input = Thirds(4);
  Slots moved;
  for (const SlotBatch& batch : BatchesOf(input.owners, Planned(input), 1000)) {
    EXPECT_EQ(batch.target, 3U);
    EXPECT_LE(batch.slots.count(), 1000U);
    moved ^= batch.slots;
  }
  EXPECT_EQ(moved.count(), 4096U);
  EXPECT_EQ(RangesOf(moved).size(), 3U);
}

TEST(RebalancePlan, MovesFewRangesOfEvenData) {
  std::mt19937 random(1);
  PlanInput input = Thirds(6);
  for (int key = 0; key < 12000; ++key) ++input.weights[random() % kSlots];
  input.bytes = input.weights;
  const Owners after = Planned(input);
  size_t ranges = 1;
  for (int slot = 1; slot < kSlots; ++slot) ranges += after[slot] != after[slot - 1] ? 1 : 0;
  EXPECT_LT(ranges, 40U);
}

TEST(RebalancePlan, SeparatesTwoHotSlotsAndLeavesColdDataAlone) {
  PlanInput input = Thirds(3);
  input.bytes.assign(kSlots, 1000);
  input.weights[0] = input.weights[1] = 1000;
  const std::vector<SlotBatch> batches = BatchesOf(input.owners, Planned(input), kSlots);
  ASSERT_EQ(batches.size(), 1U);
  EXPECT_TRUE(batches[0].slots == Slots(1) || batches[0].slots == Slots(2));
}

TEST(RebalancePlan, MovesNothingBelowAPeakThatCannotFall) {
  PlanInput input = Thirds(3);
  input.weights[0] = 100000;
  for (int slot = 6000; slot < 10000; ++slot) input.weights[slot] = 10;
  EXPECT_TRUE(Planned(input) == input.owners);
}

TEST(RebalancePlan, SharesFollowCapacity) {
  PlanInput input = Thirds(3);
  input.weights = input.bytes = Weights(kSlots, 1);
  input.primaries[2].capacity = 6;
  EXPECT_EQ(SlotCounts(Planned(input), 3), (std::vector<double>{2048, 2048, 12288}));
}

TEST(RebalancePlan, PacksLargeSlotsWhenRoomIsScarce) {
  PlanInput input = Thirds(3);
  input.primaries[0].keeps = false;
  input.bytes[0] = input.bytes[1] = 3000;
  input.bytes[2] = 4000;
  input.weights = input.bytes;
  input.primaries[1].memory = {.used = 3300, .maxmemory = 10000};
  input.primaries[2].memory = {.used = 5300, .maxmemory = 10000};
  const Owners after = Planned(input);
  EXPECT_EQ(Owners(after.begin(), after.begin() + 3), (Owners{1, 1, 2}));
  input.primaries[2].memory.replica_maxmemory = 9000;
  EXPECT_FALSE(PlanOwners(input, kTolerance).has_value());
}

TEST(RebalancePlan, AFullCacheGetsItsShareOfSlotsButNoMore) {
  PlanInput input = Thirds(4);
  input.weights = input.bytes = Weights(kSlots, 1);
  for (PlanInput::Primary& primary : input.primaries)
    primary.memory = {.used = 6000, .maxmemory = 6000, .evicts = true, .has_evicted = true};
  input.counts_slots = true;
  EXPECT_EQ(SlotCounts(Planned(input), 4), std::vector<double>(4, 4096));
  input.primaries[0].keeps = false;
  EXPECT_FALSE(PlanOwners(input, kTolerance).has_value());
  input.primaries[0].keeps = true;
  input.primaries[3].memory.has_evicted = false;
  EXPECT_TRUE(Planned(input) == input.owners);
}

// Even, sparse, skewed, or even with a few hot slots.
Weights RandomWeights(std::mt19937& random) {
  const auto kind = random() % 4;
  Weights weights(kSlots);
  for (double& weight : weights) {
    weight = kind == 1 ? (random() % 50 == 0 ? 1 : 0) : std::floor(kind == 2 ? Pareto(random) : 10 * Uniform(random));
  }
  for (auto hot = kind == 3 ? 1 + random() % 5 : 0; hot != 0; --hot)
    weights[random() % kSlots] = 100000 * Uniform(random);
  return weights;
}

PlanInput RandomCluster(std::mt19937& random) {
  const size_t count = 2 + random() % 6, owners = random() % 3 == 0 ? 1 + random() % count : count;
  PlanInput input = Thirds(count);
  const bool uneven = random() % 3 == 0, limited = random() % 2 == 0, by_memory = limited && random() % 3 == 0;
  for (size_t slot = 0; slot < input.owners.size(); ++slot) {
    const double place = static_cast<double>(slot) / kSlots;
    input.owners[slot] = static_cast<size_t>((uneven ? place * place : place) * static_cast<double>(owners));
  }
  input.bytes = RandomWeights(random);
  input.weights = by_memory || random() % 4 == 0 ? input.bytes : RandomWeights(random);
  const std::vector<double> used = LoadsOf(input.owners, input.bytes, count);
  const double mean = std::accumulate(used.begin(), used.end(), 0.0) / static_cast<double>(count);
  for (size_t i = 0; limited && i < count; ++i) {
    PlanInput::Primary& primary = input.primaries[i];
    primary.memory = {.used = static_cast<uint64_t>(used[i]),
                      .maxmemory = 1 + static_cast<uint64_t>(used[i] + 1.5 * mean * Uniform(random))};
    if (by_memory) primary.capacity = static_cast<double>(primary.memory.maxmemory);
  }
  if (random() % 4 == 0) input.primaries[random() % count].keeps = false;
  return input;
}

// What each primary has, gives and takes under a plan, computed without the planner's classes.
struct PlanEffect {
  struct Primary {
    double level = 0, slots = 0, bytes = 0, part = 0;
    double given_slots = 0, taken_slots = 0, taken_bytes = 0;
  };

  PlanEffect(const PlanInput& input, const Owners& owners) : primaries(input.primaries.size()) {
    for (int slot = 0; slot < kSlots; ++slot) {
      Primary& owner = primaries[owners[slot]];
      owner.level += input.weights[slot] / input.primaries[owners[slot]].capacity;
      owner.bytes += input.bytes[slot];
      ++owner.slots;
      if (owners[slot] == input.owners[slot]) continue;
      ++primaries[input.owners[slot]].given_slots;
      ++owner.taken_slots;
      owner.taken_bytes += input.bytes[slot];
    }
    double capacity = 0;
    for (const PlanInput::Primary& primary : input.primaries) capacity += primary.capacity;
    for (size_t i = 0; i < primaries.size(); ++i) {
      primaries[i].part = input.primaries[i].capacity / capacity;
      peak = std::max(peak, primaries[i].level);
    }
  }

  std::vector<Primary> primaries;
  double peak = 0;
};

void CheckSharesAndPeak(const PlanInput& input, const PlanEffect& before, const PlanEffect& after) {
  const double all_bytes = std::accumulate(input.bytes.begin(), input.bytes.end(), 0.0),
               largest = std::ranges::max(input.bytes), rounding = 1e-6 * before.peak;
  const bool tops_up =
      std::ranges::any_of(before.primaries, [](const auto& p) { return p.slots < p.part * kSlots / 2; });
  EXPECT_LE(after.peak, before.peak + rounding);
  for (size_t i = 0; i < input.primaries.size(); ++i) {
    SCOPED_TRACE(testing::Message() << "primary " << i);
    const PlanEffect::Primary &was = before.primaries[i], &is = after.primaries[i];
    EXPECT_LE(is.slots, std::max(1.5 * is.part * kSlots, was.slots + 16));
    EXPECT_GE(is.slots, std::min(0.5 * is.part * kSlots, was.slots - 16));
    EXPECT_LE(is.bytes, std::max(1.5 * is.part * all_bytes, was.bytes) + largest);
    if (tops_up || is.given_slots == 0) continue;
    EXPECT_LT(after.peak, before.peak);
    EXPECT_TRUE(is.taken_slots != 0 || was.level >= after.peak - rounding) << "it was below the peak already";
  }
}

TEST(RebalancePlan, RandomPlansKeepTheirBoundsAndLowerThePeak) {
  int refused = 0, lowered = 0;
  for (uint32_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    std::mt19937 random(seed);
    const PlanInput input = RandomCluster(random);
    const PlanEffect before(input, input.owners);
    const std::optional<PlannedOwners> plan = PlanOwners(input, kTolerance);
    const auto emptied = std::ranges::find(input.primaries, false, &PlanInput::Primary::keeps);
    if (!plan.has_value()) {
      // Each target wastes less than one slot.
      ASSERT_NE(emptied, input.primaries.end());
      double room = 0;
      for (const PlanInput::Primary& primary : input.primaries)
        room += primary.keeps ? std::max(0.0, PlannedRoom(primary.memory) - std::ranges::max(input.bytes)) : 0;
      EXPECT_GE(before.primaries[emptied - input.primaries.begin()].bytes, room);
      ++refused;
      continue;
    }
    const PlanEffect after(input, plan->owners);
    for (size_t i = 0; i < input.primaries.size(); ++i) {
      const node::GroupMemory& memory = input.primaries[i].memory;
      const double taken = after.primaries[i].taken_bytes;
      EXPECT_TRUE(input.primaries[i].keeps || after.primaries[i].slots == 0);
      EXPECT_TRUE(memory.maxmemory == 0 || taken == 0 || memory.used + taken <= 0.95 * memory.maxmemory) << i;
    }
    if (emptied == input.primaries.end()) CheckSharesAndPeak(input, before, after);
    lowered += after.peak < 0.9 * before.peak ? 1 : 0;
  }
  EXPECT_GT(refused, 3);
  EXPECT_GT(lowered, 100);
}

}  // namespace
}  // namespace skein::admin
