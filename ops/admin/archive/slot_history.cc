#include "ops/admin/archive/slot_history.h"

#include <algorithm>
#include <set>
#include <tuple>

namespace skein::admin {
namespace {

// Without a handover ID, only the times connect a loss with a gain. A slot takes milliseconds to change hands, plus the
// difference between two clocks. In a longer time, a shard that is not in the archive could have had it.
constexpr UnixMillis kMaxTransitMs = 10'000;
constexpr UnixMillis kBeforeEra = INT64_MIN, kAfterEra = INT64_MAX;

// Whether it only describes the slots with which the chain begins.
bool IsInitialRole(const Chain& chain, const RoleChange& change) {
  const Lsn start = chain.logs[change.shard].start;
  return change.role != SlotRole::kNone && (change.lsn < start || (change.lsn == start && !change.exact));
}

// The position decides to which era a change belongs, because times of different eras cannot be compared.
UnixMillis TimeInEra(const Era& era, const RoleChange& change) {
  if (era.closing() != nullptr && change.lsn > era.closing()->ends[change.shard]) return kAfterEra;
  if (era.opening() != nullptr && change.lsn <= era.opening()->starts[change.shard]) return kBeforeEra;
  return IsInitialRole(*era.chain, change) ? std::min(change.time, era.chain->from) : change.time;
}

}  // namespace

SlotHistory::SlotHistory(const std::vector<std::vector<Era>>& eras, std::span<const Change> changes)
    : eras_(eras), changes_(changes) {
  for (size_t i = 0; i < changes.size(); ++i) {
    const RoleChange* const began = changes[i].change;
    if (began->role == SlotRole::kNone) continue;
    const bool last = i + 1 == changes.size() || changes[i + 1].chain != changes[i].chain;
    const RoleChange* const ended = last ? nullptr : changes[i + 1].change;
    for (const Era& era : eras[changes[i].chain]) {
      const Period period{TimeInEra(era, *began), last ? kAfterEra : TimeInEra(era, *ended)};
      if (period.from == kAfterEra || period.until == kBeforeEra) continue;
      tenures_.push_back({&era, began, ended, period.Overlap(era.period)});
    }
  }
  for (const Tenure& tenure : tenures_) {
    if (tenure.period.empty() || tenure.began->role == SlotRole::kImporting) continue;
    if (tenure.began->role == SlotRole::kOwner) AddCover(tenure.period, tenure, /*in_transit=*/false);
    if (tenure.began->role == SlotRole::kMigrating) CoverMigration(tenure);
    CoverTransit(tenure);
  }
}

void SlotHistory::AddCover(Period period, const Tenure& owner, bool in_transit) {
  if (!period.empty()) covers_.push_back({period, &owner, in_transit});
}

void SlotHistory::CoverTransit(const Tenure& owner) {
  if (owner.ended == nullptr || !owner.ended->exact) return;
  // A source that learns of its loss from the bus keeps the slot open until it gets CLUSTER SETSLOT NODE too.
  const bool still_open = owner.began->role == SlotRole::kMigrating && owner.ended->role == SlotRole::kImporting;
  if (owner.ended->role != SlotRole::kNone && !still_open) return;
  const UnixMillis lost = TimeInEra(*owner.era, *owner.ended);
  if (lost != owner.period.until) return;
  for (const Tenure& next : tenures_) {
    const UnixMillis gained = TimeInEra(*next.era, *next.began);
    if (!next.began->exact || next.began->role == SlotRole::kImporting || gained <= lost) continue;
    const bool named = !owner.ended->gives().empty() && !next.began->takes().empty();
    const bool continues = named ? owner.ended->gives() == next.began->takes()
                                 : gained == next.period.from && gained - lost <= kMaxTransitMs;
    const UnixMillis limit = owner.era->closing() != nullptr ? owner.era->period.until : kAfterEra;
    if (continues) AddCover({lost, std::min(gained - 1, limit)}, owner, /*in_transit=*/true);
  }
}

// Some keys may be on the target, so it must be archived too, whether it imports the slot or has stopped doing so.
void SlotHistory::CoverMigration(const Tenure& owner) {
  for (const Tenure& other : tenures_) {
    if (other.began->role != SlotRole::kImporting) continue;
    AddCover(owner.period.Overlap(other.period), owner, /*in_transit=*/false);
  }
  for (size_t chain = 0; chain < eras_.size(); ++chain) {
    for (const Era& era : eras_[chain]) {
      Period period = owner.period.Overlap(era.period);
      if (period.empty() || era.chain->shard_id != owner.began->label) continue;
      // The target's role is unknown before a change that it has not dated.
      for (const Change& known : changes_) {
        if (known.chain != chain || known.change->exact) continue;
        period.from = std::max(period.from, TimeInEra(era, *known.change));
      }
      AddCover(period, owner, /*in_transit=*/false);
    }
  }
}

std::vector<Period> SlotHistory::Covered() const {
  std::vector<Period> periods;
  periods.reserve(covers_.size());
  for (const Cover& cover : covers_) periods.push_back(cover.period);
  return periods;
}

bool SlotHistory::Precedes(const Tenure& earlier, const Tenure& later) const {
  if (earlier.began->role == SlotRole::kMigrating) {
    return later.began->role == SlotRole::kOwner && later.era->chain->shard_id == earlier.began->label;
  }
  if (later.began->takes().empty()) return false;
  std::set<std::string_view> passed;
  for (const RoleChange* loss = earlier.ended; loss != nullptr;) {
    const std::string_view handover = loss->gives();
    if (handover == later.began->takes()) return true;
    if (handover.empty() || !passed.insert(handover).second) break;
    const auto next = std::ranges::find_if(tenures_, [handover](const Tenure& tenure) {
      return tenure.began->takes() == handover && tenure.ended != nullptr;
    });
    loss = next == tenures_.end() ? nullptr : next->ended;
  }
  return false;
}

std::vector<const SlotHistory::Tenure*> SlotHistory::SourcesAt(UnixMillis time) const {
  std::vector<const Cover*> claims;
  for (const Cover& cover : covers_) {
    if (cover.period.Includes(time)) claims.push_back(&cover);
  }
  if (claims.empty()) return {};
  // Several claim the slot if clocks differ, or a shard has two chains. Times decide only where handovers do not.
  const auto rank = [&](const Cover* cover) {
    const Tenure& tenure = *cover->owner;
    const bool last = std::ranges::none_of(claims, [&](const Cover* other) { return Precedes(tenure, *other->owner); });
    return std::tuple(last, !cover->in_transit, tenure.period.from, tenure.era->chain->Rank());
  };
  std::vector<const Tenure*> sources = {std::ranges::max(claims, {}, rank)->owner};
  for (const Tenure& other : tenures_) {
    const bool imports = other.began->role == SlotRole::kImporting && other.period.Includes(time);
    if (imports && other.era->chain->shard_id != sources[0]->era->chain->shard_id) sources.push_back(&other);
  }
  return sources;
}

}  // namespace skein::admin
