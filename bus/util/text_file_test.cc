#include "bus/util/text_file.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace skein::bus {
namespace {

std::string Cleaned(std::string_view bytes) {
  std::string text(bytes);
  const absl::Status status = CleanText(&text);
  return status.ok() ? text : std::string(status.message());
}

TEST(TextFile, HarmlessFormsBecomeOne) {
  EXPECT_EQ(Cleaned(""), "");
  EXPECT_EQ(Cleaned("a\nb"), "a\nb");
  EXPECT_EQ(Cleaned("\xEF\xBB\xBF"
                    "a\r\nb\r\n"),
            "a\nb\n");
  EXPECT_EQ(Cleaned("a\rb\r"), "a\nb\n");
  EXPECT_EQ(Cleaned("a\n\xEF\xBB\xBF"
                    "b"),
            "a\nb")
      << "two files put together";
  EXPECT_EQ(Cleaned("a \xEF\xBB\xBF"
                    "b"),
            "a \xEF\xBB\xBF"
            "b")
      << "inside a line it is a character of a value";
}

TEST(TextFile, OthersAreNamed) {
  using std::string_view_literals::operator""sv;
  const std::string says = ", which is not supported: save it as UTF-8 (plain text)";
  EXPECT_EQ(Cleaned("\xFF\xFE"
                    "a\0b\0"sv),
            "the text is saved in UTF-16" + says);
  EXPECT_EQ(Cleaned("\xFE\xFF\0a\0b"sv), "the text is saved in UTF-16" + says);
  EXPECT_EQ(Cleaned("a\0b\0"sv), "the text is saved in UTF-16" + says);
  EXPECT_EQ(Cleaned("\0a\0b"sv), "the text is saved in UTF-16" + says);
  EXPECT_EQ(Cleaned("\xFF\xFE\0\0a\0\0\0"sv), "the text is saved in UTF-32" + says);
  EXPECT_EQ(Cleaned("a\0\0\0b\0\0\0"sv), "the text is saved in UTF-32" + says);
  EXPECT_EQ(Cleaned("port 1\nhz \0"sv), "line 2 holds a zero byte: this is not a text file");
}

}  // namespace
}  // namespace skein::bus
