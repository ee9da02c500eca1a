#include "storage/algebra/set_combination.h"

#include <algorithm>

#include "absl/container/flat_hash_set.h"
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

// Calls `fn` with each member that all sets have, until it returns false.
template <typename F>
void IntersectSets(std::span<const Entry* const> entries, const F& fn) {
  std::vector<Set> sets = ExistingSets(entries);
  if (sets.size() != entries.size()) return;
  // The smallest first: it has the fewest to look for.
  std::stable_sort(sets.begin(), sets.end(), [](const Set& a, const Set& b) { return a.size() < b.size(); });
  bool more = true;
  const auto visit = [&](std::string_view member) {
    if (!more) return;
    if (std::all_of(sets.begin() + 1, sets.end(), [&](const Set& set) { return set.Contains(member); })) {
      more = fn(member);
    }
  };
  for (uint64_t cursor = 0; more;) {  // NOLINT(bugprone-infinite-loop): `visit` updates it
    cursor = sets[0].Scan(cursor, 1, visit);
    if (cursor == 0) break;
  }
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

uint64_t CountCommonSetMembers(std::span<const Entry* const> sets, uint64_t limit) {
  uint64_t found = 0;
  IntersectSets(sets, [&](std::string_view) { return ++found != limit; });
  return found;
}

}  // namespace skein::storage
