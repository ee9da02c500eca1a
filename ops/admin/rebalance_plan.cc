#include "ops/admin/rebalance_plan.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>

namespace skein::admin {
namespace {

using Run = SlotAssignment::Run;
using SlotList = std::vector<int>;

// Sums that differ only by rounding are equal.
bool IsBelow(double a, double b) { return a < b * (1 - 1e-9); }

// The chosen slots that have not moved, highest first.
template <typename Predicate>
SlotList SlotsWhere(const SlotAssignment& plan, Predicate chosen) {
  SlotList slots;
  for (int slot = kSlots - 1; slot >= 0; --slot) {
    if (!plan.has_moved(slot) && chosen(slot)) slots.push_back(slot);
  }
  return slots;
}

template <typename Measure>
void SortDescending(SlotList* slots, Measure measure) {
  std::ranges::stable_sort(*slots, std::greater(), measure);
}

// Of the primaries that keep slots and are `allowed`, the one with the least `cost`.
template <typename Predicate, typename Cost>
std::optional<size_t> Cheapest(const SlotAssignment& plan, Predicate allowed, Cost cost) {
  std::optional<size_t> best;
  for (size_t i = 0; i < plan.size(); ++i) {
    if (plan.keeps(i) && allowed(i) && (!best.has_value() || cost(i) < cost(*best))) best = i;
  }
  return best;
}

// Stays with one target until that has its share, so that slots move in few ranges.
class TargetChooser {
 public:
  template <typename Predicate>
  std::optional<size_t> Choose(const SlotAssignment& plan, const Run& run, Predicate allowed) {
    // Slots without weight are shared out by their number.
    const auto fill = [&](size_t i) {
      return run.weight > 0 ? plan.Level(i, run.weight / 2) / plan.mean_level()
                            : (plan.slots(i) + 0.5) / plan.slot_share(i);
    };
    if (!last_.has_value() || fill(*last_) > 1 || !allowed(*last_)) last_ = Cheapest(plan, allowed, fill);
    return last_;
  }

 private:
  std::optional<size_t> last_;
};

// The length of the prefix that ends with the first slot that has weight; 0 if none has.
size_t RunLength(const SlotAssignment& plan, std::span<const int> slots) {
  const auto weighty = std::ranges::find_if(slots, [&](int slot) { return plan.input().weights[slot] > 0; });
  return weighty == slots.end() ? 0 : weighty - slots.begin() + 1;
}

// ---- Emptying primaries

// Exceeds the shares if it must, but never the room. False: some slot does not fit.
bool EmptyEvenly(SlotAssignment* plan) {
  TargetChooser chooser;
  const auto place = [&](std::span<const int> slots, bool within_shares) {
    const Run run = plan->RunOf(slots);
    const std::optional<size_t> target = chooser.Choose(
        *plan, run, [&](size_t i) { return plan->HasRoom(run, i) && (!within_shares || plan->WithinShares(run, i)); });
    if (target.has_value()) plan->Move(run, *target);
    return target.has_value();
  };
  const auto place_each = [&](std::span<const int> slots) {
    return std::ranges::all_of(slots, [&](const int& slot) {
      return place({&slot, 1}, true) || place({&slot, 1}, false);
    });
  };
  SlotList bulky =
      SlotsWhere(*plan, [&](int slot) { return !plan->keeps(plan->owners()[slot]) && plan->Bulk(slot) > 1; });
  SortDescending(&bulky, [&](int slot) { return plan->Bulk(slot); });
  if (!place_each(bulky)) return false;
  for (size_t source = 0; source < plan->size(); ++source) {
    if (plan->keeps(source)) continue;
    const SlotList slots = SlotsWhere(*plan, [&](int slot) { return plan->owners()[slot] == source; });
    std::span<const int> rest = slots;
    for (size_t length = RunLength(*plan, rest); length != 0; length = RunLength(*plan, rest)) {
      if (!place(rest.first(length), true) && !place_each(rest.first(length))) return false;
      rest = rest.subspan(length);
    }
    if (!place_each(rest)) return false;
  }
  return true;
}

// For when memory is scarce: the largest slot first, each to the primary with the least room that suffices.
bool EmptyTightly(SlotAssignment* plan) {
  const Weights& bytes = plan->input().bytes;
  SlotList slots = SlotsWhere(*plan, [&](int slot) { return !plan->keeps(plan->owners()[slot]) && bytes[slot] > 0; });
  SortDescending(&slots, [&](int slot) { return bytes[slot]; });
  for (const int& slot : slots) {
    const Run run = plan->RunOf({&slot, 1});
    const std::optional<size_t> target = Cheapest(
        *plan, [&](size_t i) { return plan->HasRoom(run, i); }, [&](size_t i) { return plan->room(i); });
    if (!target.has_value()) return false;
    plan->Move(run, *target);
  }
  return EmptyEvenly(plan);
}

// ---- Lowering the peak

// The primary at the peak gives slots to one that stays below it, until it has none left that can move.
class PeakReducer {
 public:
  enum class Order : uint8_t {
    kRanges,    // light slots from the highest down, which keeps the slot map short
    kHeaviest,  // moves the least, and gets further within the bounds
  };

  PeakReducer(SlotAssignment plan, Order order, bool spreads_heavy_slots)
      : plan_(std::move(plan)), order_(order), short_of_memory_(plan_.size()) {
    const SlotList spread = spreads_heavy_slots ? SpreadHeavySlots() : SlotList();
    Reduce();
    TakeBack(spread);
  }

  const SlotAssignment& plan() const { return plan_; }
  const std::vector<bool>& short_of_memory() const { return short_of_memory_; }
  // Scattered slots are worth it only if they save half of the data that moves.
  double Cost() const { return plan_.moved_bytes() * (order_ == Order::kRanges ? 1 : 2); }

 private:
  bool Accepts(const Run& run, size_t target) {
    if (!plan_.WithinShares(run, target)) return false;
    const bool room = plan_.HasRoom(run, target);
    if (!room) short_of_memory_[target] = true;
    return room;
  }

  // Levels the heavy slots alone. That can raise a target above the peak, until it gives light slots away.
  SlotList SpreadHeavySlots() {
    const PlanInput& input = plan_.input();
    std::vector<double> loads(plan_.size());
    for (int slot = 0; slot < kSlots; ++slot)
      loads[plan_.owners()[slot]] += plan_.IsHeavy(slot) ? input.weights[slot] : 0;
    const auto level = [&](size_t i, double more) { return (loads[i] + more) / input.primaries[i].capacity; };
    SlotList heavy = SlotsWhere(plan_, [this](int slot) { return plan_.IsHeavy(slot); }), moved;
    SortDescending(&heavy, [&](int slot) { return input.weights[slot]; });
    for (const int& slot : heavy) {
      const Run run = plan_.RunOf({&slot, 1});
      if (level(run.owner, 0) <= plan_.mean_level()) continue;
      const auto after = [&](size_t i) { return level(i, run.weight); };
      const std::optional<size_t> target = Cheapest(
          plan_, [&](size_t i) { return IsBelow(after(i), level(run.owner, 0)) && Accepts(run, i); }, after);
      if (!target.has_value()) continue;
      loads[run.owner] -= run.weight;
      loads[*target] += run.weight;
      plan_.Move(run, *target);
      moved.push_back(slot);
    }
    return moved;
  }

  // Some of those moves turn out to make no difference to the peak.
  void TakeBack(const SlotList& moved) {
    for (const int& slot : moved) {
      const Run run = plan_.RunOf({&slot, 1});
      const size_t owner = plan_.input().owners[slot];
      if (IsBelow(plan_.Level(owner, run.weight), plan_.Peak()) && plan_.WithinShares(run, owner))
        plan_.Move(run, owner);
    }
  }

  struct Offer {
    SlotList slots;
    size_t next = 0;
  };

  void Reduce() {
    const Weights& weights = plan_.input().weights;
    const bool ranges = order_ == Order::kRanges;
    SlotList slots = SlotsWhere(plan_, [&](int slot) { return ranges ? !plan_.IsHeavy(slot) : weights[slot] > 0; });
    if (!ranges) SortDescending(&slots, [&](int slot) { return weights[slot]; });
    std::vector<Offer> offers(plan_.size());
    for (const int slot : slots) offers[plan_.owners()[slot]].slots.push_back(slot);
    for (bool moved = true; moved;) {
      Offer* const offer = &offers[plan_.Highest()];
      moved = ranges ? GiveRange(offer) : GiveHeaviest(offer);
    }
  }

  bool GiveRange(Offer* offer) {
    const std::span<const int> rest = std::span(offer->slots).subspan(offer->next);
    const size_t length = RunLength(plan_, rest);
    offer->next += length;
    return length != 0 && Give(plan_.RunOf(rest.first(length)));
  }

  // First the slots that leave their owner at the mean or above, and then the others, lightest first.
  bool GiveHeaviest(Offer* offer) {
    const size_t count = offer->slots.size();
    while (offer->next < 2 * count) {
      const size_t at = offer->next++;
      const int& slot = offer->slots[at < count ? at : 2 * count - 1 - at];
      if (plan_.has_moved(slot)) continue;
      const Run run = plan_.RunOf({&slot, 1});
      if ((at >= count || plan_.Level(run.owner, -run.weight) >= plan_.mean_level()) && Give(run)) return true;
    }
    return false;
  }

  bool Give(const Run& run) {
    const std::optional<size_t> target = chooser_.Choose(plan_, run, [&](size_t i) {
      return IsBelow(plan_.Level(i, run.weight), plan_.Level(run.owner)) && Accepts(run, i);
    });
    if (target.has_value()) plan_.Move(run, *target);
    return target.has_value();
  }

  SlotAssignment plan_;
  Order order_;
  TargetChooser chooser_;
  std::vector<bool> short_of_memory_;
};

// The cheapest of the attempts that come within 1% of the lowest peak.
PeakReducer ReducePeak(const SlotAssignment& plan) {
  using enum PeakReducer::Order;
  std::vector<PeakReducer> attempts;
  attempts.emplace_back(plan, kRanges, /*spreads_heavy_slots=*/true);
  attempts.emplace_back(plan, kHeaviest, /*spreads_heavy_slots=*/false);
  attempts.emplace_back(plan, kHeaviest, /*spreads_heavy_slots=*/true);
  const auto peak = [](const PeakReducer& attempt) { return attempt.plan().Peak(); };
  const double lowest = peak(*std::ranges::min_element(attempts, {}, peak));
  const double enough = lowest + std::min(0.01 * lowest, (plan.Peak() - lowest) / 2);
  std::erase_if(attempts, [&](const PeakReducer& attempt) { return peak(attempt) > std::max(lowest, enough); });
  return *std::ranges::min_element(attempts, {}, &PeakReducer::Cost);
}

bool IsWorthIt(const SlotAssignment& before, const SlotAssignment& after, double tolerance) {
  if (!IsBelow(after.Peak(), before.Peak())) return false;
  for (size_t i = 0; i < before.size(); ++i) {
    if (std::abs(after.Level(i) - before.Level(i)) > tolerance * before.mean_level()) return true;
  }
  return false;
}

// ---- Primaries with too few slots

void TopUp(size_t target, SlotAssignment* plan) {
  const double peak = plan->Peak();
  for (int slot = kSlots - 1; slot >= 0 && plan->slots(target) + 1 <= plan->slot_share(target); --slot) {
    const Run run = plan->RunOf({&slot, 1});
    if (plan->has_moved(slot) || plan->slots(run.owner) <= plan->slot_share(run.owner)) continue;
    if (plan->Level(target, run.weight) <= peak && plan->HasRoom(run, target) && plan->WithinShares(run, target))
      plan->Move(run, target);
  }
}

std::optional<PlannedOwners> PlanWithWeights(const PlanInput& input, double tolerance) {
  SlotAssignment plan(&input);
  if (!EmptyEvenly(&plan)) {
    plan = SlotAssignment(&input);
    if (!EmptyTightly(&plan)) return std::nullopt;
  }
  const PeakReducer reduced = ReducePeak(plan);
  if (IsWorthIt(plan, reduced.plan(), tolerance)) plan = reduced.plan();
  for (size_t i = 0; i < plan.size(); ++i) {
    if (plan.slots(i) < SlotAssignment::kLeastShare * plan.slot_share(i) && !reduced.short_of_memory()[i])
      TopUp(i, &plan);
  }
  return PlannedOwners{plan.owners(), reduced.short_of_memory()};
}

}  // namespace

std::optional<PlannedOwners> PlanOwners(const PlanInput& input, double tolerance) {
  if (std::ranges::max(input.weights) > 0) return PlanWithWeights(input, tolerance);
  PlanInput by_slots = input;
  by_slots.weights.assign(kSlots, 1);
  for (PlanInput::Primary& primary : by_slots.primaries) primary.fixed_load = 0;
  return PlanWithWeights(by_slots, tolerance);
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
