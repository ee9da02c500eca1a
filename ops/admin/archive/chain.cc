#include "ops/admin/archive/chain.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <random>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/manifest.h"

namespace skein::admin {
namespace {

constexpr std::string_view kChainHead = "skein-changes 1\n";
constexpr std::string_view kChainHeadWithWholeDatabases = "skein-changes 2\n";
constexpr std::string_view kChainHeadWithClockSteps = "skein-changes 3\n";
constexpr std::string_view kChainPrefix = "changes-";

// False if the line is malformed.
bool ParseChainLine(std::string_view line, Chain* chain) {
  constexpr uint64_t kLastTime = 9'999'999'999'999;
  const Words words = Split(line, " ");
  bool valid = true;
  const auto number = [&](size_t index, uint64_t max = INT64_MAX / 2) {
    const std::optional<uint64_t> parsed = ops::ParseNumber(words[index], max);
    valid = valid && parsed.has_value();
    return parsed.value_or(0);
  };
  const auto time = [&](size_t index) { return static_cast<UnixMillis>(number(index, kLastTime)); };
  const auto is = [&](std::string_view name, size_t size) { return words.size() == size && words[0] == name; };
  if (is("source", 4)) {
    chain->cluster = words[1];
    chain->shard_id = words[2];
    chain->databases = static_cast<uint32_t>(number(3, UINT16_MAX));
  } else if (is("times", 3)) {
    chain->from = time(1);
    chain->until = time(2);
  } else if (is("data-files", 2)) {
    chain->data_files = number(1);
  } else if (is("log", 4) && chain->steps.empty() && LsnOfPosition(words[3])) {
    chain->logs.push_back({number(1), number(2), std::string(words[3])});
  } else if (is("files", 3) && words[2].find('/') == std::string_view::npos) {
    chain->log_names.push_back({std::string(words[1]), std::string(words[2])});
  } else if (is("slots", 7) && !chain->logs.empty() && std::string_view("nomi").find(words[4][0]) < 4) {
    const auto ranges = ParseSlotRanges(words[6]);
    if (!ranges) return false;
    chain->roles.push_back({static_cast<uint32_t>(number(1, chain->logs.size() - 1)), number(2), time(3),
                            static_cast<SlotRole>(words[4][0]), number(5, 1) == 1, *ranges,
                            std::string(words[4].substr(std::min<size_t>(words[4].size(), 2)))});
  } else if (is("rank", 2)) {
    chain->min_rank = time(1);
  } else if (is("step", 5 + 2 * chain->logs.size())) {
    chain->steps.push_back({time(1), time(2), time(3), number(4), {}, {}});
    for (size_t index = 5; index < words.size(); index += 2) {
      chain->steps.back().ends.push_back(number(index));
      chain->steps.back().starts.push_back(number(index + 1));
    }
  } else if (is("whole", 3)) {
    const std::optional<DatabaseSet> whole = ParseDatabaseSet(words[2] == "none" ? "" : words[2]);
    if (!whole) return false;
    chain->whole[time(1)] = *whole;
  } else if (words.size() >= 3 && words[0] == "flush") {
    chain->flushes.push_back({time(1), std::string(line.substr(static_cast<size_t>(words[2].data() - line.data())))});
  } else {
    return false;
  }
  return valid;
}

void AddSlotOfShard(int slot, int shards, std::vector<SlotRange>* ranges) {
  if (ranges->empty() || ranges->back().last + shards != slot) ranges->push_back({slot, slot});
  ranges->back().last = slot;
}

// The follower's time in a name from NewChainName, in whole seconds.
std::optional<UnixMillis> CreationTime(std::string_view name) {
  if (!ClusterOfChain(name)) return std::nullopt;
  std::string time(name.substr(kChainPrefix.size(), std::string_view("2026-03-02T04-00-00Z").size()));
  std::replace(time.begin() + std::string_view("2026-03-02T").size(), time.end(), '-', ':');
  return ops::ParseTime(time);
}

// Whether the clock has jumped forward since the chain's last checkpoint. A feed notices that only while it is
// connected, but a failover or a restart can change the clock too.
bool SkipsTimes(const Chain& chain, const FeedMessage& checkpoint, UnixMillis now) {
  constexpr UnixMillis kToleranceMs = 2 * kMinClockStepMs;
  const UnixMillis jump = checkpoint.time - chain.until;
  if (jump <= kToleranceMs) return false;
  if (chain.asked) {
    // A step makes the whole pause a gap, so a difference that is smaller than the pause does not count.
    const UnixMillis pause = (checkpoint.arrived - *chain.asked) / std::chrono::milliseconds(1);
    if (jump - pause > pause + kToleranceMs) return true;
  }
  // While a clock repeats earlier times, any skipped time would restore later data than it did before. The clock is
  // therefore also compared with the follower's, whose difference from it is known from the last step, or from the
  // chain's start. A clock that has been behind since that start may be repeating the times of an older chain.
  const UnixMillis first_lead = chain.from - CreationTime(chain.name).value_or(chain.from);
  const UnixMillis lead = chain.steps.empty() ? first_lead : chain.steps.back().after - chain.steps.back().seen;
  const bool repeats = std::max(first_lead, lead) < -kToleranceMs ||
                       std::ranges::any_of(chain.steps, [&](const auto& step) { return chain.until < step.before; });
  return repeats && checkpoint.time - now > lead + kToleranceMs;
}

}  // namespace

absl::StatusOr<Chain> Chain::Parse(std::string_view text) {
  const size_t end = text.rfind("sha256 ");
  if (end == std::string_view::npos ||
      text.substr(end) != "sha256 " + Sha256().Add(text.substr(0, end)).Finish() + "\n") {
    return absl::DataLossError("it does not match its checksum");
  }
  if (!text.starts_with(kChainHead) && !text.starts_with(kChainHeadWithWholeDatabases) &&
      !text.starts_with(kChainHeadWithClockSteps)) {
    return absl::FailedPreconditionError("it needs a newer release of skein-admin");
  }
  Chain chain;
  for (const std::string_view line : Split(text.substr(kChainHead.size(), end - kChainHead.size()), "\n")) {
    if (!ParseChainLine(line, &chain)) return absl::DataLossError("malformed line " + Quote(line.substr(0, 100)));
  }
  if (chain.logs.empty() || chain.databases == 0 || chain.from == 0) return absl::DataLossError("it is incomplete");
  return chain;
}

std::string Chain::Text() const {
  std::string text(!steps.empty() || min_rank > from ? kChainHeadWithClockSteps
                   : !whole.empty()                  ? kChainHeadWithWholeDatabases
                                                     : kChainHead);
  text += fmt::format("source {} {} {}\ntimes {} {}\n", cluster, shard_id, databases, from, until);
  if (min_rank > from) text += fmt::format("rank {}\n", min_rank);
  if (data_files != 0) text += fmt::format("data-files {}\n", data_files);
  for (const Log& log : logs) text += fmt::format("log {} {} {}\n", log.start, log.memory, log.position);
  for (const LogName& names : log_names) text += fmt::format("files {} {}\n", names.segment, names.file);
  for (const RoleChange& change : roles) {
    const std::string role =
        fmt::format("{}{}{}", static_cast<char>(change.role), change.label.empty() ? "" : ":", change.label);
    text += fmt::format("slots {} {} {} {} {} {}\n", change.shard, change.lsn, change.time, role, change.exact ? 1 : 0,
                        SlotRangesText(change.ranges));
  }
  for (const ClockStep& step : steps) {
    text += fmt::format("step {} {} {} {}", step.before, step.after, step.seen, step.flushes);
    for (size_t shard = 0; shard < logs.size(); ++shard)
      text += fmt::format(" {} {}", step.ends[shard], step.starts[shard]);
    text += "\n";
  }
  for (const Flush& flush : flushes) text += fmt::format("flush {} {}\n", flush.time, flush.command);
  for (const auto& [after, numbers] : whole) {
    text += fmt::format("whole {} {}\n", after, numbers.empty() ? "none" : DatabaseSetText(numbers));
  }
  return text + "sha256 " + Sha256().Add(text).Finish() + "\n";
}

std::string Chain::LogNameIn(const std::string& segment) const {
  const auto later = std::ranges::upper_bound(log_names, segment, {}, &LogName::segment);
  return later == log_names.begin() ? "" : later[-1].file;
}

std::vector<SlotRole> Chain::LastRoles() const {
  std::vector<SlotRole> last(kSlots, SlotRole::kNone);
  for (const RoleChange& change : roles) ForEachSlot(change, [&](int slot) { last[slot] = change.role; });
  return last;
}

void Chain::NoteSlots(const FeedMessage& message) {
  const auto last = std::find_if(roles.rbegin(), roles.rend(), [&](const auto& c) { return c.shard == message.shard; });
  // A feed that continues repeats the last changes.
  if (last != roles.rend() && std::pair(message.lsn, message.time) < std::pair(last->lsn, last->time)) return;
  const bool repeated = last != roles.rend() && message.lsn == last->lsn && message.time == last->time;
  const std::vector<SlotRole> before = LastRoles();
  for (RoleChange& change : RoleChangesOf(message, static_cast<uint32_t>(logs.size()), before)) {
    std::vector<SlotRange> doubtful;
    bool differs = false;
    ForEachSlot(change, [&](int slot) {
      differs = differs || before[slot] != change.role;
      if (!change.exact && before[slot] != SlotRole::kNone)
        AddSlotOfShard(slot, static_cast<int>(logs.size()), &doubtful);
    });
    if (!doubtful.empty()) {
      const Lsn archived = LsnOfPosition(logs[message.shard].position).value_or(0);
      roles.push_back({message.shard, archived, until, SlotRole::kNone, false, std::move(doubtful)});
    }
    if (differs || !repeated) roles.push_back(std::move(change));
  }
}

UnixMillis Chain::SegmentTime(UnixMillis time, size_t era) const {
  for (size_t i = 0; i < era; ++i) time += 1 - steps[i].size();
  return time;
}

void Chain::NoteCheckpoint(const FeedMessage& checkpoint, std::vector<Flush> new_flushes, UnixMillis now) {
  if (from == 0) {
    from = checkpoint.time;
    until = from - 1;
  }
  const bool stepped =
      checkpoint.clock_stepped || checkpoint.time < until - kMinClockStepMs || SkipsTimes(*this, checkpoint, now);
  asked = checkpoint.asked;
  for (Flush& flush : new_flushes) {
    if (stepped) flush.time = until + 1;
    NoteFlush(flush);
  }
  ClockStep step{until, checkpoint.time, now, flushes.size(), {}, {}};
  for (size_t shard = 0; shard < logs.size(); ++shard) {
    step.ends.push_back(LsnOfPosition(logs[shard].position).value_or(logs[shard].start));
    logs[shard].position = checkpoint.positions[shard];
    step.starts.push_back(LsnOfPosition(logs[shard].position).value_or(0));
  }
  if (stepped) steps.push_back(std::move(step));
  until = stepped ? checkpoint.time : std::max(until, checkpoint.time);
}

void Chain::NoteFlush(const Flush& flush) {
  for (size_t i = steps.empty() ? 0 : steps.back().flushes; i < flushes.size(); ++i) {
    Flush& known = flushes[i];
    if (known.command != flush.command || std::abs(known.time - flush.time) > kSameFlushMs) continue;
    known.time = std::min(known.time, flush.time);
    return;
  }
  if (flushes.size() < kMaxFlushes) flushes.push_back(flush);
}

void Chain::NoteWhole(UnixMillis after, const DatabaseSet& now) {
  if (now == WholeAt(INT64_MAX)) return;
  // The latest observation must come last, even if the primary's clock has gone back.
  whole[whole.empty() ? after : std::max(after, whole.rbegin()->first)] = now;
}

DatabaseSet Chain::WholeAt(UnixMillis time) const {
  const auto later = whole.lower_bound(time);
  return later == whole.begin() ? DatabaseSet() : std::prev(later)->second;
}

std::string RandomToken() { return fmt::format("{:08x}", std::random_device()()); }

std::string NewChainName(std::string_view cluster, UnixMillis now) {
  std::string time = ops::TimeText(now).substr(0, 19);
  std::ranges::replace(time, ':', '-');
  return fmt::format("{}{}Z-{}-{}", kChainPrefix, time, RandomToken(), cluster);
}

std::optional<std::string> ClusterOfChain(std::string_view name) {
  constexpr size_t kHeadSize = std::string_view("changes-2026-03-02T04-00-00Z-01234567-").size();
  if (!name.starts_with(kChainPrefix) || name.size() <= kHeadSize || name[kHeadSize - 11] != 'Z') return std::nullopt;
  return std::string(name.substr(kHeadSize));
}

std::string SegmentName(UnixMillis after) { return fmt::format("{:013}", after); }
std::string SnapshotName(uint32_t shard) { return fmt::format("part-{}.rdb", shard); }

}  // namespace skein::admin
