#include "storage/search/index/document.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/select.h"
#include "storage/search/index/geo.h"
#include "storage/search/index/name_table.h"
#include "storage/search/index/ordered_docs.h"
#include "storage/search/text/values.h"
#include "storage/search/text/word_splitter.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {
namespace {

std::string DocumentTooLarge() {
  return "The indexed values of a document are limited to " + std::to_string(kMaxIndexedBytes) + " bytes";
}

std::string_view SelectIndexed(const Field& field, const json::Value& root, json::MatchVisitor visit) {
  // Only the count of steps limits the work, so that a primary and its replicas index the same documents.
  json::WorkBudget budget(root.extent(), std::chrono::hours(24));
  return json::SelectEach(*field.path, root, &budget, visit);
}

// Returns nothing if the selection fails or is too large.
std::optional<std::string> SelectedText(const Field& field, const Capture& capture) {
  std::string text;
  bool fits = true;
  const std::string_view error =
      SelectIndexed(field, json::RootOf(capture.stored_json()), [&](const json::Match& match) {
        fits = text.size() + match.value.text_size() <= kMaxIndexedBytes;
        if (fits) text.append(match.value.ToText()).push_back(',');
        return fits;
      });
  return fits && error.empty() ? std::optional(std::move(text)) : std::nullopt;
}

void ReadOptionField(const Definition& definition, FieldId id, std::string_view value, PreparedDocument* document) {
  if (id == kLanguageFieldId) {
    if (value.empty()) return;
    const std::optional<Language> language = FindLanguage(value);
    if (!language)
      document->error = {std::nullopt, "Invalid language in LANGUAGE_FIELD: '" + ExcerptForError(value) + "'"};
    if (language != definition.language) document->language = language;
    return;
  }
  document->score = ParseFieldNumber(value).value_or(-1);
  if (*document->score < 0 || *document->score > 1)
    document->error = {std::nullopt,
                       "Invalid score in SCORE_FIELD, which must be from 0 to 1: '" + ExcerptForError(value) + "'"};
}

// Appends one field to a document. Each method that adds a value returns false after it has stored an error there.
class FieldPreparer {
 public:
  FieldPreparer(const Definition& definition, FieldId id, UnixMillis expire_at, PreparedDocument* document)
      : definition_(definition),
        field_(definition.fields[id]),
        document_(*document),
        prepared_(document->fields.emplace_back()) {
    prepared_.field = id;
    prepared_.expire_at = expire_at;
  }

  bool AddString(std::string_view value) {
    switch (field_.type) {
      case FieldType::kText:
        AddText(value);
        break;
      case FieldType::kTag:
        AddTags(value);
        break;
      case FieldType::kNumeric: {
        const std::optional<double> number = ParseFieldNumber(value);
        if (!number) return Fail("Invalid numeric value: '" + ExcerptForError(value) + "'");
        AddNumber(*number);
        break;
      }
      case FieldType::kGeo: {
        const std::optional<GeoPoint> point = ParseGeoPoint(value);
        if (!point) return Fail("Invalid geo value: '" + ExcerptForError(value) + "'");
        AddKey(value, GeoKey(*point));
        break;
      }
      case FieldType::kVector:
        return AddBlob(value);
    }
    return true;
  }

  // Adds what the field's path selects, and its size to `bytes`. Returns whether the path selects anything, even null.
  bool SelectFrom(const json::Value& root, size_t* bytes) {
    bool selected = false;
    const std::string_view error = SelectIndexed(field_, root, [&](const json::Match& match) {
      selected = true;
      *bytes += match.value.text_size();
      return *bytes <= kMaxIndexedBytes ? AddMatch(match.value) : Fail(DocumentTooLarge());
    });
    if (!error.empty()) Fail(std::string(error));
    std::sort(prepared_.keys.begin(), prepared_.keys.end());
    prepared_.keys.erase(std::unique(prepared_.keys.begin(), prepared_.keys.end()), prepared_.keys.end());
    return selected;
  }

 private:
  bool Fail(std::string message) {
    document_.error = DocumentError{prepared_.field, std::move(message)};
    return false;
  }

  // An array stands for its elements, unless it is a vector.
  bool AddMatch(const json::Value& value) {
    if (value.type() != json::Type::kArray) return AddJson(value);
    if (field_.type == FieldType::kVector) {
      const std::optional<json::Value> first = value.At(0);
      if (!first || first->type() != json::Type::kArray) return AddJson(value);
    }
    return value.ForEach([this](std::string_view, const json::Value& element) { return AddJson(element); });
  }

  bool AddJson(const json::Value& value) {
    const json::Type type = value.type();
    if (type == json::Type::kNull) return true;
    if (type == json::Type::kBoolean && field_.type == FieldType::kTag) {
      AddTags(value.text(), /*is_boolean=*/true);
      return true;
    }
    if (type == json::Type::kArray && field_.type == FieldType::kVector) return AddJsonVector(value);
    if (type == json::Type::kNumber && field_.type == FieldType::kNumeric) {
      AddNumber(value.number().real);
      return true;
    }
    if (type == json::Type::kString && field_.type != FieldType::kNumeric && field_.type != FieldType::kVector) {
      std::string buffer;
      return AddString(value.string(&buffer));
    }
    constexpr const char* kNames[] = {"null", "a boolean", "a number", "a string", "a nested array", "an object"};
    return Fail("Invalid JSON type: a " + std::string(FieldTypeName(field_.type)) + " field cannot index " +
                kNames[static_cast<size_t>(type)]);
  }

  bool AddBlob(std::string_view blob) {
    if (blob.size() != VectorBytes(field_.vector)) {
      return Fail(absl::StrCat("Could not add vector with blob size ", blob.size(), " (expected size ",
                               VectorBytes(field_.vector), ")"));
    }
    const absl::Status valid = ValidateVector(field_.vector, blob);
    if (!valid.ok()) return Fail(std::string(valid.message()));
    prepared_.vectors += blob;
    return true;
  }

  bool AddJsonVector(const json::Value& array) {
    std::vector<double> numbers;
    numbers.reserve(field_.vector.dimension);
    const bool all_numbers = array.ForEach([&numbers](std::string_view, const json::Value& element) {
      if (element.type() != json::Type::kNumber) return false;
      numbers.push_back(element.number().real);
      return true;
    });
    if (!all_numbers) return Fail("Invalid vector element at index " + std::to_string(numbers.size()));
    const absl::StatusOr<std::string> vector = EncodeVector(field_.vector, numbers);
    if (!vector.ok()) return Fail(std::string(vector.status().message()));
    prepared_.vectors += *vector;
    return true;
  }

  void KeepValue(std::string_view value, bool is_boolean = false) {
    const auto append = [this](std::string_view item, bool boolean) {
      prepared_.values.push_back(boolean ? 1 : 0);
      packing::AppendSized(item, &prepared_.values);
    };
    if (prepared_.form == ValueForm::kNone && !is_boolean) {
      prepared_.form = ValueForm::kSingle;
      prepared_.values = value;
      return;
    }
    if (prepared_.form == ValueForm::kSingle) append(std::exchange(prepared_.values, {}), false);
    prepared_.form = ValueForm::kList;
    append(value, is_boolean);
  }

  void AddText(std::string_view text) {
    if (field_.sortable) {
      KeepValue(text);
    } else if (prepared_.form == ValueForm::kNone) {
      prepared_.form = text.size() > kKeptTextBytes ? ValueForm::kTruncated : ValueForm::kSingle;
      prepared_.values = text.substr(0, kKeptTextBytes);
    }
    if (field_.no_index) return;
    std::vector<uint32_t>& sequence = prepared_.sequence;
    if (!sequence.empty() && sequence.back() != PreparedField::kNextValue)
      sequence.push_back(PreparedField::kNextValue);
    if (text.empty() && field_.index_empty) sequence.push_back(AddTerm(""));
    const auto add = [&](const Word& word) { sequence.push_back(AddTerm(word.accented)); };
    ForEachWord(text, definition_.spelling(), add, &definition_.stop_words);
  }

  void AddTags(std::string_view text, bool is_boolean = false) {
    KeepValue(text, is_boolean);
    if (field_.no_index) return;
    const auto add = [this](std::string_view tag) {
      if (!tag.empty() || field_.index_empty)
        AddTerm(field_.case_sensitive ? tag : NormalizeTag(tag, definition_.spelling()));
    };
    field_.separator ? ForEachTag(text, *field_.separator, add) : add(text);
  }

  // Returns the place of the term among the distinct ones.
  uint32_t AddTerm(std::string_view term) {
    const uint64_t hash = HashKey(term);
    if (const auto found = places_.Find(hash, [&](uint32_t at) { return prepared_.terms[at] == term; })) return *found;
    const auto place = static_cast<uint32_t>(prepared_.terms.size());
    prepared_.terms.emplace_back(term);
    places_.Insert(hash, place);
    return place;
  }

  void AddNumber(double number) {
    AddKey({reinterpret_cast<const char*>(&number), sizeof(number)}, KeyOfNumber(number));
  }

  void AddKey(std::string_view value, uint64_t key) {
    KeepValue(value);
    if (!field_.no_index) prepared_.keys.push_back(key);
  }

  const Definition& definition_;
  const Field& field_;
  PreparedDocument& document_;
  PreparedField& prepared_;
  NameTable places_;
};

}  // namespace

PreparedDocument PrepareDocument(const Definition& definition, const Capture& capture) {
  PreparedDocument document;
  document.key = capture.key();
  document.header = capture.header();
  document.fields.reserve(std::min<size_t>(definition.fields.size(), 16));
  if (capture.too_large()) {
    document.error = DocumentError{std::nullopt, DocumentTooLarge()};
  } else if (definition.key_type == KeyType::kHash) {
    capture.ForEachHashField([&](const Capture::HashField& field) {
      if (field.field >= kLanguageFieldId) return ReadOptionField(definition, field.field, field.value, &document);
      if (!document.error) FieldPreparer(definition, field.field, field.expire_at, &document).AddString(field.value);
    });
  } else {
    const json::Value root = json::RootOf(capture.stored_json());
    size_t bytes = 0;
    for (size_t id = 0; id < definition.fields.size() && !document.error; ++id) {
      if (!FieldPreparer(definition, static_cast<FieldId>(id), kNoExpiry, &document).SelectFrom(root, &bytes))
        document.fields.pop_back();
    }
    definition.ForEachCapturedField([&](FieldId id, const Field& field) {
      if (id < kLanguageFieldId) return true;
      SelectIndexed(field, root, [&](const json::Match& match) {
        std::string buffer;
        const json::Type type = match.value.type();
        if (type != json::Type::kNull)
          ReadOptionField(definition, id,
                          type == json::Type::kString ? std::string(match.value.string(&buffer)) : match.value.ToText(),
                          &document);
        return false;
      });
      return true;
    });
  }
  if (document.error) document.fields.clear();
  return document;
}

bool HaveSameIndexedValues(const Definition& definition, const Capture& a, const Capture& b) {
  return definition.ForEachCapturedField([&](FieldId, const Field& field) {
    const std::optional<std::string> text = SelectedText(field, a);
    return text.has_value() && text == SelectedText(field, b);
  });
}

}  // namespace skein::storage::search
