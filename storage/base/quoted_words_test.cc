#include "storage/base/quoted_words.h"

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(QuotedWords, AreSplitAsInRedis) {
  using Words = std::vector<std::string>;
  const struct {
    std::string line;
    std::optional<Words> words;
  } kCases[] = {
      {"", Words{}},
      {"  \t ", Words{}},
      {"port 6379", Words{"port", "6379"}},
      {"  save   900\t1\r", Words{"save", "900", "1"}},
      {R"(requirepass "a b")", Words{"requirepass", "a b"}},
      {R"(x "\x41\n\t\"\\z")", Words{"x", "A\n\t\"\\z"}},
      {R"(x 'it\'s "raw" \n')", Words{"x", R"(it's "raw" \n)"}},
      {R"(x "")", Words{"x", ""}},
      {R"(x a"b c"d)", std::nullopt},  // something behind a closing quote
      {R"(x "open)", std::nullopt},
      {R"(x 'open)", std::nullopt},
      {R"(x "open\)", std::nullopt},
      {R"(x "\xg1")", Words{"x", "xg1"}},
      {R"(x "\x4" "\x-1" "\xfF\x00")", Words{"x", "x4", "x-1", std::string("\xff\0", 2)}},
      {R"(a"b c" d\n)", Words{"ab c", "d\\n"}},
      {std::string("a b\0 c", 6), Words{"a", "b"}},
      {std::string("a \"b\0\"", 6), std::nullopt},
  };
  for (const auto& c : kCases) EXPECT_EQ(SplitQuotedWords(c.line), c.words) << c.line;
}

}  // namespace
}  // namespace skein::storage
