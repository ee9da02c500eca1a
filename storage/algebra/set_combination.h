// Unions, intersections and differences of sets. Pure.
#ifndef SKEIN_STORAGE_ALGEBRA_SET_COMBINATION_H_
#define SKEIN_STORAGE_ALGEBRA_SET_COMBINATION_H_

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "storage/keyspace/entry.h"
#include "storage/values/kept_texts.h"

namespace skein::storage {

enum class SetOperation : uint8_t { kUnion, kIntersection, kDifference };

// The result of an operation. Its members may be views of the sets, which must not change while it is used.
class SetCombination {
 public:
  // `sets` must have at least one element. A null element stands for an empty set.
  SetCombination(SetOperation operation, std::span<const Entry* const> sets);

  const std::vector<std::string_view>& members() const { return members_; }

 private:
  void Unite(std::span<const Entry* const> sets);
  void Subtract(std::span<const Entry* const> sets);
  void Add(std::string_view member) { members_.push_back(texts_.Keep(member)); }

  std::vector<std::string_view> members_;
  KeptTexts texts_;
};

// Returns the size of the result, but at most `limit`, which must be positive. Counting stops at the limit.
uint64_t CountSetCombination(SetOperation operation, std::span<const Entry* const> sets, uint64_t limit);
// Like CountSetCombination for a union, but estimates the size with a HyperLogLog, in constant memory.
uint64_t EstimateSetUnion(std::span<const Entry* const> sets, uint64_t limit);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_SET_COMBINATION_H_
