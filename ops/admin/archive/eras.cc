#include "ops/admin/archive/eras.h"

#include <cstdlib>
#include <map>
#include <string_view>

namespace skein::admin {
namespace {

Era WholeEra(const Chain& chain, size_t index) {
  Era era{&chain, index, {chain.from, chain.until}};
  if (era.opening() != nullptr) era.period.from = era.opening()->after;
  if (era.closing() != nullptr) era.period.until = era.closing()->before;
  return era;
}

// Whether the clock was set at the start of this era, and soon set back by about as much.
bool WasUndone(const Era& era) {
  if (era.opening() == nullptr || era.closing() == nullptr) return false;
  const auto length = [&era](size_t index) {
    const Period period = WholeEra(*era.chain, index).period;
    return period.until - period.from;
  };
  const auto undoes = [size = era.opening()->size()](UnixMillis by) {
    return std::abs(size + by) < std::abs(size) / 2;
  };
  // A step that happened while the follower was away includes that pause, which the follower's own clock excludes.
  const UnixMillis pause = era.closing()->seen - era.opening()->seen - length(era.index);
  return (undoes(era.closing()->size()) || undoes(era.closing()->size() - pause)) &&
         length(era.index) < length(era.index - 1) + length(era.index + 1);
}

std::vector<Era> LastingEras(const Chain& chain) {
  std::vector<Era> eras;
  for (size_t index = 0; index <= chain.steps.size(); ++index) {
    if (WasUndone(WholeEra(chain, index))) ++index;
    eras.push_back(WholeEra(chain, index));
  }
  return eras;
}

void CedeRepeatedTimes(Era& older, const Era& newer) {
  if (older.period.Overlap(newer.period).empty()) return;
  if (older.period.from > newer.period.from) {
    older.period.from = newer.period.until + 1;
  } else if (older.chain == newer.chain) {  // consecutive chains overlap, and agree with each other there
    older.period.until = newer.period.from - 1;
  }
}

// A step back shows that the clock has been ahead, unless the follower's own clock says otherwise.
void DropTimesAhead(std::vector<Era>& eras) {
  UnixMillis limit = INT64_MAX;
  for (size_t i = eras.size() - 1; i-- > 0;) {
    const ClockStep& step = *eras[i + 1].opening();
    if (step.size() < 0) limit = std::min(limit, std::max(step.seen, step.after - 1));
    eras[i].period.until = std::min(eras[i].period.until, limit);
  }
}

}  // namespace

std::vector<std::vector<Era>> ErasOf(std::span<const Chain> chains) {
  std::vector<std::vector<Era>> all(chains.size());
  std::map<std::string_view, std::vector<Era*>> by_shard;
  for (size_t i = 0; i < chains.size(); ++i) {
    all[i] = LastingEras(chains[i]);
    DropTimesAhead(all[i]);
    for (Era& era : all[i]) by_shard[chains[i].shard_id].push_back(&era);
  }
  for (auto& [id, eras] : by_shard) {
    std::ranges::stable_sort(eras, {}, [](const Era* era) { return era->chain->Rank(); });
    for (size_t older = 0; older < eras.size(); ++older) {
      for (size_t newer = older + 1; newer < eras.size(); ++newer) CedeRepeatedTimes(*eras[older], *eras[newer]);
    }
  }
  for (std::vector<Era>& eras : all) std::erase_if(eras, [](const Era& era) { return era.period.empty(); });
  return all;
}

UnixMillis LastTimeOf(const Chain& chain) {
  UnixMillis last = 0;
  for (const Era& era : LastingEras(chain)) last = std::max(last, era.period.until);
  return last;
}

}  // namespace skein::admin
