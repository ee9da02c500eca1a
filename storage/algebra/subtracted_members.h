// The members that SDIFF or ZDIFF subtracts from the first input. Small inputs are merged, so the difference takes at
// most a few lookups for each member of all inputs together, however many inputs there are.
#ifndef SKEIN_STORAGE_ALGEBRA_SUBTRACTED_MEMBERS_H_
#define SKEIN_STORAGE_ALGEBRA_SUBTRACTED_MEMBERS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/values/kept_texts.h"

namespace skein::storage {

struct MemberHash {
  size_t operator()(std::string_view member) const { return HashKey(member); }
};

class SubtractedMembers {
 public:
  explicit SubtractedMembers(uint64_t first_size) : most_merged_(first_size / 8) {}

  // The input outlives this object, and does not change.
  void Add(const Set& set) {
    if (set.size() > most_merged_) return sets_.push_back(&set);
    set.ForEach([this](std::string_view member) { Merge(member); });
  }
  void Add(const SortedSet& set) {
    if (set.size() > most_merged_) return sorted_sets_.push_back(&set);
    set.ForEach([this](const ScoredMember& scored) { Merge(scored.member); });
  }
  bool Contains(std::string_view member) const {
    const auto has = [member](const auto* set) { return set->Contains(member); };
    return (!merged_.empty() && merged_.contains(member)) || std::ranges::any_of(sets_, has) ||
           std::ranges::any_of(sorted_sets_, has);
  }

 private:
  void Merge(std::string_view member) {
    if (!merged_.contains(member)) merged_.insert(texts_.Keep(member));
  }

  const uint64_t most_merged_;
  KeptTexts texts_;
  absl::flat_hash_set<std::string_view, MemberHash> merged_;
  std::vector<const Set*> sets_;
  std::vector<const SortedSet*> sorted_sets_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_SUBTRACTED_MEMBERS_H_
