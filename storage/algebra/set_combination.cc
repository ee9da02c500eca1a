#include "storage/algebra/set_combination.h"

#include <algorithm>

#include "absl/container/flat_hash_set.h"
#include "storage/algebra/hll_format.h"
#include "storage/algebra/subtracted_members.h"
#include "storage/keyspace/set.h"

namespace skein::storage {
namespace {

std::vector<Set> ExistingSets(std::span<const Entry* const> entries) {
  std::vector<Set> sets;
  sets.reserve(entries.size());
  for (const Entry* const entry : entries) {
    if (entry != nullptr) sets.emplace_back(*entry);
  }
  return sets;
}

// Calls `fn` with each member until it returns false. Returns whether it never did.
template <typename F>
bool ForEachMemberWhile(const Set& set, const F& fn) {
  bool more = true;
  uint64_t cursor = 0;
  do {
    cursor = set.Scan(cursor, 1, [&](std::string_view member) { more = more && fn(member); });
  } while (more && cursor != 0);
  return more;
}

// Calls `fn` with each member that all sets have, until it returns false.
template <typename F>
void IntersectSets(std::span<const Entry* const> entries, const F& fn) {
  std::vector<Set> sets = ExistingSets(entries);
  if (sets.size() != entries.size()) return;
  // The smallest first: it has the fewest to look for.
  std::stable_sort(sets.begin(), sets.end(), [](const Set& a, const Set& b) { return a.size() < b.size(); });
  ForEachMemberWhile(sets[0], [&](std::string_view member) {
    return !std::all_of(sets.begin() + 1, sets.end(), [&](const Set& set) { return set.Contains(member); }) ||
           fn(member);
  });
}

// The members of the largest set are neither visited nor copied.
uint64_t CountSetUnion(const std::vector<Set>& sets, uint64_t limit) {
  if (sets.empty()) return 0;
  const Set& largest = *std::ranges::max_element(sets, {}, &Set::size);
  if (largest.size() >= limit) return limit;
  absl::flat_hash_set<std::string_view, MemberHash> others;
  KeptTexts texts;
  const auto add = [&](std::string_view member) {
    if (!largest.Contains(member) && !others.contains(member)) others.insert(texts.Keep(member));
    return largest.size() + others.size() < limit;
  };
  for (const Set& set : sets) {
    if (&set != &largest && !ForEachMemberWhile(set, add)) break;
  }
  return largest.size() + others.size();
}

uint64_t CountSetDifference(const Set& first, const std::vector<Set>& others, uint64_t limit) {
  SubtractedMembers subtracted(first.size());
  for (const Set& set : others) subtracted.Add(set);
  uint64_t found = 0;
  ForEachMemberWhile(first, [&](std::string_view member) { return subtracted.Contains(member) || ++found != limit; });
  return found;
}

}  // namespace

SetCombination::SetCombination(SetOperation operation, std::span<const Entry* const> sets) {
  if (operation == SetOperation::kUnion) {
    Unite(sets);
  } else if (operation == SetOperation::kDifference) {
    Subtract(sets);
  } else {
    IntersectSets(sets, [this](std::string_view member) {
      Add(member);
      return true;
    });
  }
}

void SetCombination::Unite(std::span<const Entry* const> sets) {
  absl::flat_hash_set<std::string_view, MemberHash> seen;
  for (const Entry* const set : sets) {
    if (set == nullptr) continue;
    Set(*set).ForEach([&](std::string_view member) {
      if (seen.contains(member)) return;
      Add(member);
      seen.insert(members_.back());
    });
  }
}

void SetCombination::Subtract(std::span<const Entry* const> sets) {
  if (sets[0] == nullptr) return;
  const Set first(*sets[0]);
  const std::vector<Set> others = ExistingSets(sets.subspan(1));
  SubtractedMembers subtracted(first.size());
  for (const Set& set : others) subtracted.Add(set);
  first.ForEach([&](std::string_view member) {
    if (!subtracted.Contains(member)) Add(member);
  });
}

uint64_t CountSetCombination(SetOperation operation, std::span<const Entry* const> sets, uint64_t limit) {
  if (operation == SetOperation::kUnion) return CountSetUnion(ExistingSets(sets), limit);
  if (operation == SetOperation::kDifference) {
    return sets[0] == nullptr ? 0 : CountSetDifference(Set(*sets[0]), ExistingSets(sets.subspan(1)), limit);
  }
  uint64_t found = 0;
  IntersectSets(sets, [&](std::string_view) { return ++found != limit; });
  return found;
}

uint64_t EstimateSetUnion(std::span<const Entry* const> sets, uint64_t limit) {
  hll::Registers registers{};
  hll::Histogram histogram{hll::kRegisterCount};
  uint64_t estimate = 0;
  for (const Set& set : ExistingSets(sets)) {
    if (set.size() >= limit) return limit;
    set.ForEach([&](std::string_view member) {
      const auto [index, rank] = hll::Observe(member);
      if (rank <= registers[index]) return;
      --histogram[registers[index]];
      ++histogram[rank];
      registers[index] = rank;
    });
    estimate = hll::Estimate(histogram);
    if (estimate >= limit) return limit;
  }
  return estimate;
}

}  // namespace skein::storage
