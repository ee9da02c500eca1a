// Compiles expressions by precedence climbing.
#include <charconv>
#include <cmath>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "storage/search/aggregate/expression.h"
#include "storage/search/query/query_arguments.h"
#include "storage/search/text/values.h"

namespace skein::storage::search::aggregate {

// A method that parses something returns false after it has stored an error.
class Expression::Parser {
 public:
  Parser(std::string_view text, ExpressionScope& scope) : size_(text.size()), rest_(text), scope_(scope) {}

  absl::StatusOr<Expression> Run() {
    if (ParseAbove(0) && (rest_.empty() || SyntaxError())) return std::move(result_);
    return error_;
  }

 private:
  struct Operator {
    std::string_view token;
    int precedence;
    Op op;
  };
  static constexpr int kUnaryPrecedence = 7;
  // A token comes before those that are its prefixes.
  static constexpr Operator kOperators[] = {
      {"||", 1, Op::kOr},       {"&&", 2, Op::kAnd},         {"==", 3, Op::kEqual},
      {"!=", 3, Op::kNotEqual}, {"<=", 4, Op::kLessOrEqual}, {">=", 4, Op::kGreaterOrEqual},
      {"<", 4, Op::kLess},      {">", 4, Op::kGreater},      {"+", 5, Op::kAdd},
      {"-", 5, Op::kSubtract},  {"*", 6, Op::kMultiply},     {"/", 6, Op::kDivide},
      {"%", 6, Op::kRemainder}, {"^", 8, Op::kPower},
  };

  // Parses an operand, and the operators after it that bind more tightly than `precedence`.
  bool ParseAbove(int precedence) {
    if (++depth_ > kMaxExpressionDepth)
      return Fail(fmt::format("The expression is nested more than {} levels deep", kMaxExpressionDepth));
    if (!ParseOperand()) return false;
    while (const Operator* next = TakeOperatorAbove(precedence)) {
      if (next->op == Op::kAnd || next->op == Op::kOr) {
        const size_t jump = Emit(next->op);
        if (!ParseAbove(next->precedence)) return false;
        Emit(Op::kNot);  // Two negations turn the right operand into 0 or 1.
        Emit(Op::kNot);
        JumpHere(jump);
      } else {
        if (!ParseAbove(next->op == Op::kPower ? kUnaryPrecedence : next->precedence)) return false;
        Emit(next->op);
      }
    }
    --depth_;
    return true;
  }

  const Operator* TakeOperatorAbove(int precedence) {
    SkipSpaces();
    for (const Operator& candidate : kOperators)
      if (candidate.precedence > precedence && Take(candidate.token)) return &candidate;
    return nullptr;
  }

  bool ParseOperand() {
    if (Take("(")) return ParseAbove(0) && Expect(")");
    if (Take("!")) return ParseUnary(Op::kNot);
    if (Take("-")) return Push(Value::Number(0)) && ParseUnary(Op::kSubtract);
    if (Take("+")) return Push(Value::Number(0)) && ParseUnary(Op::kAdd);
    if (Take("@")) return ParseProperty();
    if (Take("$")) return ParseParameter();
    if (rest_.empty()) return SyntaxError();
    if (rest_[0] == '"' || rest_[0] == '\'') return ParseString();
    if (absl::ascii_isdigit(rest_[0]) || rest_[0] == '.') return ParseNumber();
    const std::string_view start = rest_;
    const std::string name = TakeName();
    if (IsQueryKeyword(name, "inf")) return Push(Value::Number(INFINITY));
    if (IsQueryKeyword(name, "null")) return Push(Value::Null());
    if (!name.empty() && Take("(")) return IsQueryKeyword(name, "case") ? ParseCase() : ParseCall(name);
    rest_ = start;
    return SyntaxError();
  }

  bool ParseUnary(Op op) {
    if (!ParseAbove(kUnaryPrecedence)) return false;
    Emit(op);
    return true;
  }

  bool ParseProperty() {
    const std::string name = TakeName();
    if (name.empty()) return SyntaxError();
    const absl::StatusOr<size_t> column = scope_.FindColumn(name);
    error_ = column.status();
    if (column.ok()) Emit(Op::kColumn, *column);
    return column.ok();
  }

  bool ParseParameter() {
    const std::string name = TakeName();
    if (name.empty()) return SyntaxError();
    const absl::StatusOr<std::string_view> value = scope_.FindParameter(name);
    error_ = value.status();
    return value.ok() && Push(Value::String(std::string(*value)));
  }

  bool ParseString() {
    std::string text;
    for (size_t at = 1; at < rest_.size(); text.push_back(rest_[at++])) {
      if (rest_[at] == rest_[0]) {
        rest_.remove_prefix(at + 1);
        return Push(Value::String(std::move(text)));
      }
      if (rest_[at] == '\\' && at + 1 < rest_.size() && !absl::ascii_isalnum(rest_[at + 1])) ++at;
    }
    return SyntaxError();
  }

  bool ParseNumber() {
    double number;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    if (error != std::errc()) return SyntaxError();
    rest_.remove_prefix(end - rest_.data());
    return Push(Value::Number(number));
  }

  // Unlike a function, `case` evaluates only the branch that it chooses.
  bool ParseCase() {
    if (!ParseAbove(0) || !Expect(",")) return false;
    const size_t to_else = Emit(Op::kJumpUnless);
    if (!ParseAbove(0) || !Expect(",")) return false;
    const size_t to_end = Emit(Op::kJump);
    JumpHere(to_else);
    if (!ParseAbove(0)) return false;
    JumpHere(to_end);
    return Expect(")");
  }

  bool ParseCall(std::string_view name) {
    if (IsQueryKeyword(name, "matched_terms")) return Fail("The function `matched_terms` is not supported");
    const Function* function = FindFunction(name);
    if (function == nullptr) return Fail(fmt::format("Unknown function name '{}'", ExcerptForError(name)));
    size_t count = 0;
    for (; !Take(")"); ++count)
      if ((count > 0 && !Expect(",")) || !ParseAbove(0)) return false;
    if (count < function->min_arguments || count > function->max_arguments)
      return Fail(fmt::format("Wrong number of arguments for function '{}'", function->name));
    result_.code_.push_back({Op::kCall, count, function});
    return true;
  }

  // A backslash makes the next character part of the name.
  std::string TakeName() {
    std::string name;
    for (; !rest_.empty(); rest_.remove_prefix(1)) {
      const uint8_t c = rest_[0];
      if (c == '\\' && rest_.size() > 1) {
        rest_.remove_prefix(1);
      } else if (!absl::ascii_isalnum(c) && c != '_' && c < 0x80) {
        break;
      }
      name.push_back(rest_[0]);
    }
    return name;
  }

  void SkipSpaces() {
    while (!rest_.empty() && absl::ascii_isspace(rest_[0])) rest_.remove_prefix(1);
  }
  bool Take(std::string_view token) {
    SkipSpaces();
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  bool Expect(std::string_view token) { return Take(token) || SyntaxError(); }

  // Returns the position of the instruction.
  size_t Emit(Op op, size_t operand = 0) {
    result_.code_.push_back({op, operand});
    return result_.code_.size() - 1;
  }
  void JumpHere(size_t jump) { result_.code_[jump].operand = result_.code_.size(); }
  bool Push(Value constant) {
    Emit(Op::kConstant, result_.constants_.size());
    result_.constants_.push_back(std::move(constant));
    return true;
  }

  bool SyntaxError() {
    return Fail(fmt::format("Syntax error at offset {} near '{}'", size_ - rest_.size(), ExcerptForError(rest_)));
  }
  bool Fail(const std::string& message) {
    error_ = absl::InvalidArgumentError(message);
    return false;
  }

  const size_t size_;
  std::string_view rest_;
  ExpressionScope& scope_;
  size_t depth_ = 0;
  Expression result_;
  absl::Status error_;
};

absl::StatusOr<Expression> Expression::Parse(std::string_view text, ExpressionScope& scope) {
  return Parser(text, scope).Run();
}

}  // namespace skein::storage::search::aggregate
