#include "storage/modules/json/number.h"

#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "storage/modules/json/arithmetic.h"

namespace skein::storage::json {
namespace {

TEST(JsonNumber, ComparesExactValues) {
  // In ascending order. The numbers of a group are equal.
  const std::vector<std::vector<std::string_view>> groups = {
      {"-123456789012345678902"},
      {"-123456789012345678901", "-1.23456789012345678901E+20"},
      {"-9223372036854775809"},
      {"-9223372036854775808"},
      {"-1e-400"},
      {"0", "-0.0", "0.0"},
      {"1e-99999999999999999999999"},
      {"1e-401"},
      {"1e-400", "0.01E-398"},
      {"0.1", "0.10000000000000001", "0.10000000000000000555"},
      {"0.9999999999999999999999"},
      {"1", "1.0"},
      {"1.0000000000000000000001"},
      {"1.0000000000000000000002"},
      {"9007199254740992", "9007199254740992.0"},
      {"9007199254740993", "9007199254740993.0"},
      {"18446744073709551615"},
      {"18446744073709551616"},
      {"100000000000000000000000", "1e23"},
      {"100000000000000000000001"},
  };
  for (size_t i = 0; i < groups.size(); ++i) {
    for (size_t j = 0; j < groups.size(); ++j) {
      for (const std::string_view a : groups[i]) {
        for (const std::string_view b : groups[j]) EXPECT_TRUE(CompareNumbers(a, b) == (i <=> j)) << a << " " << b;
      }
    }
  }
}

std::string ResultOf(Operation operation, std::string_view value, std::string_view operand, bool may_round = false) {
  std::string result;
  const std::string_view error = Compute(operation, value, operand, may_round, &result);
  return error.empty() ? result : std::string(error.substr(0, error.find(' ')));
}

TEST(JsonNumber, IntegerArithmeticIsExactOrFails) {
  using enum Operation;
  EXPECT_EQ(ResultOf(kAdd, "123456789012345678901", "1"), "123456789012345678902");
  EXPECT_EQ(ResultOf(kAdd, "5", "-100000000000000000000"), "-99999999999999999995");
  EXPECT_EQ(ResultOf(kMultiply, "123456789012345678901", "-10"), "-1234567890123456789010");
  EXPECT_EQ(ResultOf(kAdd, "-170141183460469231731687303715884105727", "-1"),
            "-170141183460469231731687303715884105728");
  EXPECT_EQ(ResultOf(kAdd, "170141183460469231731687303715884105727", "1"), "numeric");
  EXPECT_EQ(ResultOf(kAdd, "170141183460469231731687303715884105728", "-1"), "numeric");
  EXPECT_EQ(ResultOf(kPower, "123456789012345678901", "2"), "numeric");
  EXPECT_EQ(ResultOf(kAdd, "9223372036854775807", "1"), "numeric");
  EXPECT_EQ(ResultOf(kAdd, "123456789012345678901", "1", /*may_round=*/true), "1.2345678901234568e20");
}

TEST(JsonNumber, FloatingPointArithmeticTakesOnlyDoubles) {
  using enum Operation;
  EXPECT_EQ(ResultOf(kAdd, "0.10000000000000001", "0.20000000000000001110"), "0.30000000000000004");
  EXPECT_EQ(ResultOf(kMultiply, "0.30000000000000003", "1"), "0.30000000000000004");
  EXPECT_EQ(ResultOf(kMultiply, "1000000000000000000", "0.5"), "5e17");
  EXPECT_EQ(ResultOf(kAdd, "1e20", "1"), "1e20");
  for (const std::string_view value :
       {"9007199254740993", "9007199254740993.0", "1.0000000000000000000001", "1e-400"}) {
    EXPECT_EQ(ResultOf(kMultiply, value, "1.0"), "floating-point") << value;
    EXPECT_EQ(ResultOf(kAdd, "0.5", value), "floating-point") << value;
  }
  EXPECT_EQ(ResultOf(kAdd, "1000000000000000000000", "1.0"), "floating-point");
  EXPECT_EQ(ResultOf(kAdd, "9007199254740993", "1.0", /*may_round=*/true), "9007199254740992.0");
}

}  // namespace
}  // namespace skein::storage::json
