#include "bus/util/secret_text.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

TEST(SecretText, OnlyTheMarksOfAFileAreRemoved) {
  for (const char* const file : {"sesame", "sesame\n", "sesame\r\n", "sesame\r", "\ufeffsesame\r\n"}) {
    EXPECT_EQ(WithoutFileMarks(file), "sesame");
  }
  EXPECT_EQ(WithoutFileMarks(" sesame \n\n"), " sesame \n");
}

TEST(SecretText, OrdinarySecretsHaveNoStrayCharacters) {
  // The second byte of U+00E0 and the third of U+4EA0 are A0, which alone is a no-break space.
  for (const char* const secret : {"", "open sesame", "s\u00e0same", "\u4ea0\U0001f511", "caf\xe9", "\xe2\x80"}) {
    EXPECT_EQ(StrayCharacterWarning("it", secret), "") << secret;
  }
}

TEST(SecretText, TheWarningNamesTheCauseButNotTheSecret) {
  const std::pair<std::string, const char*> kCases[] = {
      {"sesame\n", "ends with blank lines"},
      {"sesame\r\n \r\n", "ends with blank lines"},
      {"sesame\r", "CRLF"},
      {"\nsesame", "several lines"},
      {"sesame ", "ends with spaces"},
      {"\tsesame", "begins with spaces"},
      {"\ufeffsesame", "a byte order mark (U+FEFF)"},
      {std::string("s\0e\0", 4), "UTF-16"},
      {"sesame\u00a0", "a no-break space (U+00A0)"},
      {"sesame\u202f", "a no-break space (U+202F)"},
      {"sesame\xa0", "a no-break space (byte A0"},
      {"ses\u200bame", "a zero-width character (U+200B)"},
      {"sesame\u3000", "a typographic space (U+3000)"},
      {"sesame\x1a", "control characters"},
  };
  for (const auto& [secret, cause] : kCases) {
    const std::string warning = StrayCharacterWarning("it", secret);
    EXPECT_NE(warning.find(cause), std::string::npos) << warning;
    EXPECT_EQ(warning.find("ses"), std::string::npos) << warning;
  }
}

TEST(SecretText, AWordIsNotShownBeyondAnInvisibleCharacter) {
  EXPECT_EQ(UpToInvisibleCharacter("requirepass\u00a0sesame"), "requirepass...");
  EXPECT_EQ(UpToInvisibleCharacter("+get"), "+get");
}

}  // namespace
}  // namespace skein::bus
