#include "storage/values/narrow_integer.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/values/list_element.h"

namespace skein::storage {
namespace {

TEST(NarrowInteger, IsStoredFormattedAndParsedExactly) {
  std::vector<int64_t> values{INT64_MIN, INT64_MAX};
  for (int64_t four = 0; four < 10'000; ++four) values.insert(values.end(), {four, four * 10'001});
  for (const int64_t base : {2, 7, 10}) {
    for (int64_t power = 1; !__builtin_mul_overflow(power, base, &power);) {
      values.insert(values.end(), {power - 1, power, 1 - power, -power, -1 - power});
    }
  }
  for (const int64_t value : values) {
    NumberText text;
    ASSERT_EQ(text.Format(value), std::to_string(value));
    ASSERT_TRUE(text.Format(value).data() == text.bytes);
    ASSERT_TRUE(ListElement::Of(text.Format(value)) == ListElement::Of(value)) << value;
    std::string digits(21, 'x');
    const char* const first = PutDigitsBefore(digits.data() + digits.size(), value);
    ASSERT_EQ(first - 1, "x" + std::to_string(static_cast<uint64_t>(value)));
    for (size_t width = NarrowWidth(value); width <= 8; ++width) {
      std::string memory(20, 'x');
      StoreNarrow(&memory[8], width, value);
      ASSERT_EQ(LoadNarrow(&memory[8], width), value);
      ASSERT_EQ(memory.erase(8, width), std::string(20 - width, 'x'));
    }
  }
}

TEST(NarrowInteger, OtherTextsStayTexts) {
  for (const char* text : {"", "-", "-0", "00", "01", "+1", "1.0", "1:1", "1/1", "--1", "9223372036854775808",
                           "-9223372036854775809", "18446744073709551617"}) {
    EXPECT_FALSE(ListElement::Of(text).is_number()) << text;
  }
}

}  // namespace
}  // namespace skein::storage
