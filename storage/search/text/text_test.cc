#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <vector>

#include "storage/search/text/language.h"
#include "storage/search/text/values.h"
#include "storage/search/text/word_splitter.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {
namespace {

std::string JoinedWords(std::string_view text, Accents accents = Accents::kKept) {
  std::string joined;
  ForEachWord(text, {accents}, [&joined](const Word& word) { joined.append(word.text).append("|"); });
  return joined;
}

TEST(SearchText, SplitsAtPunctuationUnlessItIsEscaped) {
  EXPECT_EQ(JoinedWords("Hello, big_World-2\tx\r\ny"), "hello|big_world|2|x|y|");
  EXPECT_EQ(JoinedWords(R"(a\-B c\\ d\ e \É f\)"), R"(a-b|c\|d e|é|f|)");
  EXPECT_EQ(JoinedWords(" .. \\"), "");
}

TEST(SearchText, SplitsEveryScript) {
  EXPECT_EQ(JoinedWords("«L’école»\u00a0: 5€\u202f! a—b…c\u200bd Cola®"), "l|école|5|a|b|c|d|cola|");
  EXPECT_EQ(JoinedWords("Cの本。東京 x 京"), "c|の|本|、|東|京|x|京|");
  EXPECT_EQ(JoinedWords("Linux를 ภาษาไทยง่าย हिन्दी भाषा"), "linux|를|ภาษา|ไทย|ง่าย|हिन्दी|भाषा|");
  EXPECT_EQ(JoinedWords("🍕🍕pizza l\\’eau x\xffy"), "🍕|🍕|pizza|l’eau|x\xffy|");
}

TEST(SearchText, EquivalentSpellingsAreOneWord) {
  EXPECT_EQ(JoinedWords("e\u0301cole ＡＢ１ ﬁn Stra\u00adße ﾌﾞ \u1112\u1161\u11ab İ \ufeff"),
            "école|ab1|fin|strasse|ブ|、|한|i|");
  constexpr std::string_view kWords[] = {"Daß", "à"};
  EXPECT_TRUE(StopWords(kWords).Contains("dass") && StopWords(kWords).Contains("a", Accents::kFolded));
  EXPECT_FALSE(StopWords(kWords).Contains("a"));
}

TEST(SearchText, FoldsAccentsButNotTheMarksOfOtherScripts) {
  EXPECT_EQ(JoinedWords("Élève Łódź cœur ёж كَتَبَ ブ ง่าย \xff", Accents::kFolded),
            "eleve|lodz|coeur|еж|كتب|ブ|ง่าย|\xff|");
  EXPECT_EQ(NormalizeTag("Crème Brûlée", {Accents::kFolded}), "creme brulee");
}

TEST(SearchText, FoldsCaseButKeepsAccentsAndInvalidBytes) {
  EXPECT_EQ(FoldCase("ÉCOLE МОСКВА Straße"), "école москва straße");
  EXPECT_EQ(FoldCase("ΟΔΟΣ"), FoldCase("οδος"));
  EXPECT_EQ(FoldCase("X\xffY\xe2\x82"), "x\xffy\xe2\x82");
}

TEST(SearchText, TrimsTagsAndKeepsEmptyOnes) {
  std::vector<std::string_view> tags;
  ForEachTag(" New York ;;a,b;", ';', [&tags](std::string_view tag) { tags.push_back(tag); });
  EXPECT_EQ(tags, (std::vector<std::string_view>{"New York", "", "a,b", ""}));
}

TEST(SearchText, CustomStopWordsReplaceTheDefault) {
  EXPECT_TRUE(StopWords().Contains("their"));
  EXPECT_FALSE(StopWords().Contains("them"));
  constexpr std::string_view kWords[] = {"Über", "der", "DER"};
  EXPECT_EQ(StopWords(kWords).words(), (std::vector<std::string>{"der", "über"}));
  EXPECT_FALSE(StopWords(kWords).Contains("the"));
}

TEST(SearchText, StemsValidWordsOfFourCharacters) {
  EXPECT_EQ(Stem("running", Language::kEnglish), "run");
  EXPECT_EQ(Stem("runs", Language::kEnglish), "run");
  EXPECT_EQ(Stem("ads", Language::kEnglish), "ads");
  EXPECT_EQ(Stem("\xffrunning", Language::kEnglish), "\xffrunning");
  EXPECT_EQ(Stem("häuser", *FindLanguage("German")), "haus");
}

TEST(SearchText, TheLibraryHasAStemmerForEveryLanguage) {
  for (int row = 0; row <= static_cast<int>(*FindLanguage("chinese")); ++row) {
    const auto language = static_cast<Language>(row);
    EXPECT_EQ(FindLanguage(LanguageName(language)), language);
    EXPECT_EQ(Stem("12345", language), "12345");
  }
  EXPECT_FALSE(FindLanguage("klingon"));
}

TEST(SearchText, ParsesOnlyCompleteNumbers) {
  EXPECT_EQ(ParseFieldNumber("+1.5e2"), 150);
  EXPECT_EQ(ParseFieldNumber("-inf"), -INFINITY);
  for (const char* bad : {"", "+", "+-1", " 1", "1 ", "1x", "nan", "1e999"}) EXPECT_FALSE(ParseFieldNumber(bad)) << bad;
}

TEST(SearchText, AnExcerptIsOneShortLineOfUtf8) {
  EXPECT_EQ(ExcerptForError("é\r\nx\xff"), "é??x?");
  EXPECT_EQ(ExcerptForError(std::string(99, 'x') + "éé"), std::string(99, 'x') + "é...");
}

}  // namespace
}  // namespace skein::storage::search
