#include "ops/admin/archive/flushes.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "ops/admin/archive/eras.h"

namespace skein::admin {
namespace {

// A client flushes one primary after the other, and their clocks differ. Nothing else connects the parts.
constexpr UnixMillis kMaxFlushSpreadMs = 600'000;

struct FlushPart {
  UnixMillis time;
  std::string_view shard_id;
};

// A flush whose own time does not refer to it, because of a clock step, is dated just after the last time before it.
UnixMillis ListedTimeOfFlush(const Chain& chain, const std::vector<Era>& eras, size_t index) {
  const UnixMillis time = chain.flushes[index].time;
  for (auto era = eras.rbegin(); era != eras.rend(); ++era) {
    if (era->opening() != nullptr && index < era->opening()->flushes) continue;
    if (era->closing() == nullptr) return time;
    return index < era->closing()->flushes ? std::min(time, era->period.until + 1) : era->period.until + 1;
  }
  return eras.empty() ? time : eras[0].period.from;
}

// Two chains of a shard overlap, so both can have the same part.
std::vector<FlushPart> DistinctParts(std::vector<FlushPart> parts) {
  std::ranges::sort(parts, {}, &FlushPart::time);
  std::vector<FlushPart> distinct;
  std::map<std::string_view, UnixMillis> previous;
  for (const FlushPart& part : parts) {
    const auto [last, first] = previous.try_emplace(part.shard_id, part.time);
    if (!first && part.time - last->second <= kSameFlushMs) continue;
    last->second = part.time;
    distinct.push_back(part);
  }
  return distinct;
}

// If the shards of a series have equally many parts, their first parts are one flush, their second parts the next one,
// and so on. Any other series is divided at its longest pause.
void CombineParts(const std::string& command, std::span<const FlushPart> all, std::vector<Flush>* flushes) {
  for (std::vector<std::span<const FlushPart>> pending = {all}; !pending.empty();) {
    const std::span<const FlushPart> series = pending.back();
    pending.pop_back();
    std::map<std::string_view, size_t> counts;
    std::vector<UnixMillis> starts;
    UnixMillis longest_pause = -1, spread = 0;
    size_t split = 0;
    for (size_t i = 0; i < series.size(); ++i) {
      const size_t ordinal = counts[series[i].shard_id]++;
      if (ordinal == starts.size()) starts.push_back(series[i].time);
      spread = std::max(spread, series[i].time - starts[ordinal]);
      if (i == 0 || series[i].time - series[i - 1].time <= longest_pause) continue;
      longest_pause = series[i].time - series[i - 1].time;
      split = i;
    }
    if (spread <= kMaxFlushSpreadMs && starts.size() * counts.size() == series.size()) {
      for (const UnixMillis start : starts) flushes->push_back({start, command});
    } else {
      pending.insert(pending.end(), {series.first(split), series.subspan(split)});
    }
  }
}

}  // namespace

std::vector<Flush> FlushesOf(std::span<const Chain> chains) {
  const std::vector<std::vector<Era>> eras = ErasOf(chains);
  std::map<std::string, std::vector<FlushPart>> by_command;
  for (size_t i = 0; i < chains.size(); ++i) {
    const Chain& chain = chains[i];
    for (size_t index = 0; index < chain.flushes.size(); ++index) {
      by_command[chain.flushes[index].command].push_back({ListedTimeOfFlush(chain, eras[i], index), chain.shard_id});
    }
  }
  std::vector<Flush> flushes;
  for (const auto& [command, parts] : by_command) CombineParts(command, DistinctParts(parts), &flushes);
  std::ranges::sort(flushes, {}, &Flush::time);
  return flushes;
}

}  // namespace skein::admin
