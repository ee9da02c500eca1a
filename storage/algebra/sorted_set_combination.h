// Unions, intersections and differences of sorted sets, and of sets, whose members have the score 1. Pure.
#ifndef SKEIN_STORAGE_ALGEBRA_SORTED_SET_COMBINATION_H_
#define SKEIN_STORAGE_ALGEBRA_SORTED_SET_COMBINATION_H_

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "storage/algebra/set_combination.h"
#include "storage/keyspace/entry.h"
#include "storage/values/kept_texts.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {

// How the weighted scores of a member are combined. COUNT is a sum in which every score is 1.
enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };
inline constexpr std::string_view kAggregateNames[] = {"SUM", "MIN", "MAX", "COUNT"};

struct Scoring {
  std::vector<double> weights;  // one for each source, or none if all are 1
  Aggregate aggregate = Aggregate::kSum;
};

// The result of an operation. Its members may be views of the sources, which must not change while it is used.
class SortedSetCombination {
 public:
  // There is at least one source. Null stands for an empty one. A difference keeps the scores of the first.
  SortedSetCombination(SetOperation operation, std::span<const Entry* const> sources, const Scoring& scoring);

  // Ordered by score, then by member.
  const std::vector<ScoredMember>& members() const { return members_; }

 private:
  void Unite(std::span<const Entry* const> entries, const Scoring& scoring);
  void Subtract(std::span<const Entry* const> entries);
  void Add(const ScoredMember& member) { members_.push_back({texts_.Keep(member.member), member.score}); }

  std::vector<ScoredMember> members_;
  KeptTexts texts_;
};

// The size of the intersection, or `limit` if that is smaller and not 0.
uint64_t CountCommonScoredMembers(std::span<const Entry* const> sources, uint64_t limit);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_SORTED_SET_COMBINATION_H_
