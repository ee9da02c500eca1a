#include "storage/rdb/redis_index_reader.h"

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "storage/rdb/module_value.h"
#include "storage/rdb/skip.h"

namespace skein::storage {
namespace {

// Reads the tagged fields of a module. After the first unexpected one, it reads nothing and returns zeros.
class ExpectedFields {
 public:
  explicit ExpectedFields(RdbReader* reader) : reader_(*reader) {}

  bool ok() const { return ok_; }
  void Expect(bool holds) { ok_ = ok_ && holds; }

  uint64_t Integer() { return Next(ModuleField::kUnsigned) ? integer_ : 0; }
  double Double() { return Next(ModuleField::kDouble) ? double_ : 0; }
  // Removes the terminating zero byte, if there is one.
  std::string Text() {
    if (!Next(ModuleField::kString)) return "";
    return std::string(text_.substr(0, text_.size() - (text_.ends_with('\0') ? 1 : 0)));
  }
  void SkipIntegers(int count) {
    for (; count > 0; --count) Integer();
  }
  void ExpectEnd() { Next(ModuleField::kEnd); }
  // Returns false if the file is damaged.
  bool SkipRest() { return reader_.status().ok() && (ended_ || SkipModuleData(&reader_)); }

 private:
  // This bounds the memory for all definitions. Each field counts as kFieldCost bytes more than its text.
  static constexpr uint64_t kMaxCost = uint64_t{256} << 20, kFieldCost = 64;
  static constexpr uint64_t kMaxText = uint64_t{1} << 20;

  bool Next(ModuleField expected) {
    uint64_t tag = 0;
    text_ = {};
    if (ok_) Expect(reader_.Length(&tag) && ReadValue(tag));
    const auto found = static_cast<ModuleField>(tag);
    cost_ += kFieldCost + text_.size();
    Expect((found == ModuleField::kSigned ? ModuleField::kUnsigned : found) == expected && cost_ <= kMaxCost);
    return ok_;
  }

  bool ReadValue(uint64_t tag) {
    if (tag > static_cast<uint64_t>(ModuleField::kString)) {
      return reader_.Damaged("unknown field type " + std::to_string(tag));
    }
    float ignored = 0;
    switch (static_cast<ModuleField>(tag)) {
      case ModuleField::kEnd:
        ended_ = true;
        return true;
      case ModuleField::kFloat:
        return reader_.Little(&ignored);
      case ModuleField::kDouble:
        return reader_.Little(&double_);
      case ModuleField::kString:
        return reader_.String(&storage_, &text_, kMaxText, [this](std::string_view) { ok_ = false; });
      default:
        return reader_.Length(&integer_);
    }
  }

  RdbReader& reader_;
  bool ok_ = true, ended_ = false;
  uint64_t cost_ = 0, integer_ = 0;
  double double_ = 0;
  std::string storage_;
  std::string_view text_;
};

class RedisIndexParser {
 public:
  RedisIndexParser(uint32_t version, ExpectedFields* in) : version_(version), in_(*in) {}

  // Only the name of the result is meaningful unless the fields are still ok().
  RedisIndex Parse() && {
    constexpr uint64_t kHasStopWords = 8, kHasSynonyms = 256;
    static constexpr NamedBit kUnlessSet[] = {{1, "NOOFFSETS"}, {2, "NOFIELDS"}, {16, "NOFREQS"}};
    static constexpr NamedBit kIfSet[] = {
        {kHasSynonyms, "synonyms"}, {512, "TEMPORARY"}, {2048, "ASYNC"}, {4096, "SKIPINITIALSCAN"}};
    index_.name = in_.Text();
    in_.Expect(version_ >= 23 && version_ <= 27);
    const uint64_t flags = in_.Integer();
    for (const auto& [bit, option] : kUnlessSet) RefuseIf((flags & bit) == 0, option);
    for (const auto& [bit, option] : kIfSet) RefuseIf((flags & bit) != 0, option);
    for (uint64_t left = in_.Integer(); left > 0 && in_.ok(); --left) ReadField(index_.fields.emplace_back());
    ReadRule();
    if ((flags & kHasStopWords) != 0) index_.stop_words = ReadTexts();
    for (uint64_t left = (flags & kHasSynonyms) != 0 ? in_.Integer() : 0; left > 0 && in_.ok(); --left) {
      in_.Text();
      ReadTexts();
    }
    in_.SkipIntegers(1);  // the timeout of TEMPORARY
    index_.aliases = ReadTexts();
    return std::move(index_);
  }

 private:
  using NamedBit = std::pair<uint64_t, std::string_view>;

  void RefuseIf(bool used, std::string_view feature) {
    if (used) index_.unsupported.emplace(feature);
  }

  std::vector<std::string> ReadTexts() {
    std::vector<std::string> texts;
    for (uint64_t left = in_.Integer(); left > 0 && in_.ok(); --left) texts.push_back(in_.Text());
    return texts;
  }

  std::string_view ReadChoice(std::string_view option, std::span<const std::string_view> names) {
    const uint64_t number = in_.Integer();
    RefuseIf(number >= names.size(), fmt::format("{} number {}", option, number));
    return number < names.size() ? names[number] : "";
  }

  void ReadField(RedisIndex::Field& field) {
    static constexpr NamedBit kTypes[] = {{1, "TEXT"}, {2, "NUMERIC"}, {4, "GEO"},
                                          {8, "TAG"},  {16, "VECTOR"}, {32, "GEOSHAPE"}};
    static constexpr NamedBit kOptions[] = {{1, "SORTABLE"},      {2, "NOSTEM"},          {4, "NOINDEX"},
                                            {32, "UNF"},          {64, "WITHSUFFIXTRIE"}, {256, "INDEXEMPTY"},
                                            {512, "INDEXMISSING"}};
    constexpr uint64_t kPhonetic = 8, kCaseSensitive = 1;
    field.name = in_.Text();
    field.identifier = in_.Integer() != 0 ? in_.Text() : field.name;
    const uint64_t type = in_.Integer();
    for (const auto& [bit, name] : kTypes) {
      if (type == bit) field.type = name;
    }
    in_.Expect(!field.type.empty());
    const uint64_t options = in_.Integer();
    for (const auto& [bit, name] : kOptions) {
      if ((options & bit) != 0) field.flags.insert(name);
    }
    RefuseIf((options & kPhonetic) != 0, "PHONETIC");
    in_.SkipIntegers(1);  // the position among the sortable fields
    if (field.type == "TEXT") {
      in_.SkipIntegers(1);  // the field's ID
      field.weight = in_.Double();
    } else if (field.type == "TAG") {
      if ((in_.Integer() & kCaseSensitive) != 0) field.flags.insert("CASESENSITIVE");
      field.separator = in_.Text();
    } else if (field.type == "VECTOR") {
      ReadVector(field.vector);
    } else if (field.type == "GEOSHAPE") {
      in_.SkipIntegers(1);  // the coordinate system
    }
  }

  std::string_view ReadAlgorithm() {
    constexpr uint64_t kFlat = 0, kHnsw = 1, kTiered = 2, kVamana = 3;
    const uint64_t outer = in_.Integer();
    if (outer == kFlat) return "FLAT";
    const uint64_t inner = in_.Integer();
    in_.Expect(outer == kTiered && (inner == kHnsw || inner == kVamana));
    in_.SkipIntegers(1);  // a threshold
    return inner == kHnsw ? "HNSW" : "SVS-VAMANA";
  }

  void ReadVector(RedisIndex::Vector& vector) {
    static constexpr std::string_view kTypes[] = {"FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"};
    static constexpr std::string_view kMetrics[] = {"L2", "IP", "COSINE"};
    const bool has_capacity = version_ <= 24;
    in_.SkipIntegers(1);  // the size of a vector
    vector.algorithm = ReadAlgorithm();
    vector.type = ReadChoice("TYPE", kTypes);
    vector.dimension = in_.Integer();
    vector.metric = ReadChoice("DISTANCE_METRIC", kMetrics);
    in_.SkipIntegers(1);  // whether the path can select several vectors
    if (vector.algorithm == "FLAT") {
      if (has_capacity) in_.SkipIntegers(2);
    } else if (vector.algorithm == "HNSW") {
      if (has_capacity) in_.SkipIntegers(1);
      vector.m = in_.Integer();
      vector.ef_construction = in_.Integer();
      vector.ef_runtime = in_.Integer();
      // Zero stands for the default.
      if (const double epsilon = version_ >= 25 ? in_.Double() : 0; epsilon != 0) vector.epsilon = epsilon;
      if (version_ >= 27) in_.SkipIntegers(1);
    } else {
      in_.SkipIntegers(5);
      in_.Double();
    }
  }

  void ReadRule() {
    static constexpr std::string_view kLanguages[] = {
        "english",    "arabic",  "basque",    "catalan",    "chinese",   "danish",  "dutch",      "finnish",
        "french",     "german",  "greek",     "hindi",      "hungarian", "italian", "indonesian", "irish",
        "lithuanian", "nepali",  "norwegian", "portuguese", "romanian",  "russian", "spanish",    "swedish",
        "tamil",      "turkish", "armenian",  "serbian",    "yiddish"};
    index_.key_type = in_.Text();
    index_.prefixes = ReadTexts();
    for (const char* const option : {"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"}) {
      if (in_.Integer() == 0) continue;
      in_.Text();
      index_.unsupported.emplace(option);
    }
    index_.score = in_.Double();
    index_.language = ReadChoice("LANGUAGE", kLanguages);
    RefuseIf(version_ >= 24 && in_.Integer() != 0, "INDEXALL");
  }

  const uint32_t version_;
  ExpectedFields& in_;
  RedisIndex index_;
};

}  // namespace

bool ReadRedisIndexes(uint32_t version, RdbReader* reader, RedisIndexes* indexes) {
  ExpectedFields in(reader);
  in.SkipIntegers(1);  // The server writes whether the data precedes the keys.
  for (uint64_t left = in.Integer(); left > 0 && in.ok(); --left) {
    RedisIndex index = RedisIndexParser(version, &in).Parse();
    if (left == 1) in.ExpectEnd();
    if (in.ok()) {
      indexes->Add(std::move(index));
    } else {
      indexes->left_out[index.name] =
          fmt::format("Skein cannot read its definition{}, in encoding {}",
                      left == 1 ? "" : fmt::format(" or the {} after it", left - 1), version);
    }
  }
  return in.SkipRest();
}

}  // namespace skein::storage
