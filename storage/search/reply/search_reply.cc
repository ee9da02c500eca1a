#include "storage/search/reply/search_reply.h"

#include <cmath>
#include <optional>
#include <utility>
#include <variant>

#include "fmt/format.h"
#include "glog/logging.h"
#include "storage/search/aggregate/clause.h"
#include "storage/search/reply/excerpt.h"
#include "storage/search/reply/results.h"

namespace skein::storage::search::reply {
namespace {

// Only text with a fraction or an exponent is rewritten, so that a long integer keeps all its digits.
aggregate::Value InNormalForm(const aggregate::Value& value) {
  const std::optional<double> number = value.ToNumber();
  if (!number || value.ToText().find_first_of(".eE") == std::string::npos) return value;
  return aggregate::Value::String(fmt::format("{}", *number));
}

}  // namespace

absl::StatusOr<SearchReply> SearchReply::For(const Definition& definition, const SearchRequest& request) {
  SearchReply reply;
  reply.with_scores_ = request.with_scores;
  reply.with_sort_keys_ = request.with_sort_keys;
  reply.with_content_ = !request.no_content;
  if (request.no_content) return reply;
  if (request.return_fields.size() > aggregate::kMaxColumns)
    return absl::InvalidArgumentError(fmt::format("RETURN may have at most {} fields", aggregate::kMaxColumns));
  reply.content_.key_type = definition.key_type;
  reply.content_.whole = request.return_fields.empty();
  absl::Status status;
  for (const auto& [source, name] : request.return_fields)
    status.Update(reply.Add(definition, request.query, source, name));
  if (reply.content_.whole) {
    for (const std::string& name : request.query.distance_names)
      status.Update(reply.Add(definition, request.query, name, name));
    if (request.sort_by && request.sort_by->field) {
      const Field& field = definition.fields[*request.sort_by->field];
      status.Update(reply.Add(definition, request.query, field.name, field.name));
      // In this case Redis takes the sort key from the loaded hash, and so marks it as a string.
      if (definition.key_type == KeyType::kHash && !field.sortable) reply.number_mark_ = '$';
    }
  }
  if (!status.ok()) return status;
  if (request.query.dialect >= 3) reply.content_.UseJsonArrays();
  if (!request.highlight && !request.summarize) return reply;
  if (definition.key_type == KeyType::kJson && (reply.content_.whole || reply.content_.whole_in_array))
    return absl::InvalidArgumentError("In a JSON index, HIGHLIGHT and SUMMARIZE need RETURN and DIALECT 2");
  for (size_t index = 0; index < definition.fields.size(); ++index) {
    const auto id = static_cast<FieldId>(index);
    if (IsExcerpted(definition, request, id)) reply.excerpted_.emplace(definition.fields[id].identifier, id);
  }
  if (const std::optional<Field>& field = definition.language_field) {
    reply.language_position_ = reply.content_.fields.size();
    reply.content_.fields.push_back({field->identifier, field->path});
  }
  return reply;
}

void SearchReply::Excerpt(const Definition& definition, const SearchRequest& request, aggregate::Content& content,
                          QueryBudget& budget, QueryMemory& memory) const {
  const Language language =
      language_position_ ? FindLanguage(content.values[*language_position_].ToText()).value_or(definition.language)
                         : definition.language;
  for (size_t i = 0; i < content.values.size(); ++i) {
    aggregate::Value& value = content.values[i];
    const auto field = excerpted_.find(content_.fields[i].identifier);
    if (field != excerpted_.end() && value.kind() == aggregate::Value::Kind::kString)
      value = aggregate::Value::String(
          ExcerptOf(value.string(), language, definition, request, field->second, budget, memory));
  }
  for (auto& [name, text] : content.whole) {
    if (const auto field = excerpted_.find(name); field != excerpted_.end())
      text = ExcerptOf(text, language, definition, request, field->second, budget, memory);
  }
}

absl::Status SearchReply::Add(const Definition& definition, const Query& query, const std::string& source,
                              const std::string& name) {
  for (const Attribute& attribute : attributes_)
    if (attribute.name == name) return absl::OkStatus();
  for (size_t i = 0; i < query.distance_names.size(); ++i) {
    if (query.distance_names[i] != source) continue;
    attributes_.push_back({name, Attribute::Kind::kDistance, i});
    return absl::OkStatus();
  }
  absl::StatusOr<aggregate::ContentField> field = aggregate::ContentField::Resolve(definition, source);
  if (!field.ok()) return field.status();
  const std::optional<FieldId> id = definition.FindField(source);
  const bool normalize =
      !content_.whole && id && definition.fields[*id].sortable && definition.fields[*id].type == FieldType::kNumeric;
  attributes_.push_back(
      {name, normalize ? Attribute::Kind::kSortableNumber : Attribute::Kind::kStored, content_.fields.size()});
  content_.fields.push_back(*std::move(field));
  return absl::OkStatus();
}

void SearchReply::WriteSortKey(const HitSortKey& key, Sink& out) const {
  Label("sortkey", out);
  if (const auto* number = std::get_if<double>(&key)) return out.Bulk(fmt::format("{}{}", number_mark_, *number));
  if (const auto* text = std::get_if<std::string>(&key)) return out.Bulk(fmt::format("${}", *text));
  out.Null();
}

void SearchReply::WriteContent(const SearchHit& hit, const aggregate::Content& content, Sink& out) const {
  std::vector<aggregate::Value> computed(attributes_.size());
  std::vector<NamedValue> values(attributes_.size());
  for (size_t i = 0; i < attributes_.size(); ++i) {
    const auto& [name, kind, position] = attributes_[i];
    if (kind == Attribute::Kind::kSortableNumber) computed[i] = InNormalForm(content.values[position]);
    if (kind == Attribute::Kind::kDistance && !std::isnan(hit.distances[position]))
      computed[i] = aggregate::Value::Number(hit.distances[position]);
    values[i] = {name, kind == Attribute::Kind::kStored ? &content.values[position] : &computed[i]};
  }
  WriteAttributes(values, content, out);
}

void SearchReply::Write(const SearchResult& result, std::span<const aggregate::Content> contents, Sink& out) const {
  CHECK_EQ(contents.size(), content_.empty() ? 0 : result.hits.size());
  const size_t elements = 1 + with_scores_ + with_sort_keys_ + with_content_;
  const aggregate::Content no_content;
  BeginResults(result.total, result.hits.size(), elements, out);
  for (size_t i = 0; i < result.hits.size(); ++i) {
    const SearchHit& hit = result.hits[i];
    BeginRow(elements, out);
    Label("id", out);
    out.Bulk(hit.key);
    if (with_scores_) {
      Label("score", out);
      out.Double(hit.score);
    }
    if (with_sort_keys_) WriteSortKey(hit.sort_key, out);
    if (with_content_) WriteContent(hit, contents.empty() ? no_content : contents[i], out);
    EndRow(out);
  }
  EndResults(result.total, out);
}

}  // namespace skein::storage::search::reply
