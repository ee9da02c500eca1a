// Languages and their Snowball stemmers. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_TEXT_LANGUAGE_H_
#define SKEIN_STORAGE_SEARCH_TEXT_LANGUAGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::storage::search {

// A position in the table of language.cc. Files and messages contain the name instead.
enum class Language : uint8_t { kEnglish = 0, kTurkish = 26 };

// Ignores the case of the name.
std::optional<Language> FindLanguage(std::string_view name);
std::string_view LanguageName(Language language);

// Returns the stem of a case-folded word. A word of fewer than four characters is its own stem.
std::string Stem(std::string_view word, Language language);

// With folded accents a word has two stems. The stemmer needs the accents, but users may leave them out.
struct Stems {
  static Stems Of(std::string_view word, std::string_view accented, Language language);

  std::string plain;
  std::string accented;  // It is folded too, and empty if it equals `plain`.
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_TEXT_LANGUAGE_H_
