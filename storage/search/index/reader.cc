#include "storage/search/index/reader.h"

#include <cmath>

#include "storage/search/index/content.h"
#include "storage/search/index/geo.h"
#include "storage/search/index/index.h"
#include "storage/search/index/stored_fields.h"

namespace skein::storage::search {

IndexReader::IndexReader(const Index& index, UnixMillis now) : IndexReader(index, SlotMask().set(), now) {}

IndexReader::IndexReader(const Index& index, const SlotMask& slots, UnixMillis now)
    : definition_(index.definition()),
      content_(*index.content_),
      hidden_(content_.documents.Hidden(slots, now)),
      total_length_(content_.documents.total_length()) {
  if (!hidden_.empty()) visible_.emplace(content_.documents.all()) -= hidden_;
  for (size_t field = 0; field < content_.fields.size(); ++field) {
    DocSet expired = content_.fields[field].expiry.Expired(now);
    expired -= hidden_;
    if (expired.empty()) continue;
    if (definition_.fields[field].type == FieldType::kText) with_expired_text_ |= expired;
    expired_.emplace_back(static_cast<FieldId>(field), std::move(expired));
  }
  hidden_.ForEach([this](DocId doc) {
    total_length_ -= content_.documents.LengthOf(doc);
    return true;
  });
  with_expired_text_.ForEach([this](DocId doc) {
    total_length_ -= content_.documents.LengthOf(doc) - LengthOf(doc);
    return true;
  });
}

const DocSet& IndexReader::all() const { return visible_ ? *visible_ : content_.documents.all(); }

std::optional<DocId> IndexReader::FindKey(std::string_view key) const {
  const std::optional<DocId> doc = content_.documents.Find(key);
  return doc && !hidden_.Contains(*doc) ? doc : std::nullopt;
}

std::string_view IndexReader::KeyOf(DocId doc) const { return content_.documents.KeyOf(doc); }

uint16_t IndexReader::SlotOf(DocId doc) const { return content_.documents.SlotOf(doc); }

StoredValue IndexReader::ValueOf(DocId doc, FieldId field) const {
  StoredValue first;
  ForEachValue(doc, field, [&first](const StoredValue& value) {
    first = value;
    return false;
  });
  return first;
}

void IndexReader::ForEachValue(DocId doc, FieldId field, absl::FunctionRef<bool(const StoredValue&)> visit) const {
  using enum StoredValue::Kind;
  std::string_view fields = content_.documents.FieldsOf(doc);
  const std::optional<StoredField> stored = StoredField::TakeThrough(field, &fields);
  if (!stored || stored->form == ValueForm::kNone || HasExpired(doc, field)) return;
  const auto decode = [&](std::string_view bytes, bool is_boolean) -> StoredValue {
    if (is_boolean) return {.kind = kBoolean, .number = bytes == "true" ? 1.0 : 0.0, .text = bytes};
    if (definition_.fields[field].type == FieldType::kNumeric)
      return {.kind = kNumber, .number = packing::TakeFixed<double>(&bytes)};
    return {.kind = kText, .truncated = stored->form == ValueForm::kTruncated, .text = bytes};
  };
  if (stored->form != ValueForm::kList) return static_cast<void>(visit(decode(stored->values, false)));
  for (std::string_view rest = stored->values; !rest.empty();) {
    const bool is_boolean = packing::TakeFixed<uint8_t>(&rest) != 0;
    if (!visit(decode(packing::TakeSized(&rest), is_boolean))) return;
  }
}

// Once the parsing is inlined, a field that is passed over costs only the reading of its sizes.
[[gnu::flatten]] void IndexReader::ReadEncoded(DocId doc, std::span<const FieldId> fields,
                                               std::span<EncodedValues> values) const {
  std::string_view rest = content_.documents.FieldsOf(doc);
  for (size_t i = 0; i < fields.size(); ++i) {
    const std::optional<StoredField> stored = StoredField::TakeThrough(fields[i], &rest);
    values[i] = stored && !HasExpired(doc, fields[i]) ? EncodedValues{stored->form, stored->values} : EncodedValues();
  }
}

void IndexReader::PrefetchAhead(std::span<const DocId> docs, size_t position) const {
  constexpr size_t kDistance = 8;
  if (position + 2 * kDistance < docs.size()) content_.documents.PrefetchRow(docs[position + 2 * kDistance]);
  if (position + kDistance < docs.size()) content_.documents.PrefetchRecord(docs[position + kDistance]);
}

const DocSet* IndexReader::ExpiredIn(FieldId field) const {
  for (const auto& [id, docs] : expired_) {
    if (id == field) return &docs;
  }
  return nullptr;
}

bool IndexReader::HasExpired(DocId doc, FieldId field) const {
  const DocSet* const expired = ExpiredIn(field);
  return expired != nullptr && expired->Contains(doc);
}

bool IndexReader::HidesAny(FieldId field) const { return visible_ || ExpiredIn(field) != nullptr; }

DocSet IndexReader::Visible(FieldId field, DocSet docs) const {
  docs -= hidden_;
  if (const DocSet* const expired = ExpiredIn(field)) docs -= *expired;
  return docs;
}

DocSet IndexReader::MatchMissing(FieldId field) const {
  DocSet docs = all();
  docs -= Visible(field, content_.fields[field].present);
  return docs;
}

TermId IndexReader::FindWord(std::string_view folded_word) const { return content_.text.terms().Find(folded_word); }

TermId IndexReader::FindStem(std::string_view stem) const { return content_.text.terms().Find(stem, /*is_stem=*/true); }

void IndexReader::ForEachWordFrom(std::string_view first, TermVisitor visit) const {
  content_.text.terms().ForEachFrom(first, visit);
}

uint64_t IndexReader::EstimateDocuments(TermId term) const { return content_.text.terms()[term].documents; }

DocSet IndexReader::MatchTerms(std::span<const TermId> terms, const FieldMask& fields) const {
  DocSetBuilder found;
  for (const TermId term : terms) {
    if (term == kNoTerm) continue;
    if (with_expired_text_.empty()) {
      content_.text.terms()[term].postings.AddDocuments(fields.all() ? nullptr : &fields, &found);
      continue;
    }
    for (PostingCursor posting = Postings(term); !posting.done(); posting.Next()) {
      if (fields[posting->field] && !HasExpired(posting->doc, posting->field)) found.Add(std::span(&posting->doc, 1));
    }
  }
  DocSet docs = std::move(found).Build();
  docs -= hidden_;
  return docs;
}

[[gnu::flatten]] void IndexReader::ReadWords(DocId doc, std::vector<WordOccurrence>* words) const {
  words->clear();
  uint32_t position = 0;
  for (std::string_view fields = content_.documents.FieldsOf(doc); !fields.empty();) {
    const StoredField stored = StoredField::Take(&fields);
    if (definition_.fields[stored.field].type != FieldType::kText || HasExpired(doc, stored.field)) continue;
    TextIndex::ReadWords(stored, &position, words);
  }
}

StemIds IndexReader::StemsOf(const WordOccurrence& occurrence) const {
  if (occurrence.own_stems) return *occurrence.own_stems;
  return {definition_.fields[occurrence.field].no_stem ? kNoTerm : content_.text.terms()[occurrence.word].stem,
          kNoTerm};
}

uint64_t IndexReader::LengthOf(DocId doc) const {
  uint64_t length = content_.documents.LengthOf(doc);
  if (expired_.empty() || !with_expired_text_.Contains(doc)) return length;
  for (std::string_view fields = content_.documents.FieldsOf(doc); !fields.empty();) {
    const StoredField stored = StoredField::Take(&fields);
    if (HasExpired(doc, stored.field)) length -= TextIndex::LengthOf(definition_.fields[stored.field], stored);
  }
  return length;
}

void IndexReader::PrefetchLength(DocId doc) const { content_.documents.PrefetchRow(doc); }

double IndexReader::ScoreOf(DocId doc) const {
  const auto own = content_.scores.find(doc);
  return own != content_.scores.end() ? own->second : definition_.score;
}

uint64_t IndexReader::CountDocuments(TermId term) const {
  if (term == kNoTerm) return 0;
  if (!visible_ && with_expired_text_.empty()) return content_.text.terms()[term].documents;
  return MatchTerms({&term, 1}, FieldMask().set()).size();
}

PostingCursor IndexReader::Postings(TermId term) const { return PostingCursor(content_.text.terms()[term].postings); }

TermId IndexReader::FindTag(FieldId field, std::string_view tag) const {
  return content_.fields[field].tags->tags().Find(tag);
}

void IndexReader::ForEachTagFrom(FieldId field, std::string_view first, TermVisitor visit) const {
  content_.fields[field].tags->tags().ForEachFrom(first, visit);
}

DocSet IndexReader::MatchTags(FieldId field, std::span<const TermId> tags) const {
  DocSetBuilder found;
  for (const TermId tag : tags) {
    if (tag != kNoTerm) content_.fields[field].tags->AddDocuments(tag, &found);
  }
  return Visible(field, std::move(found).Build());
}

void IndexReader::ForEachVisibleTag(FieldId field, TermVisitor visit) const {
  ForEachTagFrom(field, "", [&](std::string_view text, TermId tag) {
    return (HidesAny(field) && MatchTags(field, {&tag, 1}).empty()) || visit(text, tag);
  });
}

DocSet IndexReader::MatchRange(FieldId field, const NumberRange& range) const {
  if (std::isnan(range.min) || std::isnan(range.max)) return {};
  DocSetBuilder found;
  content_.fields[field].keys.AddRange(KeyOfNumber(range.min) + (range.exclude_min ? 1 : 0),
                                       KeyOfNumber(range.max) - (range.exclude_max ? 1 : 0), &found);
  return Visible(field, std::move(found).Build());
}

DocSet IndexReader::MatchRadius(FieldId field, GeoPoint center, double meters) const {
  return Visible(field, FindInCircle(content_.fields[field].keys, center, meters));
}

void IndexReader::ForEachNumber(FieldId field, bool descending, absl::FunctionRef<bool(double, DocId)> visit) const {
  content_.fields[field].keys.ForEach(descending, [&](uint64_t key, DocId doc) {
    return hidden_.Contains(doc) || HasExpired(doc, field) || visit(NumberOfKey(key), doc);
  });
}

const VectorIndex& IndexReader::vectors(FieldId field) const { return *content_.fields[field].vectors; }

}  // namespace skein::storage::search
