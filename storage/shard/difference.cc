#include "storage/shard/difference.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/log/effect.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {
namespace {

// Smaller results are logged whole.
constexpr uint64_t kMinStoredMembers = 128;
constexpr size_t kMinStoredBytes = 4096;
// What RESP adds to an argument.
constexpr size_t kArgumentOverhead = 7;

// A quick test before a full comparison: whether `has` holds for most of a sample of the indexes below `count`.
template <typename Has>
bool MostOfSample(size_t count, const Has& has) {
  constexpr size_t kSamples = 16;
  size_t misses = 0;
  for (size_t i = 0; i < kSamples && misses <= kSamples / 4; ++i) misses += has(i * count / kSamples) ? 0 : 1;
  return misses <= kSamples / 4;
}

// The key whose value is closest to the result, with its difference. `compare` takes an entry and a budget in bytes,
// and returns a Difference whose `cost` is within that, or nothing.
template <typename Difference, typename Compare>
std::optional<std::pair<std::string_view, Difference>> FindClosest(Shard& shard, const StoreTarget& to, ValueType type,
                                                                   size_t budget, const Compare& compare) {
  std::optional<std::pair<std::string_view, Difference>> closest;
  const auto consider = [&](std::string_view name) {
    if (closest && closest->second.cost == 0) return;
    const Entry* const entry = shard.Find(to.db, Key(name), Shard::Touch::kNo);
    if (entry == nullptr || entry->type() != type) return;
    std::optional<Difference> difference = compare(*entry, closest ? closest->second.cost - 1 : budget);
    if (difference) closest.emplace(name, *std::move(difference));
  };
  consider(to.key.bytes);
  // A copy would lose the expiration time, and PEXPIREAT cannot be silent.
  if (to.expire_at != kNoExpiry) return closest;
  for (const std::string_view source : to.sources) {
    if (source != to.key.bytes) consider(source);
  }
  return closest;
}

// Gives the destination the value of `base`, and calls `change`. Views of the destination's old value are invalid then.
template <typename Change>
void StoreFrom(Shard& shard, const StoreTarget& to, std::string_view base, const Change& change) {
  const uint64_t changes = shard.changes();
  if (base != to.key.bytes) shard.Copy(to.db, Key(base), to.db, to.key, kSilentEvent);
  if (to.expire_at == kNoExpiry) shard.ClearExpiry(to.db, to.key, kSilentEvent);
  shard.Find(to.db, to.key, Shard::Touch::kYes);
  change();
  shard.CountAsOneChange(changes);
}

// Removing most of a value would take longer than building the result.
bool HasSimilarSize(uint64_t base, uint64_t result) { return base <= 2 * result; }

std::vector<std::string_view> ViewsOf(const std::vector<std::string>& texts) { return {texts.begin(), texts.end()}; }

// ---- Sets ----------------------------------------------------------------------------------------------------------

struct SetDifference {
  std::vector<std::string> added, removed;
  size_t cost = 0;
};

struct SeededHash {
  size_t operator()(std::string_view member) const { return HashKey(member); }
};

std::optional<SetDifference> CompareSets(const Set& base, std::span<const std::string_view> members, size_t budget) {
  const auto has = [&](size_t i) { return base.Contains(members[i]); };
  if (!HasSimilarSize(base.size(), members.size()) || !MostOfSample(members.size(), has)) return std::nullopt;
  SetDifference difference;
  const auto note = [&](std::string_view member, std::vector<std::string>* list) {
    difference.cost += member.size() + kArgumentOverhead;
    if (difference.cost <= budget) list->emplace_back(member);
  };
  for (size_t i = 0; i < members.size(); ++i) {
    if (!has(i)) note(members[i], &difference.added);
    if (difference.cost > budget) return std::nullopt;
  }
  const uint64_t surplus = base.size() - (members.size() - difference.added.size());
  if (surplus == 0) return difference;
  const size_t typical_cost = members[members.size() / 2].size() + kArgumentOverhead;
  if (difference.cost + surplus * typical_cost > budget) return std::nullopt;
  const absl::flat_hash_set<std::string_view, SeededHash> wanted(members.begin(), members.end());
  base.ForEach([&](std::string_view member) {
    if (!wanted.contains(member)) note(member, &difference.removed);
  });
  if (difference.cost > budget) return std::nullopt;
  return difference;
}

// ---- Sorted sets ---------------------------------------------------------------------------------------------------

// From this many adjacent members on, ZREMRANGEBYRANK is shorter than their names.
constexpr uint64_t kMinRemovedRange = 8;

// A member whose score changes is both removed and added.
struct SortedSetDifference {
  std::vector<size_t> added;       // indexes of the result
  std::vector<RankRange> removed;  // ascending ranks of the base
  size_t cost = 0;
};

// Unlike ==, this tells 0 from -0.
bool IsSameScore(double a, double b) { return std::bit_cast<uint64_t>(a) == std::bit_cast<uint64_t>(b); }

std::optional<SortedSetDifference> CompareSortedSets(const SortedSet& base, std::span<const ScoredMember> members,
                                                     size_t key_size, size_t budget) {
  const auto has = [&](size_t i) {
    double score = 0;
    return base.Find(members[i].member, &score) && IsSameScore(score, members[i].score);
  };
  if (!HasSimilarSize(base.size(), members.size()) || !MostOfSample(members.size(), has)) return std::nullopt;
  SortedSetDifference difference;
  size_t next = 0;
  uint64_t rank = 0;
  const auto add_next = [&] {
    difference.cost += members[next].member.size() + sizeof(double) + 2 * kArgumentOverhead;
    difference.added.push_back(next++);
  };
  const auto remove = [&](std::string_view member) {
    std::vector<RankRange>& removed = difference.removed;
    if (removed.empty() || removed.back().end != rank) removed.push_back({rank, rank});
    ++removed.back().end;
    if (removed.back().size() < kMinRemovedRange) difference.cost += member.size() + kArgumentOverhead;
    if (removed.back().size() == kMinRemovedRange) difference.cost += key_size;
  };
  const auto merge = [&](const ScoredMember& old) {
    const auto place = std::tie(old.score, old.member);
    while (next < members.size() && std::tie(members[next].score, members[next].member) < place) add_next();
    if (next < members.size() && members[next].member == old.member && IsSameScore(members[next].score, old.score)) {
      ++next;
    } else {
      remove(old.member);
    }
    ++rank;
  };
  constexpr uint64_t kStep = 1024;
  while (rank < base.size() && difference.cost <= budget) {
    base.ForEach({rank, std::min(rank + kStep, base.size())}, /*backwards=*/false, merge);
  }
  while (next < members.size() && difference.cost <= budget) add_next();
  if (difference.cost > budget) return std::nullopt;
  return difference;
}

void RemoveRanks(Shard& shard, const StoreTarget& to, std::span<const RankRange> ranges) {
  std::vector<std::string> names;
  const SortedSet set(*shard.Find(to.db, to.key, Shard::Touch::kNo));
  for (const RankRange& range : ranges) {
    if (range.size() >= kMinRemovedRange) continue;
    set.ForEach(range, /*backwards=*/false, [&names](const ScoredMember& at) { names.emplace_back(at.member); });
  }
  // From the end, so that the other ranks stay the same.
  for (auto range = ranges.rbegin(); range != ranges.rend(); ++range) {
    if (range->size() < kMinRemovedRange) continue;
    shard.SortedSetRemoveRange(to.db, to.key, range->begin, range->end, kSilentEvent);
  }
  shard.SortedSetRemove(to.db, to.key, ViewsOf(names), kSilentEvent);
}

// ---- Strings -------------------------------------------------------------------------------------------------------

std::optional<StringRuns> CompareStrings(const Entry& base, std::string_view value, size_t key_size, size_t budget) {
  const auto has = [&](size_t cell) { return IsSameCell(value, &base, cell * kCellBytes); };
  // No effect shortens a string.
  if (base.string_size() < kMinStoredBytes || base.string_size() > value.size()) return std::nullopt;
  if (!MostOfSample(value.size() / kCellBytes, has)) return std::nullopt;
  return ChangedRuns(value, &base, key_size, budget);
}

// Only long strings are stored without their zeros.
std::optional<StringRuns> CompareWithZeros(const StoreTarget& to, std::string_view value) {
  return value.size() > kBlobLimit ? SparseRuns(value, to.key.bytes.size()) : std::nullopt;
}

// Extends the string to the size of `value`, and writes the runs.
void WriteRuns(Shard& shard, const StoreTarget& to, std::string_view value, const StringRuns& changed) {
  const Entry* const entry = shard.Find(to.db, to.key, Shard::Touch::kNo);
  if (entry == nullptr || entry->string_size() < value.size()) {
    shard.SetRange(to.db, to.key, value.size() - 1, kZeroByte, kSilentEvent);
  }
  for (const StringRun& run : changed.runs) shard.SetRange(to.db, to.key, run.offset, run.bytes, kSilentEvent);
}

void StoreFromZeros(Shard& shard, const StoreTarget& to, std::string_view value, const StringRuns& changed) {
  const uint64_t changes = shard.changes();
  shard.SetString(to.db, to.key, "", to.expire_at, to.event);
  WriteRuns(shard, to, value, changed);
  shard.CountAsOneChange(changes);
}

}  // namespace

bool StoreSetAsDifference(Shard& shard, const StoreTarget& to, std::span<const std::string_view> members) {
  // Within its limits, the result must get a compact encoding, which the base may lack.
  const SetLimits& limits = shard.limits().set;
  if (members.size() <= std::max({kMinStoredMembers, limits.integers, limits.members})) return false;
  if (!shard.RecordsEffects()) return false;
  size_t bytes = 0;
  for (const std::string_view member : members) bytes += 1 + member.size();
  const auto compare = [members](const Entry& base, size_t budget) { return CompareSets(Set(base), members, budget); };
  auto closest = FindClosest<SetDifference>(shard, to, ValueType::kSet, bytes / 2, compare);
  if (!closest) return false;
  SetDifference& difference = closest->second;
  // The last effect has the event, and SADD is ignored unless it adds something.
  if (difference.added.empty()) difference.removed.push_back(difference.added.emplace_back(members.front()));
  StoreFrom(shard, to, closest->first, [&] {
    shard.SetRemove(to.db, to.key, ViewsOf(difference.removed), kSilentEvent);
    shard.SetAdd(to.db, to.key, ViewsOf(difference.added), to.event);
  });
  return true;
}

bool StoreSortedSetAsDifference(Shard& shard, const StoreTarget& to, std::span<const ScoredMember> members) {
  if (members.size() <= std::max(kMinStoredMembers, shard.limits().sorted_set.members)) return false;
  if (!shard.RecordsEffects()) return false;
  size_t bytes = 0;
  for (const ScoredMember& member : members) bytes += 1 + member.member.size() + sizeof(double);
  const auto compare = [&](const Entry& base, size_t budget) {
    return CompareSortedSets(SortedSet(base), members, to.key.bytes.size(), budget);
  };
  auto closest = FindClosest<SortedSetDifference>(shard, to, ValueType::kSortedSet, bytes / 2, compare);
  if (!closest) return false;
  SortedSetDifference& difference = closest->second;
  // The last effect has the event.
  if (difference.added.empty()) difference.added.push_back(0);
  std::vector<std::string> names;
  std::vector<ScoredMember> added;
  names.reserve(difference.added.size());
  added.reserve(difference.added.size());
  for (const size_t i : difference.added) added.push_back({names.emplace_back(members[i].member), members[i].score});
  StoreFrom(shard, to, closest->first, [&] {
    RemoveRanks(shard, to, difference.removed);
    shard.SortedSetAdd(to.db, to.key, added, to.event);
  });
  return true;
}

bool StoreStringAsDifference(Shard& shard, const StoreTarget& to, std::string_view value) {
  // The last effect has the event, and writes the header of a HyperLogLog even if it is unchanged: a Redis replica may
  // have cached a cardinality there.
  constexpr size_t kHeaderBytes = 16;
  if (value.size() < kMinStoredBytes || !shard.RecordsEffects()) return false;
  const std::optional<StringRuns> sparse = CompareWithZeros(to, value);
  const auto compare = [&](const Entry& base, size_t budget) {
    return CompareStrings(base, value, to.key.bytes.size(), budget);
  };
  const auto closest =
      FindClosest<StringRuns>(shard, to, ValueType::kString, sparse ? sparse->cost : value.size() / 2, compare);
  if (closest) {
    StoreFrom(shard, to, closest->first, [&] {
      WriteRuns(shard, to, value, closest->second);
      shard.SetRange(to.db, to.key, 0, value.substr(0, kHeaderBytes), to.event);
    });
  } else if (sparse) {
    StoreFromZeros(shard, to, value, *sparse);
  }
  return closest || sparse;
}

bool StoreSparseString(Shard& shard, const StoreTarget& to, std::string_view value) {
  const std::optional<StringRuns> sparse = shard.RecordsEffects() ? CompareWithZeros(to, value) : std::nullopt;
  if (sparse) StoreFromZeros(shard, to, value, *sparse);
  return sparse.has_value();
}

}  // namespace skein::storage
