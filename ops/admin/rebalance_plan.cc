#include "ops/admin/rebalance_plan.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace skein::admin {
namespace {

// Of a primary's share. A heavier slot is placed by itself, not as part of a range.
constexpr double kHeavyShare = 0.01;
// Of the total weight. It is spread over all slots, so that empty ones are shared out as well.
constexpr double kBaseShare = 0.005;

double Sum(const Weights& weights) { return std::accumulate(weights.begin(), weights.end(), 0.0); }

size_t LightestKeeper(const std::vector<double>& loads, const std::vector<bool>& keeps) {
  size_t lightest = std::ranges::find(keeps, true) - keeps.begin();
  for (size_t i = lightest; i < keeps.size(); ++i) {
    if (keeps[i] && loads[i] < loads[lightest]) lightest = i;
  }
  return lightest;
}

// The heaviest first, and only where giving light slots away would not do. Light slots have a `heavy` weight of 0.
void PlaceHeavySlots(const Weights& heavy, const std::vector<bool>& keeps, double share, Owners* owners) {
  std::vector<std::pair<double, int>> order;
  for (int slot = 0; slot < kSlots; ++slot) {
    if (heavy[slot] > 0) order.emplace_back(heavy[slot], slot);
  }
  std::sort(order.rbegin(), order.rend());
  std::vector<double> loads = LoadsOf(*owners, heavy, keeps.size());
  for (const auto& [weight, slot] : order) {
    const size_t source = (*owners)[slot], target = LightestKeeper(loads, keeps);
    if (keeps[source] && loads[source] <= std::max(share, loads[target] + weight * (1 + 1e-9))) continue;
    (*owners)[slot] = target;
    loads[source] -= weight;
    loads[target] += weight;
  }
}

// What each keeper gets, apart from those whose heavy slots alone weigh more.
double LevelOf(double total, const std::vector<double>& heavy_loads, const std::vector<bool>& keeps) {
  std::vector<double> fixed;
  for (size_t i = 0; i < keeps.size(); ++i) {
    if (keeps[i]) fixed.push_back(heavy_loads[i]);
  }
  std::ranges::sort(fixed);
  for (; fixed.size() > 1 && fixed.back() > total / fixed.size(); fixed.pop_back()) total -= fixed.back();
  return total / fixed.size();
}

void PlaceLightSlots(const Weights& weights, const Weights& heavy, const std::vector<bool>& keeps, Owners* owners) {
  const double level = LevelOf(Sum(weights), LoadsOf(*owners, heavy, keeps.size()), keeps);
  std::vector<double> loads = LoadsOf(*owners, weights, keeps.size());
  size_t target = LightestKeeper(loads, keeps);
  for (int slot = kSlots - 1; slot >= 0; --slot) {
    if (heavy[slot] > 0) continue;
    const size_t source = (*owners)[slot];
    const double weight = weights[slot];
    if (loads[target] + weight / 2 > level) target = LightestKeeper(loads, keeps);
    if (keeps[source] && loads[source] <= std::max(level + weight / 2, loads[target] + weight)) continue;
    (*owners)[slot] = target;
    loads[source] -= weight;
    loads[target] += weight;
  }
}

}  // namespace

std::vector<double> LoadsOf(const Owners& owners, const Weights& weights, size_t primaries) {
  std::vector<double> loads(primaries);
  for (int slot = 0; slot < kSlots; ++slot) loads[owners[slot]] += weights[slot];
  return loads;
}

Owners PlanOwners(const Owners& owners, const Weights& measured, const std::vector<bool>& keeps, double tolerance) {
  const double base = (Sum(measured) > 0 ? Sum(measured) : 1) * kBaseShare / kSlots;
  Weights weights = measured;
  for (double& weight : weights) weight += base;
  const double share = Sum(weights) / std::count(keeps.begin(), keeps.end(), true);
  Weights heavy = weights;
  std::ranges::replace_if(
      heavy, [share](double weight) { return weight <= share * kHeavyShare; }, 0.0);

  Owners after = owners;
  PlaceHeavySlots(heavy, keeps, share, &after);
  PlaceLightSlots(weights, heavy, keeps, &after);

  const std::vector<double> now = LoadsOf(owners, weights, keeps.size()), then = LoadsOf(after, weights, keeps.size());
  for (size_t i = 0; i < keeps.size(); ++i) {
    if (std::abs(then[i] - now[i]) > (keeps[i] ? tolerance * share : 0)) return after;
  }
  return owners;
}

std::vector<SlotBatch> BatchesOf(const Owners& before, const Owners& after, size_t size) {
  std::vector<SlotBatch> batches;
  Slots taken;
  for (int first = kSlots - 1; first >= 0; --first) {
    if (before[first] == after[first] || taken[first]) continue;
    size_t count = 0;
    for (int slot = first; slot >= 0; --slot) {
      if (before[slot] != before[first] || after[slot] != after[first]) continue;
      if (count++ % size == 0) batches.push_back({before[first], after[first], {}});
      batches.back().slots.set(slot);
      taken.set(slot);
    }
  }
  return batches;
}

}  // namespace skein::admin
