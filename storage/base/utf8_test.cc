#include "storage/base/utf8.h"

#include <utility>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(Utf8, LengthIsZeroWithoutAValidCharacter) {
  EXPECT_EQ(Utf8Length(std::string_view("\0", 1)), 1u);
  EXPECT_EQ(Utf8Length("\u00e9x"), 2u);
  EXPECT_EQ(Utf8Length("\xef\xbf\xbf"), 3u);
  EXPECT_EQ(Utf8Length("\xf4\x8f\xbf\xbf"), 4u);
  for (const char* const bad : {"", "\x80", "\xc0\x80", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80"}) {
    EXPECT_EQ(Utf8Length(bad), 0u) << bad;
  }
  EXPECT_EQ(Utf8Length(std::string_view()), 0u);
  for (size_t size = 1; size < 4; ++size) EXPECT_EQ(Utf8Length({"\U0001f511", size}), 0u);
  EXPECT_EQ(Utf8Length({"\u00e9", 1}), 0u);
}

TEST(Utf8, OrdinarySecretsGetNoWarning) {
  for (const char* const secret : {"", "open sesame", "s\u00e0same", "\u4ea0\U0001f511"}) {
    EXPECT_EQ(StrayCharacterWarning("it", secret), "") << secret;
  }
}

TEST(Utf8, TheWarningNamesTheCauseButNotTheSecret) {
  const std::pair<const char*, std::string> kCases[] = {
      {"sesame\n", "a line break (U+000A)"},
      {"sesame\r", "a line break (U+000D)"},
      {"sesame ", "a leading or trailing space"},
      {" sesame", "a leading or trailing space"},
      {"\tsesame", "a tab"},
      {"\ufeffsesame", "an invisible character (U+FEFF)"},
      {"sesame\u00a0", "an invisible character (U+00A0)"},
      {"ses\u200bame", "an invisible character (U+200B)"},
      {"sesame\u2028", "an invisible character (U+2028)"},
      {"sesame\x1a", "an invisible character (U+001A)"},
      {"sesame\xa0", "a byte that is not UTF-8"},
  };
  for (const auto& [secret, cause] : kCases) {
    EXPECT_EQ(StrayCharacterWarning("it", secret), "it contains " + cause + ", which counts as part of it");
  }
}

TEST(Utf8, AWordIsNotShownBeyondAnInvisibleCharacter) {
  EXPECT_EQ(VisibleExcerpt("requirepass\u00a0sesame"), "requirepass...");
  EXPECT_EQ(VisibleExcerpt("requirepass\xa0sesame"), "requirepass...");
  EXPECT_EQ(VisibleExcerpt("~caf\u00e9"), "~caf\u00e9");
}

}  // namespace
}  // namespace skein::storage
