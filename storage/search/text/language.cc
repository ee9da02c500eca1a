#include "storage/search/text/language.h"

#include <libstemmer.h>

#include <algorithm>
#include <array>
#include <memory>

#include "absl/strings/str_replace.h"
#include "glog/logging.h"
#include "storage/base/utf8.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {
namespace {

// These are the languages of Redis. Snowball's algorithms have the same names, except that Chinese needs none.
constexpr std::array kLanguageNames = {"english",   "arabic",     "armenian", "basque",  "catalan",    "danish",
                                       "dutch",     "finnish",    "french",   "german",  "greek",      "hindi",
                                       "hungarian", "indonesian", "irish",    "italian", "lithuanian", "nepali",
                                       "norwegian", "portuguese", "romanian", "russian", "serbian",    "spanish",
                                       "swedish",   "tamil",      "turkish",  "yiddish", "chinese"};

static_assert(std::string_view(kLanguageNames[static_cast<size_t>(Language::kTurkish)]) == "turkish");

constexpr size_t kShortestStemmedCharacters = 4;
// A stemmer's buffer never shrinks, and no natural word is longer than this.
constexpr size_t kLongestStemmedBytes = 256;

struct StemmerDeleter {
  void operator()(sb_stemmer* stemmer) const { sb_stemmer_delete(stemmer); }
};

sb_stemmer* StemmerOfThisThread(Language language) {
  thread_local std::array<std::unique_ptr<sb_stemmer, StemmerDeleter>, kLanguageNames.size()> stemmers;
  // The words of a Chinese text that are long enough to be stemmed are mostly English.
  const auto row = static_cast<size_t>(LanguageName(language) == "chinese" ? Language::kEnglish : language);
  if (stemmers[row] == nullptr) stemmers[row].reset(sb_stemmer_new(kLanguageNames[row], "UTF_8"));
  CHECK(stemmers[row] != nullptr) << "libstemmer cannot create a stemmer for " << kLanguageNames[row];
  return stemmers[row].get();
}

// Snowball assumes valid UTF-8.
bool CanBeStemmed(std::string_view word) {
  if (word.size() > kLongestStemmedBytes) return false;
  size_t characters = 0;
  for (; !word.empty(); ++characters) {
    const size_t length = Utf8Length(word);
    if (length == 0) return false;
    word.remove_prefix(length);
  }
  return characters >= kShortestStemmedCharacters;
}

}  // namespace

std::optional<Language> FindLanguage(std::string_view name) {
  const std::string folded = FoldCase(name);
  const auto found = std::find(kLanguageNames.begin(), kLanguageNames.end(), folded);
  if (found == kLanguageNames.end()) return std::nullopt;
  return static_cast<Language>(found - kLanguageNames.begin());
}

std::string_view LanguageName(Language language) { return kLanguageNames[static_cast<size_t>(language)]; }

std::string Stem(std::string_view word, Language language) {
  if (!CanBeStemmed(word)) return std::string(word);
  // Snowball knows these Romanian letters only with a cedilla, but the standard spelling has a comma.
  std::string respelled;
  if (LanguageName(language) == "romanian")
    word = respelled = absl::StrReplaceAll({word.data(), word.size()}, {{"ș", "ş"}, {"ț", "ţ"}});
  sb_stemmer* const stemmer = StemmerOfThisThread(language);
  const sb_symbol* const stem =
      sb_stemmer_stem(stemmer, reinterpret_cast<const sb_symbol*>(word.data()), static_cast<int>(word.size()));
  CHECK(stem != nullptr) << "out of memory";
  const auto size = static_cast<size_t>(sb_stemmer_length(stemmer));
  // Some algorithms remove a word that consists only of suffixes.
  return size == 0 ? std::string(word) : std::string(reinterpret_cast<const char*>(stem), size);
}

Stems Stems::Of(std::string_view word, std::string_view accented, Language language) {
  Stems stems{Stem(word, language), accented == word ? "" : FoldAccents(Stem(accented, language))};
  if (stems.accented == stems.plain) stems.accented.clear();
  return stems;
}

}  // namespace skein::storage::search
