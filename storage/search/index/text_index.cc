// The entries of a text field are varints: a word's ID plus 1, or 0 between two values of a JSON array. The
// dictionary has the stem of each word in the language of the index. If a document has another language, or a word
// has a second stem, the entries begin with an additional 0. The IDs of its two stems plus 1 then follow each word.
#include "storage/search/index/text_index.h"

#include <algorithm>
#include <cmath>
#include <iterator>

#include "storage/search/index/packing.h"
#include "storage/search/text/language.h"

namespace skein::storage::search {
namespace {

constexpr uint32_t kPositionsBetweenValues = 100;

// Visits each word and its own stems, if any. kNoTerm as the word stands between two values.
template <typename Visit>
void ForEachEntry(std::string_view entries, const Visit& visit) {
  const auto take = [&entries] { return static_cast<TermId>(packing::TakeVarint(&entries) - 1); };
  const bool has_own_stems = entries.starts_with('\0');
  if (has_own_stems) entries.remove_prefix(1);
  while (!entries.empty()) {
    const TermId word = take();
    visit(word, has_own_stems && word != kNoTerm ? std::optional(StemIds{take(), take()}) : std::nullopt);
  }
}

// Removes and returns the leading occurrences up to `last`.
std::span<const uint64_t> TakeOccurrences(uint64_t last, std::span<const uint64_t>* occurrences) {
  size_t count = 0;
  while (count < occurrences->size() && (*occurrences)[count] <= last) ++count;
  return std::exchange(*occurrences, occurrences->subspan(count)).first(count);
}

uint64_t LowestOccurrence(std::span<const uint64_t> a, std::span<const uint64_t> b) {
  return std::min(a.empty() ? UINT64_MAX : a[0], b.empty() ? UINT64_MAX : b[0]);
}

void PrefetchPostings(const Dictionary& terms, DocId doc, std::span<const uint64_t> occurrences) {
  // The cache would not hold all those of a long text. Terms with high IDs tend to be rare, and so not in the cache
  // yet.
  occurrences = occurrences.last(std::min<size_t>(occurrences.size(), 512));
  for (const uint64_t occurrence : occurrences) terms[occurrence >> 16].postings.PrefetchDirectory();
  for (const uint64_t occurrence : occurrences) terms[occurrence >> 16].postings.PrefetchBlock(doc);
}

}  // namespace

void TextIndex::ReadWords(const StoredField& stored, uint32_t* position, std::vector<WordOccurrence>* words) {
  if (!words->empty()) *position = words->back().position + kPositionsBetweenValues;
  ForEachEntry(stored.entries, [&](TermId word, std::optional<StemIds> own_stems) {
    if (word == kNoTerm) {
      *position += kPositionsBetweenValues - 1;
    } else {
      words->push_back({word, (*position)++, stored.field, own_stems});
    }
  });
}

uint64_t TextIndex::LengthOf(const Field& field, const StoredField& stored) {
  if (field.type != FieldType::kText) return 0;
  uint64_t words = 0;
  ForEachEntry(stored.entries, [&words](TermId word, std::optional<StemIds>) { words += word != kNoTerm; });
  return words * std::llround(field.weight * kLengthUnit);
}

std::string TextIndex::Encode(const Definition& definition, const PreparedField& prepared,
                              std::optional<Language> language) {
  const bool no_stem = definition.fields[prepared.field].no_stem;
  std::vector<std::string> folded;
  if (definition.accents == Accents::kFolded)
    std::ranges::transform(prepared.terms, std::back_inserter(folded), FoldAccents);
  const std::span<const std::string> texts = folded.empty() ? prepared.terms : folded;
  std::vector<TermId> ids;
  ids.reserve(texts.size());
  for (const std::string& text : texts) {
    if (ids.size() % Dictionary::kPrefetchedTerms == 0) terms_.Prefetch(texts.subspan(ids.size()));
    DictionaryTerm& word = terms_[ids.emplace_back(terms_.Intern(text))];
    if (word.stem_is_known || no_stem || language) continue;
    word.stem_is_known = true;
    if (const std::string stem = Stem(text, definition.language); stem != text) {
      word.stem = terms_.Intern(stem, /*is_stem=*/true);
      ++terms_[word.stem].stemmed_words;
    }
  }
  std::vector<StemIds> own_stems;
  if (!no_stem && (language || !folded.empty()))
    own_stems = InternOwnStems(ids, prepared.terms, language, definition.language);
  std::string entries;
  entries.reserve(prepared.sequence.size() * 3);
  if (!own_stems.empty()) entries.push_back(0);
  for (const uint32_t place : prepared.sequence) {
    packing::AppendVarint(place == PreparedField::kNextValue ? 0 : ids[place] + 1, &entries);
    if (own_stems.empty() || place == PreparedField::kNextValue) continue;
    for (const TermId stem : own_stems[place]) packing::AppendVarint(static_cast<TermId>(stem + 1), &entries);
  }
  return entries;
}

std::vector<StemIds> TextIndex::InternOwnStems(std::span<const TermId> words, std::span<const std::string> accented,
                                               std::optional<Language> own, Language usual) {
  std::vector<StemIds> ids;
  ids.reserve(words.size());
  bool needed = own.has_value();
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view text = terms_[words[i]].text();
    StemIds& both = ids.emplace_back(StemIds{terms_[words[i]].stem, kNoTerm});
    if (!own && text == accented[i]) continue;
    const auto intern = [&](const std::string& stem) {
      return stem.empty() || stem == text ? kNoTerm : terms_.Intern(stem, /*is_stem=*/true);
    };
    const Stems stems = Stems::Of(text, accented[i], own.value_or(usual));
    both = {intern(stems.plain), intern(stems.accented)};
    needed |= both[1] != kNoTerm;
  }
  if (!needed) ids.clear();
  return ids;
}

std::vector<uint64_t> TextIndex::Occurrences(const Definition& definition, std::string_view fields,
                                             uint64_t* words) const {
  std::vector<uint64_t> occurrences;
  occurrences.reserve(std::min<size_t>(fields.size(), 1024));
  while (!fields.empty()) {
    const StoredField stored = StoredField::Take(&fields);
    const Field& field = definition.fields[stored.field];
    if (field.type != FieldType::kText) continue;
    ForEachEntry(stored.entries, [&](TermId word, std::optional<StemIds> own_stems) {
      if (word == kNoTerm) return;
      ++*words;
      occurrences.push_back(uint64_t{word} << 16 | stored.field);
      if (field.no_stem) return;
      for (const TermId stem : own_stems.value_or(StemIds{terms_[word].stem, kNoTerm})) {
        if (stem != kNoTerm) occurrences.push_back(uint64_t{stem} << 16 | stored.field);
      }
    });
  }
  std::sort(occurrences.begin(), occurrences.end());
  return occurrences;
}

void TextIndex::Update(const Definition& definition, DocId doc, std::string_view before, std::string_view after) {
  uint64_t old_words = 0;
  const std::vector<uint64_t> old_occurrences = Occurrences(definition, before, &old_words);
  const std::vector<uint64_t> new_occurrences = Occurrences(definition, after, &words_);
  words_ -= old_words;
  PrefetchPostings(terms_, doc, old_occurrences);
  PrefetchPostings(terms_, doc, new_occurrences);
  std::vector<TermId> unused_words;
  for (std::span<const uint64_t> olds = old_occurrences, news = new_occurrences; !olds.empty() || !news.empty();) {
    const uint64_t last = LowestOccurrence(olds, news) | 0xffff;
    const auto id = static_cast<TermId>(last >> 16);
    UpdateTerm(id, doc, TakeOccurrences(last, &olds), TakeOccurrences(last, &news));
    if (terms_[id].is_stem) {
      EraseStemIfUnused(id);
    } else if (terms_[id].documents == 0) {
      unused_words.push_back(id);
    }
  }
  // A word may take its stem with it, so the postings of all stems must have been erased first.
  for (const TermId id : unused_words) EraseWord(id);
}

void TextIndex::UpdateTerm(TermId id, DocId doc, std::span<const uint64_t> before, std::span<const uint64_t> after) {
  DictionaryTerm& term = terms_[id];
  if (before.empty()) ++term.documents;
  if (after.empty()) --term.documents;
  while (!before.empty() || !after.empty()) {
    const uint64_t occurrence = LowestOccurrence(before, after);
    const auto field = static_cast<FieldId>(occurrence);
    const size_t old_count = TakeOccurrences(occurrence, &before).size();
    const size_t new_count = TakeOccurrences(occurrence, &after).size();
    if (old_count == new_count) continue;
    if (old_count != 0) {
      term.postings.Erase(doc, field, &posting_bytes_);
      --postings_;
    }
    if (new_count != 0) {
      term.postings.Insert({doc, field, static_cast<uint32_t>(new_count)}, &posting_bytes_);
      ++postings_;
    }
  }
}

void TextIndex::EraseWord(TermId id) {
  const TermId stem = terms_[id].stem;
  terms_.Erase(id);
  if (stem == kNoTerm) return;
  --terms_[stem].stemmed_words;
  EraseStemIfUnused(stem);
}

void TextIndex::EraseStemIfUnused(TermId id) {
  if (terms_[id].stemmed_words == 0 && terms_[id].documents == 0) terms_.Erase(id);
}

}  // namespace skein::storage::search
