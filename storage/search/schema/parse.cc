// Parses FT.CREATE and FT.ALTER. Where clients may depend on the text of an error, it is that of Redis.
#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "absl/strings/ascii.h"
#include "storage/modules/json/path.h"
#include "storage/search/schema/definition.h"
#include "storage/search/schema/field_flags.h"
#include "storage/search/text/values.h"

namespace skein::storage::search {
namespace {

constexpr std::string_view kRefusedIndexOptions[] = {"PAYLOAD_FIELD", "TEMPORARY",       "NOOFFSETS", "NOFIELDS",
                                                     "NOFREQS",       "SKIPINITIALSCAN", "INDEXALL",  "ASYNC"};

// Keeps the text that a parsed path points into.
struct OwnedJsonPath {
  explicit OwnedJsonPath(std::string_view source) : text(source), path(text) {}

  const std::string text;
  const json::Path path;
};

// Each parsing method returns false after it has stored an error.
class DefinitionParser {
 public:
  DefinitionParser(Definition start, std::span<const std::string_view> words)
      : definition_(std::move(start)), words_(words) {}

  absl::StatusOr<Definition> Create() && { return Finish(IndexName() && IndexOptions() && Fields()); }

  absl::StatusOr<Definition> Alter() && {
    if (Take("SKIPINITIALSCAN")) return Finish(Refuse("SKIPINITIALSCAN"));
    if (!Take("SCHEMA")) return Finish(Fail({"ALTER must be followed by SCHEMA"}));
    if (!Take("ADD")) return Finish(Fail({"Unknown action passed to ALTER SCHEMA"}));
    return Finish(Fields());
  }

  absl::StatusOr<Definition> Synonyms() && {
    std::string group;
    if (!Name("The group", &group)) return Finish(false);
    Take("SKIPINITIALSCAN");  // Queries expand synonyms, so there is never a scan.
    return Finish(AddSynonyms(group, words_));
  }

 private:
  static bool Is(std::string_view word, std::string_view keyword) {
    return std::equal(word.begin(), word.end(), keyword.begin(), keyword.end(),
                      [](char a, char b) { return absl::ascii_toupper(a) == b; });
  }

  static std::optional<FieldType> TypeNamed(std::string_view word) {
    for (const FieldType type :
         {FieldType::kText, FieldType::kTag, FieldType::kNumeric, FieldType::kGeo, FieldType::kVector}) {
      if (Is(word, FieldTypeName(type))) return type;
    }
    return std::nullopt;
  }

  // Peek and Next return an empty word after the last one.
  std::string_view Peek(size_t ahead = 0) const { return ahead < words_.size() ? words_[ahead] : ""; }
  std::string_view Next() {
    const std::string_view word = Peek();
    if (!words_.empty()) words_ = words_.subspan(1);
    return word;
  }
  bool Take(std::string_view keyword) {
    if (!Is(Peek(), keyword)) return false;
    Next();
    return true;
  }

  bool Fail(std::initializer_list<std::string_view> parts) {
    for (const std::string_view part : parts) error_ += ExcerptForError(part);
    return false;
  }
  bool Refuse(std::string_view feature) { return Fail({feature, " is not supported"}); }
  bool BadArgument(std::string_view option, std::string_view expected) {
    return Fail({"Bad arguments for ", option, ": expected ", expected});
  }
  bool WithinLimit(size_t amount, size_t limit, std::string_view what, std::string_view unit) {
    return amount <= limit || Fail({what, " is limited to ", std::to_string(limit), " ", unit});
  }

  absl::StatusOr<Definition> Finish(bool parsed) {
    if (!parsed || !FitsIntoLog()) return absl::InvalidArgumentError(error_);
    return std::move(definition_);
  }

  bool FitsIntoLog() {
    size_t bytes = 0;
    for (const std::string& word : CanonicalArguments(definition_)) {
      // Case folding can lengthen a stop word.
      if (!WithinLimit(word.size(), kMaxNameBytes, "An argument", "bytes")) return false;
      bytes += word.size();
    }
    return WithinLimit(bytes, kMaxDefinitionBytes, "An index definition", "bytes");
  }

  bool Name(std::string_view what, std::string* name) {
    if (Peek().empty()) return Fail({what, " is missing or empty"});
    if (!WithinLimit(Peek().size(), kMaxNameBytes, what, "bytes")) return false;
    *name = Next();
    return true;
  }

  bool Integer(std::string_view option, uint32_t* number) {
    const std::string_view word = Next();
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), *number);
    return (error == std::errc() && end == word.data() + word.size()) ||
           BadArgument(option, "an integer from 0 to 4294967295");
  }

  bool NumberUpTo(std::string_view option, double most, double* number) {
    *number = ParseFieldNumber(Next()).value_or(-1);
    return (*number >= 0 && *number <= most) ||
           BadArgument(option, "a number from 0 to " + std::to_string(static_cast<int>(most)));
  }

  bool List(std::string_view option, size_t limit, std::span<const std::string_view>* list) {
    uint32_t count = 0;
    if (!Integer(option, &count) || !WithinLimit(count, limit, option, "arguments")) return false;
    if (count > words_.size()) return BadArgument(option, std::to_string(count) + " arguments");
    *list = words_.first(count);
    words_ = words_.subspan(count);
    return std::all_of(list->begin(), list->end(), [this](std::string_view word) {
      return WithinLimit(word.size(), kMaxNameBytes, "An argument", "bytes");
    });
  }

  bool IndexName() { return Name("The index name", &definition_.name); }

  bool IndexOptions() {
    while (!Take("SCHEMA")) {
      if (words_.empty()) return Fail({"No schema found"});
      if (!IndexOption()) return false;
    }
    if (definition_.prefixes.empty()) definition_.prefixes.emplace_back();
    return (!definition_.language_field || JsonPath(&*definition_.language_field)) &&
           (!definition_.score_field || JsonPath(&*definition_.score_field));
  }

  bool AddSynonyms(const std::string& group, std::span<const std::string_view> terms) {
    if (terms.empty() || std::ranges::count(terms, "") != 0) return Fail({"A synonym is missing or empty"});
    definition_.synonym_lookup = std::make_shared<SynonymLookup>();
    std::vector<std::string>& all = definition_.synonyms[group];
    if (!WithinLimit(terms.size(), kMaxSynonyms, "A group of synonyms", "terms")) return false;
    for (const std::string_view term : terms) all.push_back(FoldCase(term, definition_.spelling()));
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return WithinLimit(all.size(), kMaxSynonyms, "A group of synonyms", "terms");
  }

  bool OptionField(std::string_view option, std::optional<Field>* field) {
    field->emplace().name = option;
    return Name(option, &(*field)->identifier);
  }

  bool IndexOption() {
    std::span<const std::string_view> list;
    if (Take("ON")) {
      definition_.key_type = Is(Peek(), "JSON") ? KeyType::kJson : KeyType::kHash;
      return Take("HASH") || Take("JSON") || BadArgument("ON", "HASH or JSON");
    }
    if (Take("PREFIX")) {
      if (!List("PREFIX", kMaxPrefixes, &list)) return false;
      definition_.prefixes = std::vector<std::string>(list.begin(), list.end());
      return true;
    }
    if (Take("STOPWORDS")) {
      if (!List("STOPWORDS", kMaxStopWords, &list)) return false;
      definition_.stop_words = StopWords(list);
      return true;
    }
    if (Take("LANGUAGE")) return Choice(FindLanguage(Peek()), "language", &definition_.language);
    if (Take("FILTER")) return Name("FILTER", &definition_.filter);
    if (Take("LANGUAGE_FIELD")) return OptionField("LANGUAGE_FIELD", &definition_.language_field);
    if (Take("SCORE_FIELD")) return OptionField("SCORE_FIELD", &definition_.score_field);
    if (std::string group; Take("SYNONYMS"))
      return Name("The group", &group) && List("SYNONYMS", kMaxSynonyms, &list) && AddSynonyms(group, list);
    if (Take("FOLDACCENTS")) {
      definition_.accents = Accents::kFolded;
      return true;
    }
    if (Take("SCORE")) return NumberUpTo("SCORE", 1, &definition_.score);
    // Every index already behaves as these two options ask.
    if (Take("MAXTEXTFIELDS") || Take("NOHL")) return true;
    for (const std::string_view option : kRefusedIndexOptions) {
      if (Take(option)) return Refuse(option);
    }
    return Fail({"Unknown argument `", Peek(), "`"});
  }

  // Consumes the word from which `found` was parsed.
  template <typename Enum>
  bool Choice(std::optional<Enum> found, std::string_view what, Enum* chosen) {
    const std::string_view word = Next();
    if (!found) return Fail({"Invalid ", what, " `", word, "`"});
    *chosen = *found;
    return true;
  }

  bool Fields() {
    if (words_.empty()) return Fail({"Fields arguments are missing"});
    while (!words_.empty()) {
      if (!WithinLimit(definition_.fields.size() + 1, kMaxFields, "Schema", "fields")) return false;
      Field field;
      if (!FieldNames(&field) || !TypeOfField(&field) || !FieldOptions(&field) || !JsonPath(&field)) return false;
      if (field.no_index && field.index_missing) {
        return Fail({"Field `", field.name, "` cannot be defined with both `NOINDEX` and `INDEXMISSING`"});
      }
      definition_.fields.push_back(std::move(field));
    }
    return true;
  }

  bool FieldNames(Field* field) {
    if (!Name("A field identifier", &field->identifier)) return false;
    field->name = field->identifier;
    if (Take("AS") && !Name("A field name", &field->name)) return false;
    // StartsField could not recognize such a field in the canonical form.
    if (Is(field->name, "AS") && !Is(field->identifier, "AS")) return BadArgument("AS", "a name other than AS");
    return !definition_.FindField(field->name) || Fail({"Duplicate field in schema - ", field->name});
  }

  bool JsonPath(Field* field) {
    if (definition_.key_type != KeyType::kJson) return true;
    const auto owner = std::make_shared<OwnedJsonPath>(field->identifier);
    field->path = {owner, &owner->path};
    return owner->path.error().empty() ||
           Fail({"Invalid JSONPath '", field->identifier, "' in attribute '", field->name, "': ", owner->path.error()});
  }

  bool TypeOfField(Field* field) {
    if (words_.empty()) return Fail({"Field `", field->name, "` does not have a type"});
    if (Take("GEOSHAPE")) return Refuse("GEOSHAPE");
    const std::optional<FieldType> type = TypeNamed(Next());
    if (!type) return Fail({"Invalid field type for field `", field->name, "`"});
    field->type = *type;
    if (type == FieldType::kTag && definition_.key_type == KeyType::kHash) field->separator = ',';
    return type != FieldType::kVector || Vector(&field->vector);
  }

  // Whether the next words are "identifier AS name type", even if the identifier is also the name of an option.
  bool StartsField() const { return Is(Peek(1), "AS") && !Is(Peek(2), "AS") && TypeNamed(Peek(3)); }

  bool FieldOptions(Field* field) {
    while (!StartsField()) {
      if (field->type == FieldType::kText && Take("PHONETIC")) return Refuse("PHONETIC");
      if (field->type == FieldType::kText && Take("WEIGHT")) {
        if (!NumberUpTo("WEIGHT", kMaxFieldWeight, &field->weight)) return false;
      } else if (field->type == FieldType::kTag && Take("SEPARATOR")) {
        if (Peek().size() != 1) return Fail({"Tag separator must be a single character. Got `", Peek(), "`"});
        field->separator = Next()[0];
      } else if (!TakeFlag(field)) {
        break;
      }
    }
    return true;
  }

  bool TakeFlag(Field* field) {
    for (const FieldFlag& flag : kFieldFlags) {
      if ((flag.types & FieldTypeBit(field->type)) == 0 || !Take(flag.name)) continue;
      field->*flag.member = true;
      return true;
    }
    return false;
  }

  bool Vector(VectorSpec* spec) {
    if (Take("SVS-VAMANA")) return Refuse("SVS-VAMANA");
    if (!Choice(ParseVectorAlgorithm(Peek()), "vector algorithm", &spec->algorithm)) return false;
    const std::string_view algorithm = VectorAlgorithmName(spec->algorithm);
    uint32_t count = 0;
    if (!Integer(algorithm, &count)) return false;
    if (count % 2 != 0) return BadArgument(algorithm, "an even number of arguments");
    if (count > words_.size()) return BadArgument(algorithm, std::to_string(count) + " arguments");
    const std::span<const std::string_view> given = words_.first(count);
    for (; count > 0; count -= 2) {
      if (!VectorParameter(spec)) return false;
    }
    for (const std::string_view needed : {"TYPE", "DIM", "DISTANCE_METRIC"}) {
      if (std::any_of(given.begin(), given.end(), [needed](std::string_view word) { return Is(word, needed); }))
        continue;
      return Fail({"Missing mandatory parameter: cannot create ", algorithm, " index without specifying ", needed,
                   " argument"});
    }
    const absl::Status valid = ValidateVectorSpec(*spec);
    error_ = std::string(valid.message());
    return valid.ok();
  }

  bool VectorParameter(VectorSpec* spec) {
    constexpr double kMaxEpsilon = 1'000'000;
    if (Take("TYPE")) return Choice(ParseVectorType(Peek()), "vector TYPE", &spec->type);
    if (Take("DIM")) return Integer("DIM", &spec->dimension);
    if (Take("DISTANCE_METRIC")) return Choice(ParseVectorMetric(Peek()), "DISTANCE_METRIC", &spec->metric);
    // These two only tune the allocations of Redis.
    uint32_t ignored = 0;
    if (Take("INITIAL_CAP")) return Integer("INITIAL_CAP", &ignored);
    if (Take("BLOCK_SIZE")) return Integer("BLOCK_SIZE", &ignored);
    if (spec->algorithm == VectorAlgorithm::kHnsw) {
      if (Take("M")) return Integer("M", &spec->m);
      if (Take("EF_CONSTRUCTION")) return Integer("EF_CONSTRUCTION", &spec->ef_construction);
      if (Take("EF_RUNTIME")) return Integer("EF_RUNTIME", &spec->ef_runtime);
      if (Take("EPSILON")) return NumberUpTo("EPSILON", kMaxEpsilon, &spec->epsilon);
    }
    return Fail({"Bad arguments for algorithm ", VectorAlgorithmName(spec->algorithm), ": ", Peek()});
  }

  Definition definition_;
  std::span<const std::string_view> words_;
  std::string error_;
};

}  // namespace

absl::StatusOr<Definition> ParseCreate(std::span<const std::string_view> arguments) {
  return DefinitionParser(Definition(), arguments).Create();
}

absl::StatusOr<Definition> ParseAlter(const Definition& definition, std::span<const std::string_view> arguments) {
  return DefinitionParser(definition, arguments).Alter();
}

absl::StatusOr<Definition> ParseSynonyms(const Definition& definition, std::span<const std::string_view> arguments) {
  return DefinitionParser(definition, arguments).Synonyms();
}

}  // namespace skein::storage::search
