#include "ops/admin/archive/timeline.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "ops/admin/feed/shard_logs.h"

namespace skein::admin {
namespace {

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
    if (const Period period = a[i].Overlap(b[j]); !period.empty()) both.push_back(period);
  }
  return both;
}

// Gives two slots the same number if every role change applies to both or to neither.
std::vector<uint64_t> NumberSlotsByHistory(std::span<const Chain> chains) {
  std::vector<uint64_t> numbers(kSlots);
  uint64_t last = 0;
  std::set<std::tuple<size_t, uint32_t, std::string>> seen;
  for (const Chain& chain : chains) {
    for (const RoleChange& change : chain.roles) {
      if (!seen.emplace(chain.logs.size(), change.shard, SlotRangesText(change.ranges)).second) continue;
      std::map<uint64_t, uint64_t> renumbered;
      chain.ForEachSlot(change,
                        [&](int slot) { numbers[slot] = renumbered.try_emplace(numbers[slot], ++last).first->second; });
    }
  }
  return numbers;
}

ChainPlan PlanWithoutSlots(const Era& era, UnixMillis time) {
  const size_t logs = era.chain->logs.size();
  return {.chain = era.chain,
          .limits = std::vector<Lsn>(kSlots),
          .floors = era.opening() != nullptr ? era.opening()->starts : std::vector<Lsn>(logs),
          .ceilings = era.closing() != nullptr ? era.closing()->ends : std::vector<Lsn>(logs, kNoLimit),
          .time = time,
          .segment_time = era.chain->SegmentTime(time, era.index)};
}

}  // namespace

ChainPlan WholeChain(const Chain& chain) {
  const std::vector<Lsn> everything(chain.logs.size(), kNoLimit);
  return {&chain, std::vector<Lsn>(kSlots, kNoLimit), everything, everything, chain.until, chain.SegmentTime()};
}

Timeline::Timeline(std::span<const Chain> chains) : chains_(chains), eras_(ErasOf(chains)) {
  const std::vector<uint64_t> numbers = NumberSlotsByHistory(chains);
  std::map<uint64_t, Group> groups;
  std::vector<Group*> by_first_slot(kSlots);
  for (int slot = 0; slot < kSlots; ++slot) {
    Group& group = groups[numbers[slot]];
    if (group.slots.empty()) by_first_slot[slot] = &group;
    group.slots.push_back(slot);
  }
  for (size_t i = 0; i < chains.size(); ++i) {
    for (const RoleChange& change : chains[i].roles) {
      chains[i].ForEachSlot(change, [&](int slot) {
        if (by_first_slot[slot] != nullptr) by_first_slot[slot]->changes.push_back({i, &change});
      });
    }
  }
  covered_ = {{0, INT64_MAX}};
  for (auto& [number, group] : groups) {
    covered_ = Intersection(covered_, Merged(SlotHistory(eras_, group.changes).Covered()));
    groups_.push_back(std::move(group));
  }
}

std::vector<Period> Timeline::Restorable(UnixMillis now) const { return Intersection(covered_, {{0, now}}); }

UnixMillis Timeline::Latest() const {
  // Older chains can have later times, from a clock that was ahead.
  std::map<std::string_view, std::pair<UnixMillis, UnixMillis>> newest;  // by shard: the chain's rank and end
  for (const Chain& chain : chains_) {
    newest[chain.shard_id] = std::max(newest[chain.shard_id], std::pair(chain.Rank(), chain.until));
  }
  UnixMillis present = 0;
  for (const auto& [id, chain] : newest) present = std::max(present, chain.second);
  const std::vector<Period> periods = Restorable(present);
  return periods.empty() ? 0 : periods.back().until;
}

Slots Timeline::Uncovered(UnixMillis time) const {
  Slots slots;
  for (const Group& group : groups_) {
    if (!SlotHistory(eras_, group.changes).SourcesAt(time).empty()) continue;
    for (const int slot : group.slots) slots.set(slot);
  }
  return slots;
}

std::optional<std::vector<ChainPlan>> Timeline::Plan(UnixMillis time) const {
  std::map<std::pair<const Chain*, size_t>, ChainPlan> plans;
  for (const Group& group : groups_) {
    const SlotHistory history(eras_, group.changes);
    const std::vector<const SlotHistory::Tenure*> sources = history.SourcesAt(time);
    if (sources.empty()) return std::nullopt;
    for (const SlotHistory::Tenure* const tenure : sources) {
      ChainPlan& plan = plans[{tenure->era->chain, tenure->era->index}];
      if (plan.chain == nullptr) plan = PlanWithoutSlots(*tenure->era, time);
      const bool leaves = tenure->ended != nullptr;
      for (const int slot : group.slots) plan.limits[slot] = leaves ? std::max<Lsn>(tenure->ended->lsn, 1) : kNoLimit;
      Lsn& floor = plan.floors[tenure->began->shard];
      floor = std::max(floor, tenure->began->lsn);
    }
  }
  std::vector<ChainPlan> result;
  result.reserve(plans.size());
  for (auto& [era, plan] : plans) result.push_back(std::move(plan));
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
