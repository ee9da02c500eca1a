#include "ops/admin/archive/timeline.h"

#include <algorithm>
#include <map>
#include <utility>

namespace skein::admin {
namespace {

// A slot takes milliseconds to change hands, plus the difference between two clocks. In a longer time, a shard that is
// not in the archive could have had it.
constexpr UnixMillis kMaxTransitMs = 10'000;
constexpr Lsn kNoLimit = ~Lsn{0};

Period Overlap(Period a, Period b) { return {std::max(a.from, b.from), std::min(a.until, b.until)}; }
bool Includes(Period period, UnixMillis time) { return period.from <= time && time <= period.until; }

std::vector<Period> Merged(std::vector<Period> periods) {
  std::ranges::sort(periods, {}, &Period::from);
  std::vector<Period> merged;
  for (const Period period : periods) {
    if (merged.empty() || period.from > merged.back().until + 1) merged.push_back(period);
    merged.back().until = std::max(merged.back().until, period.until);
  }
  return merged;
}

std::vector<Period> Intersection(const std::vector<Period>& a, const std::vector<Period>& b) {
  std::vector<Period> both;
  for (size_t i = 0, j = 0; i < a.size() && j < b.size(); a[i].until < b[j].until ? ++i : ++j) {
    if (const Period period = Overlap(a[i], b[j]); period.from <= period.until) both.push_back(period);
  }
  return both;
}

}  // namespace

Timeline::Timeline(std::span<const Chain> chains) : tenures_(kSlots) {
  for (const Chain& chain : chains) AddChain(chain);
}

void Timeline::AddChain(const Chain& chain) {
  std::vector<const RoleChange*> open(kSlots);
  const auto close = [&](int slot, const RoleChange* next) {
    const RoleChange* const began = std::exchange(open[slot], next);
    if (began == nullptr || began->role == SlotRole::kNone) return;
    const Period period{std::max(began->time, chain.from), next != nullptr ? next->time : chain.until};
    if (period.from > period.until) return;
    tenures_[slot].push_back({&chain, began->role, period, began->lsn, next != nullptr ? next->lsn : kNoLimit,
                              began->exact && began->time >= chain.from,
                              next != nullptr && next->exact && next->role == SlotRole::kNone});
  };
  for (const RoleChange& change : chain.roles) chain.ForEachSlot(change, [&](int slot) { close(slot, &change); });
  for (int slot = 0; slot < kSlots; ++slot) close(slot, nullptr);
}

std::vector<Timeline::Cover> Timeline::Covers(int slot) const {
  std::vector<Cover> covers;
  for (const Tenure& owner : tenures_[slot]) {
    if (owner.role == SlotRole::kImporting) continue;
    if (owner.role == SlotRole::kOwner) covers.push_back({owner.period, &owner, false});
    if (owner.role == SlotRole::kOwner && !owner.exact_loss) continue;
    for (const Tenure& other : tenures_[slot]) {
      const Period shared = Overlap(owner.period, other.period);
      const Period transit{owner.period.until, other.period.from};
      if (other.role == SlotRole::kImporting) {
        if (owner.role == SlotRole::kMigrating && shared.from <= shared.until)
          covers.push_back({shared, &owner, false});
      } else if (owner.exact_loss && other.exact_gain && transit.from < transit.until &&
                 transit.until - transit.from <= kMaxTransitMs) {
        covers.push_back({transit, &owner, true});
      }
    }
  }
  return covers;
}

std::vector<Period> Timeline::Restorable() const {
  std::vector<Period> all, previous;
  for (int slot = 0; slot < kSlots; ++slot) {
    std::vector<Period> periods;
    for (const Cover& cover : Covers(slot)) periods.push_back(cover.period);
    if (slot > 0 && periods == previous) continue;
    all = slot == 0 ? Merged(periods) : Intersection(all, Merged(periods));
    previous = std::move(periods);
  }
  return all;
}

std::optional<std::vector<ChainPlan>> Timeline::Plan(UnixMillis time) const {
  std::map<const Chain*, ChainPlan> plans;
  const auto take = [&](int slot, const Tenure& tenure) {
    const Chain& chain = *tenure.chain;
    ChainPlan& plan = plans[&chain];
    if (plan.chain == nullptr) plan = {&chain, std::vector<Lsn>(kSlots), std::vector<Lsn>(chain.logs.size())};
    plan.limits[slot] = std::max<Lsn>(tenure.limit, 1);
    Lsn& floor = plan.floors[static_cast<size_t>(slot) % chain.logs.size()];
    floor = std::max(floor, tenure.first);
  };
  // Of two that claim a slot, the later has it: their clocks differ, or one is a newer chain of the same shard.
  const auto rank = [](const Cover& cover) {
    return std::tuple(!cover.in_transit, cover.owner->period.from, cover.owner->chain->from);
  };
  for (int slot = 0; slot < kSlots; ++slot) {
    std::vector<Cover> covers = Covers(slot);
    std::erase_if(covers, [&](const Cover& cover) { return !Includes(cover.period, time); });
    if (covers.empty()) return std::nullopt;
    const Tenure& owner = *std::ranges::max(covers, {}, rank).owner;
    take(slot, owner);
    for (const Tenure& other : tenures_[slot]) {
      const bool imports = other.role == SlotRole::kImporting && Includes(other.period, time);
      if (imports && other.chain->shard_id != owner.chain->shard_id) take(slot, other);
    }
  }
  std::vector<ChainPlan> result;
  result.reserve(plans.size());
  for (auto& [chain, plan] : plans) result.push_back(std::move(plan));
  return result;
}

UnixMillis RetentionCutoff(const std::vector<Period>& restorable, int64_t milliseconds) {
  for (auto period = restorable.rbegin(); period != restorable.rend(); ++period) {
    if (period->until - period->from >= milliseconds) return period->until - milliseconds;
    milliseconds -= period->until - period->from;
  }
  return 0;
}

}  // namespace skein::admin
