#include "storage/search/aggregate/columns.h"

#include <memory>
#include <utility>

#include "fmt/format.h"
#include "storage/search/aggregate/clause.h"
#include "storage/search/text/values.h"

namespace skein::storage::search::aggregate {
namespace {

constexpr std::string_view kKeyProperty = "__key";

bool IndexKeepsValueOf(const Field& field) {
  return field.sortable || (field.type != FieldType::kText && field.type != FieldType::kVector);
}

}  // namespace

Columns::Property* Columns::Find(std::string_view name) {
  for (Property& property : properties_)
    if (property.name == name) return &property;
  return nullptr;
}

absl::Status Columns::Add(Property property) {
  if (properties_.size() >= kMaxColumns)
    return absl::InvalidArgumentError(fmt::format("A row may have at most {} properties", kMaxColumns));
  properties_.push_back(std::move(property));
  return absl::OkStatus();
}

void Columns::AddFromQuery(std::string_view name, ColumnSource source, bool shown) {
  if (Find(name) == nullptr) properties_.push_back({.name = std::string(name), .source = source, .shown = shown});
}

absl::Status Columns::AddFromDocument(std::string_view source, std::string_view name, bool as_stored) {
  using enum ColumnSource::Kind;
  if (source == kKeyProperty) return Add({std::string(name), ColumnSource{kKey}});
  const bool is_json = definition_.key_type == KeyType::kJson;
  const std::optional<FieldId> id = definition_.FindField(source);
  const Field* field = id ? &definition_.fields[*id] : nullptr;
  ItemRule rule = field != nullptr ? ItemRule{field->sorts_in_lower_case(), field->separator} : ItemRule();
  if (field != nullptr && field->type == FieldType::kTag) rule.tags = definition_.spelling();
  // Both sources give the same value, but LOAD need not read that of a JSON document until it is in a reply.
  if (field != nullptr && IndexKeepsValueOf(*field) && !(is_json && as_stored)) {
    const ColumnSource indexed{!as_stored && rule.lower_case ? kSortable : kIndexed, *id};
    return Add({.name = std::string(name), .source = indexed, .rule = rule});
  }
  absl::StatusOr<ContentField> content = ContentField::Resolve(definition_, source);
  if (!content.ok()) return content.status();
  if (is_json || (field != nullptr && field->type == FieldType::kNumeric)) content->form = ContentField::Form::kValues;
  if (is_json && field != nullptr && field->type != FieldType::kVector) content->form = ContentField::Form::kElements;
  return Add({.name = std::string(name), .source = ColumnSource{kLoaded}, .field = *std::move(content), .rule = rule});
}

absl::Status Columns::Load(std::string_view source, std::string_view name) {
  if (Find(name) != nullptr) return absl::OkStatus();
  using enum ColumnSource::Kind;
  if (const Property* other = Find(source);
      other != nullptr &&
      (other->source->kind == kDistance || other->source->kind == kScore || other->source->kind == kFused))
    return Add({std::string(name), other->source});
  return AddFromDocument(source, name, true);
}

size_t Columns::Place(Property& property) {
  if (property.column) return *property.column;
  ColumnSource& source = sources_.emplace_back(*property.source);
  property.column = source.column = width_++;
  if (source.kind == ColumnSource::Kind::kLoaded) {
    source.position = loaded_.size();
    loaded_.push_back(std::move(property.field));
  }
  return source.column;
}

absl::StatusOr<size_t> Columns::Read(std::string_view name) {
  if (Property* property = Find(name)) return Place(*property);
  if (grouped_ || !(load_all_ || name == kKeyProperty || definition_.FindField(name)))
    return absl::InvalidArgumentError(fmt::format("Property `{}` not loaded nor in pipeline", ExcerptForError(name)));
  if (absl::Status added = AddFromDocument(name, name, load_all_); !added.ok()) return added;
  return Place(properties_.back());
}

absl::StatusOr<size_t> Columns::Write(std::string_view name) {
  if (Find(name) == nullptr) {
    if (absl::Status added = Add({std::string(name)}); !added.ok()) return added;
  }
  Find(name)->rule = {};
  std::optional<size_t>& column = Find(name)->column;
  if (!column) column = width_++;
  return *column;
}

ItemRule Columns::RuleOf(std::string_view name) {
  const Property* const property = Find(name);
  return property != nullptr ? property->rule : ItemRule();
}

void Columns::StartGroups() {
  properties_.clear();
  width_ = 0;
  grouped_ = true;
}

Output Columns::Finish(Plan& plan, bool as_json_arrays) {
  Output output;
  output.content.key_type = plan.load.key_type = definition_.key_type;
  output.content.only_shown = true;
  output.content.whole = load_all_ && !grouped_;
  for (Property& property : properties_) {
    if (!property.shown) continue;
    const bool late = !property.column && property.source->kind == ColumnSource::Kind::kLoaded;
    output.columns.push_back({property.name, late, late ? output.content.fields.size() : Place(property)});
    if (late) output.content.fields.push_back(std::move(property.field));
  }
  if (as_json_arrays) output.content.UseJsonArrays();
  plan.sources = std::move(sources_);
  plan.load.fields = std::move(loaded_);
  return output;
}

}  // namespace skein::storage::search::aggregate
