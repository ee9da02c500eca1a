#include "ops/admin/drain_preflight.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace skein::admin {
namespace {

TEST(DrainPreflight, ALargeSlotMustFitAfterTheHigherOnesHaveMoved) {
  Weights bytes(kSlots);
  bytes[1] = bytes[2] = 15;
  bytes[0] = 30;
  EXPECT_EQ(FindSlotAtRisk({Slots(7)}, bytes, {40, 40}), 0);
  EXPECT_EQ(FindSlotAtRisk({Slots(7)}, bytes, {70, 0}), std::nullopt);
  EXPECT_EQ(FindSlotAtRisk({Slots(7)}, bytes, {40, 40}, /*whole=*/Slots(1)), std::nullopt);
  std::swap(bytes[0], bytes[2]);
  EXPECT_EQ(FindSlotAtRisk({Slots(7)}, bytes, {40, 40}), std::nullopt);
}

TEST(DrainPreflight, AnAcceptedDrainEndsInAnyOrderOfSourcesAndTargets) {
  constexpr int kEach = 20;
  int accepted = 0;
  for (uint32_t seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    std::vector<Slots> sources(2);
    Weights bytes(kSlots);
    for (int slot = 0; slot < 2 * kEach; ++slot) {
      sources[slot / kEach].set(slot);
      bytes[slot] = static_cast<double>(random() % 10 == 0 ? random() % 200 : random() % 10);
    }
    std::vector<double> rooms(3);
    for (double& room : rooms) room = static_cast<double>(random() % 600);
    if (FindSlotAtRisk(sources, bytes, rooms).has_value()) continue;
    ++accepted;
    for (int left[] = {kEach, kEach}; left[0] + left[1] != 0;) {
      const int source = left[0] == 0 || (left[1] != 0 && random() % 2 == 0) ? 1 : 0;
      const double size = bytes[source * kEach + --left[source]];
      std::ranges::shuffle(rooms, random);
      const auto target = std::ranges::find_if(rooms, [size](double room) { return room >= size; });
      ASSERT_NE(target, rooms.end()) << "seed " << seed;
      *target -= size;
    }
  }
  EXPECT_GT(accepted, 50);
}

}  // namespace
}  // namespace skein::admin
