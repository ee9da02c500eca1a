#include "storage/base/text_file.h"

#include <sstream>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

std::string TextOrRefusal(const std::string& bytes) {
  std::istringstream in(bytes);
  const absl::StatusOr<std::string> text = ReadText(in, "f", 5000);
  return text.ok() ? *text : std::string(text.status().message());
}

TEST(TextFile, OnlyTheByteOrderMarkIsRemoved) {
  EXPECT_EQ(TextOrRefusal("\ufeff a\r\nb\r"), " a\r\nb\r");
  for (const std::string& same : std::vector<std::string>{"", "caf\xe9\xa0", "a \ufeff", std::string(5000, 'x')}) {
    EXPECT_EQ(TextOrRefusal(same), same);
  }
}

TEST(TextFile, ARefusalNamesItsCause) {
  using std::string_literals::operator""s;
  const std::string remedy = " has a zero byte. If it is in UTF-16, save it as UTF-8";
  for (const std::string& wide : {"\xff\xfep\0"s, "\xfe\xff\0p"s, "p\0o\0"s, "\xff\xfe\0\0p\0\0\0"s}) {
    EXPECT_EQ(TextOrRefusal(wide), "f is not text: line 1" + remedy);
  }
  EXPECT_EQ(TextOrRefusal("port 1\r\nhz \0"s), "f is not text: line 2" + remedy);
  EXPECT_EQ(TextOrRefusal(std::string(5001, 'x')), "f is too large: the limit is 5000 bytes");
  EXPECT_EQ(ReadTextFile("/", "ACL file", 1).status(), absl::FailedPreconditionError("ACL file '/' is a directory"));
  EXPECT_EQ(ReadTextFile("/nonexistent", "ACL file", 1).status(),
            absl::NotFoundError("can't open ACL file '/nonexistent': No such file or directory"));
}

TEST(TextFile, LinesMayHaveAnyEnding) {
  using Lines = std::vector<std::string_view>;
  EXPECT_EQ(SplitLines("a\nb\r\n\r\nc\rd\r"), (Lines{"a", "b", "", "c", "d", ""}));
  EXPECT_EQ(SplitLines("p\n\ufeffq \ufeffr"), (Lines{"p", "q \ufeffr"}));
}

TEST(TextFile, AValueLosesOnlyTheMarksOfItsFile) {
  for (const char* const text : {"sesame", "sesame\n", "sesame\r\n", "sesame\r", "\ufeffsesame\r\n"}) {
    EXPECT_EQ(ValueOfText(text), "sesame");
  }
  EXPECT_EQ(ValueOfText(" sesame \r\n\r\n"), " sesame \r\n");
}

}  // namespace
}  // namespace skein::storage
