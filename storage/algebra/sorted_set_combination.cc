#include "storage/algebra/sorted_set_combination.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "storage/algebra/subtracted_members.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::storage {
namespace {

// What stands at one of the keys: a sorted set, a set, or nothing.
struct Source {
  std::optional<SortedSet> sorted;
  std::optional<Set> plain;
  double weight = 1;

  uint64_t size() const { return sorted ? sorted->size() : plain ? plain->size() : 0; }
  bool Find(std::string_view member, double* score) const {
    *score = 1;
    return sorted ? sorted->Find(member, score) : plain && plain->Contains(member);
  }
  template <typename F>
  void ForEach(F&& fn) const {
    if (sorted) sorted->ForEach(fn);
    if (plain) plain->ForEach([&](std::string_view member) { fn(ScoredMember{member, 1}); });
  }
  // Visits a few members. Returns the next cursor, which is 0 at the start and at the end.
  template <typename F>
  uint64_t Scan(uint64_t cursor, const F& fn) const {
    constexpr uint64_t kStep = 128;
    if (plain) return plain->Scan(cursor, kStep, [&](std::string_view member) { fn(ScoredMember{member, 1}); });
    const uint64_t end = std::min(cursor + kStep, size());
    if (sorted) sorted->ForEach({cursor, end}, /*backwards=*/false, fn);
    return end == size() ? 0 : end;
  }
  double Weigh(double score) const {
    score *= weight;
    return std::isnan(score) ? 0 : score;
  }
};
using Sources = std::vector<Source>;

Sources SourcesOf(std::span<const Entry* const> entries) {
  Sources sources(entries.size());
  for (size_t i = 0; i < entries.size(); ++i) {
    if (entries[i] == nullptr) continue;
    if (entries[i]->type() == ValueType::kSet) sources[i].plain.emplace(*entries[i]);
    if (entries[i]->type() == ValueType::kSortedSet) sources[i].sorted.emplace(*entries[i]);
  }
  return sources;
}

// The order of the terms decides how a sum is rounded. Redis begins with the smallest source.
Sources WeightedBySize(std::span<const Entry* const> entries, std::span<const double> weights) {
  Sources sources = SourcesOf(entries);
  for (size_t i = 0; i < weights.size(); ++i) sources[i].weight = weights[i];
  std::stable_sort(sources.begin(), sources.end(),
                   [](const Source& a, const Source& b) { return a.size() < b.size(); });
  return sources;
}

double CombineScores(double a, double b, Aggregate aggregate) {
  if (aggregate == Aggregate::kMin) return b < a ? b : a;
  if (aggregate == Aggregate::kMax) return b > a ? b : a;
  // The sum of opposite infinities is 0.
  return std::isnan(a + b) ? 0 : a + b;
}

double TermOf(double score, Aggregate aggregate) { return aggregate == Aggregate::kCount ? 1 : score; }

// Calls `fn` with the members that all sources have: at most `limit`, unless that is 0.
template <typename F>
void IntersectScored(const Sources& sources, Aggregate aggregate, uint64_t limit, const F& fn) {
  uint64_t found = 0;
  const auto done = [&] { return limit != 0 && found == limit; };
  const auto visit = [&](const ScoredMember& member) {
    if (done()) return;
    double score = sources[0].Weigh(TermOf(member.score, aggregate));
    for (size_t i = 1; i < sources.size(); ++i) {
      double other;
      if (!sources[i].Find(member.member, &other)) return;
      score = CombineScores(score, sources[i].weight * TermOf(other, aggregate), aggregate);
    }
    ++found;
    fn({member.member, score});
  };
  for (uint64_t cursor = 0; !done();) {
    cursor = sources[0].Scan(cursor, visit);
    if (cursor == 0) break;
  }
}

}  // namespace

SortedSetCombination::SortedSetCombination(SetOperation operation, std::span<const Entry* const> sources,
                                           const Scoring& scoring) {
  if (operation == SetOperation::kUnion) {
    Unite(sources, scoring);
  } else if (operation == SetOperation::kDifference) {
    Subtract(sources);
  } else {
    IntersectScored(WeightedBySize(sources, scoring.weights), scoring.aggregate, /*limit=*/0,
                    [this](const ScoredMember& member) { Add(member); });
  }
  std::sort(members_.begin(), members_.end(), [](const ScoredMember& a, const ScoredMember& b) {
    return a.score != b.score ? a.score < b.score : a.member < b.member;
  });
}

void SortedSetCombination::Unite(std::span<const Entry* const> entries, const Scoring& scoring) {
  absl::flat_hash_map<std::string_view, size_t> places;
  for (const Source& source : WeightedBySize(entries, scoring.weights)) {
    source.ForEach([&](const ScoredMember& member) {
      const double score = source.Weigh(TermOf(member.score, scoring.aggregate));
      if (const auto at = places.find(member.member); at != places.end()) {
        double& combined = members_[at->second].score;
        combined = CombineScores(combined, score, scoring.aggregate);
        return;
      }
      Add({member.member, score});
      places.emplace(members_.back().member, members_.size() - 1);
    });
  }
}

void SortedSetCombination::Subtract(std::span<const Entry* const> entries) {
  const Sources sources = SourcesOf(entries);
  SubtractedMembers subtracted(sources[0].size());
  for (const Source& source : std::span(sources).subspan(1)) {
    if (source.sorted) subtracted.Add(*source.sorted);
    if (source.plain) subtracted.Add(*source.plain);
  }
  sources[0].ForEach([&](const ScoredMember& member) {
    if (!subtracted.Contains(member.member)) Add(member);
  });
}

uint64_t CountCommonScoredMembers(std::span<const Entry* const> sources, uint64_t limit) {
  uint64_t count = 0;
  IntersectScored(WeightedBySize(sources, {}), Aggregate::kSum, limit, [&count](const ScoredMember&) { ++count; });
  return count;
}

}  // namespace skein::storage
