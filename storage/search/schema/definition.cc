#include "storage/search/schema/definition.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>

#include "storage/search/schema/field_flags.h"

namespace skein::storage::search {
namespace {

void AppendCanonical(std::initializer_list<std::string_view> words, std::vector<std::string>* out) {
  for (const std::string_view word : words) out->emplace_back(word);
}

void AppendCanonicalList(std::string_view name, const std::vector<std::string>& list, std::vector<std::string>* out) {
  AppendCanonical({name, std::to_string(list.size())}, out);
  for (const std::string& word : list) out->push_back(word);
}

std::string CanonicalNumber(double number) {
  char text[32];
  return {text, std::to_chars(text, text + sizeof(text), number).ptr};
}

void AppendCanonicalVector(const VectorSpec& spec, std::vector<std::string>* out) {
  std::vector<std::string> list;
  AppendCanonical({"TYPE", VectorTypeName(spec.type), "DIM", std::to_string(spec.dimension)}, &list);
  AppendCanonical({"DISTANCE_METRIC", VectorMetricName(spec.metric)}, &list);
  if (spec.algorithm == VectorAlgorithm::kHnsw) {
    AppendCanonical({"M", std::to_string(spec.m), "EF_CONSTRUCTION", std::to_string(spec.ef_construction)}, &list);
    AppendCanonical({"EF_RUNTIME", std::to_string(spec.ef_runtime), "EPSILON", CanonicalNumber(spec.epsilon)}, &list);
  }
  AppendCanonicalList(VectorAlgorithmName(spec.algorithm), list, out);
}

void AppendCanonicalField(const Field& field, std::vector<std::string>* out) {
  // Without AS, an identifier such as "weight" would read as an option of the previous field.
  AppendCanonical({field.identifier, "AS", field.name, FieldTypeName(field.type)}, out);
  if (field.type == FieldType::kText) AppendCanonical({"WEIGHT", CanonicalNumber(field.weight)}, out);
  if (field.separator) AppendCanonical({"SEPARATOR", std::string(1, *field.separator)}, out);
  if (field.type == FieldType::kVector) AppendCanonicalVector(field.vector, out);
  for (const FieldFlag& flag : kFieldFlags) {
    if (field.*flag.member) out->emplace_back(flag.name);
  }
}

}  // namespace

std::string_view KeyTypeName(KeyType type) { return type == KeyType::kHash ? "HASH" : "JSON"; }

std::string_view FieldTypeName(FieldType type) {
  constexpr std::string_view kNames[] = {"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"};
  return kNames[static_cast<size_t>(type)];
}

std::optional<FieldId> Definition::FindField(std::string_view field_name) const {
  for (size_t id = 0; id < fields.size(); ++id) {
    if (fields[id].name == field_name) return static_cast<FieldId>(id);
  }
  return std::nullopt;
}

bool Definition::ForEachCapturedField(absl::FunctionRef<bool(FieldId, const Field&)> visit) const {
  for (size_t id = 0; id < fields.size(); ++id) {
    if (!visit(static_cast<FieldId>(id), fields[id])) return false;
  }
  return (!language_field || visit(kLanguageFieldId, *language_field)) &&
         (!score_field || visit(kScoreFieldId, *score_field));
}

bool Definition::Covers(std::string_view key) const {
  return std::any_of(prefixes.begin(), prefixes.end(), [key](const std::string& one) { return key.starts_with(one); });
}

std::vector<std::string> CanonicalArguments(const Definition& definition) {
  std::vector<std::string> out;
  AppendCanonical({definition.name, "ON", KeyTypeName(definition.key_type)}, &out);
  AppendCanonicalList("PREFIX", definition.prefixes, &out);
  AppendCanonical({"LANGUAGE", LanguageName(definition.language), "SCORE", CanonicalNumber(definition.score)}, &out);
  if (!definition.stop_words.is_default()) AppendCanonicalList("STOPWORDS", definition.stop_words.words(), &out);
  if (definition.accents == Accents::kFolded) out.emplace_back("FOLDACCENTS");
  if (!definition.filter.empty()) AppendCanonical({"FILTER", definition.filter}, &out);
  if (definition.language_field) AppendCanonical({"LANGUAGE_FIELD", definition.language_field->identifier}, &out);
  if (definition.score_field) AppendCanonical({"SCORE_FIELD", definition.score_field->identifier}, &out);
  for (const auto& [group, terms] : definition.synonyms) {
    out.emplace_back("SYNONYMS");
    AppendCanonicalList(group, terms, &out);
  }
  out.emplace_back("SCHEMA");
  for (const Field& field : definition.fields) AppendCanonicalField(field, &out);
  return out;
}

Definition WithFirstFields(Definition definition, size_t fields) {
  definition.fields.resize(std::min(fields, definition.fields.size()));
  return definition;
}

size_t CountCommonFields(const Definition& a, const Definition& b) {
  const auto same = [](const Field& x, const Field& y) {
    std::vector<std::string> first, second;
    AppendCanonicalField(x, &first);
    AppendCanonicalField(y, &second);
    return first == second;
  };
  return std::ranges::mismatch(a.fields, b.fields, same).in1 - a.fields.begin();
}

bool HaveSameFields(const Definition& a, const Definition& b) {
  return &a == &b || (a.fields.size() == b.fields.size() && CountCommonFields(a, b) == a.fields.size());
}

bool AreCompatible(const Definition& a, const Definition& b) {
  const size_t fields = std::min(a.fields.size(), b.fields.size());
  Definition first = WithFirstFields(a, fields), second = WithFirstFields(b, fields);
  first.synonyms = second.synonyms = {};
  return CanonicalArguments(first) == CanonicalArguments(second);
}

}  // namespace skein::storage::search
