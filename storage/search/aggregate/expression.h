// An expression of APPLY or FILTER, compiled for a stack machine. Any number of threads may evaluate it.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_EXPRESSION_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_EXPRESSION_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/search/aggregate/functions.h"
#include "storage/search/aggregate/value.h"
#include "storage/search/query/query_budget.h"

namespace skein::storage::search::aggregate {

inline constexpr size_t kMaxExpressionDepth = 128;

// Resolves the names in an expression. The names come without their `@` or `$`.
class ExpressionScope {
 public:
  virtual absl::StatusOr<size_t> FindColumn(std::string_view name) = 0;
  virtual absl::StatusOr<std::string_view> FindParameter(std::string_view name) = 0;

 protected:
  ~ExpressionScope() = default;
};

class Expression {
 public:
  static absl::StatusOr<Expression> Parse(std::string_view text, ExpressionScope& scope);

  // An error fails the budget. `stack` is scratch space, which saves an allocation for each row.
  Value Evaluate(std::span<const Value> row, std::vector<Value>& stack, QueryBudget& budget) const;

 private:
  class Parser;

  enum class Op : uint8_t {
    kConstant,
    kColumn,
    kCall,
    kNot,
    kJump,
    kJumpUnless,
    // These two jump if the left operand decides the result, and otherwise remove it.
    kAnd,
    kOr,
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kPower,
    // The comparisons must come last.
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
  };

  struct Instruction {
    Op op;
    size_t operand = 0;  // a constant, a column, the target of a jump, or the number of arguments
    const Function* function = nullptr;
  };

  static Value Calculate(Op op, const Value& left, const Value& right, QueryBudget& budget);
  static bool Compare(Op op, const Value& left, const Value& right);

  std::vector<Instruction> code_;
  std::vector<Value> constants_;
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_EXPRESSION_H_
