#include "storage/search/aggregate/content.h"

#include "fmt/format.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/module_entry.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/filter_check.h"
#include "storage/modules/json/select.h"
#include "storage/search/text/values.h"

namespace skein::storage::search::aggregate {
namespace {

constexpr size_t kContentPairBytes = 2 * sizeof(std::string);

struct PathWithText {
  explicit PathWithText(std::string_view source) : text(source), path(text) {}

  const std::string text;
  const json::Path path;
};

Value FromText(std::string_view text, bool as_number) {
  Value value = Value::String(std::string(text));
  if (!as_number) return value;
  const std::optional<double> number = value.ToNumber();
  return number ? Value::Number(*number) : value;
}

Value FromJson(const json::Value& value, bool as_number) {
  std::string buffer;
  switch (value.type()) {
    case json::Type::kNull:
      return Value::Null();
    case json::Type::kBoolean:
      return Value::Number(value.boolean());
    case json::Type::kNumber:
      return FromText(value.text(), as_number);
    case json::Type::kString:
      return Value::String(std::string(value.string(&buffer)));
    default:
      return Value::String(value.ToText());
  }
}

bool IsRoundedInteger(const json::Value& value) {
  return value.type() == json::Type::kNumber && value.text().find_first_of(".eE") == std::string_view::npos &&
         value.text() != "-0" && FromText(value.text(), /*as_number=*/true).ToText() != value.text();
}

struct ContentCopier {
  bool Charge(size_t bytes) { return memory.Add(bytes) && budget.Spend(WorkFor(bytes)); }

  void CopyHash(const Hash& hash, UnixMillis now) {
    const auto live = [&](const FieldValue& pair) { return pair.expire_at == kNoExpiry || pair.expire_at >= now; };
    for (size_t i = 0; i < request.fields.size(); ++i) {
      FoundField found;
      if (hash.Find(request.fields[i].identifier, &found) && live(found) && Charge(found.value.size()))
        content.values[i] = FromText(found.value, request.fields[i].form != ContentField::Form::kText);
    }
    if (!request.whole || !Charge(hash.size() * kContentPairBytes)) return;
    content.whole.reserve(hash.size());
    hash.ForEach([&](const FieldValue& pair) {
      if (live(pair) && Charge(pair.field.size() + pair.value.size()))
        content.whole.emplace_back(pair.field, pair.value);
    });
  }

  // Returns whether the form takes further matches.
  bool AddMatch(const json::Value& match, ContentField::Form form, Value& value) {
    using enum ContentField::Form;
    const auto add = [&](std::string_view, const json::Value& element) {
      const bool as_number = form != kText && !(request.only_shown && IsRoundedInteger(element));
      if (element.type() != json::Type::kNull) value.AddElement(FromJson(element, as_number));
      if (!value.exists() && form != kElements) value = Value::Null();
      return memory.Add(sizeof(double));
    };
    if (form == kElements && match.type() == json::Type::kArray) return match.ForEach(add);
    return add("", match) && form != kText;
  }

  void CopyJson(const json::Value& root) {
    json::WorkBudget path_budget(root.extent());
    for (size_t i = 0; i < request.fields.size() && budget.ok(); ++i) {
      const ContentField& field = request.fields[i];
      if (field.path == nullptr) continue;
      std::string array;
      const std::string_view error = json::SelectEach(*field.path, root, &path_budget, [&](const json::Match& match) {
        if (!Charge(sizeof(double) + match.value.text_size())) return false;
        if (field.form != ContentField::Form::kJsonArray) return AddMatch(match.value, field.form, content.values[i]);
        array.append(array.empty() ? "[" : ",").append(match.value.ToText());
        return true;
      });
      if (!array.empty()) content.values[i] = Value::String(std::move(array) + "]");
      if (!error.empty())
        budget.Fail(absl::ResourceExhaustedError(
            fmt::format("Could not load `{}`: {}", ExcerptForError(field.identifier), error)));
      // Any other path may have visited the whole document.
      budget.Spend(field.path->is_static() ? 1 : WorkFor(root.extent()));
    }
    if (request.whole && Charge(kContentPairBytes + root.text_size()))
      content.whole.emplace_back("$", request.whole_in_array ? "[" + root.ToText() + "]" : root.ToText());
  }

  const ContentRequest& request;
  QueryBudget& budget;
  QueryMemory& memory;
  Content& content;
};

}  // namespace

absl::StatusOr<ContentField> ContentField::Resolve(const Definition& definition, std::string_view source) {
  if (const std::optional<FieldId> id = definition.FindField(source))
    return ContentField{definition.fields[*id].identifier, definition.fields[*id].path};
  if (definition.key_type == KeyType::kHash || !source.starts_with('$'))
    return ContentField{std::string(source), nullptr};
  if (source.size() > kMaxNameBytes)
    return absl::InvalidArgumentError(fmt::format("A JSON path may have at most {} bytes", kMaxNameBytes));
  const auto parsed = std::make_shared<PathWithText>(source);
  const std::string error = parsed->path.error().empty() ? json::CheckFilters(parsed->path) : parsed->path.error();
  if (!error.empty())
    return absl::InvalidArgumentError(fmt::format("Invalid JSON path `{}`: {}", ExcerptForError(source), error));
  return ContentField{parsed->text, {parsed, &parsed->path}};
}

void ContentRequest::UseJsonArrays() {
  if (key_type != KeyType::kJson) return;
  whole_in_array = true;
  for (ContentField& field : fields) field.form = ContentField::Form::kJsonArray;
}

std::string ContentRequest::Encode() const {
  PartEncoder out;
  out.Integer(whole ? 1 + whole_in_array : 0);
  out.Integer(fields.size());
  for (const ContentField& field : fields) {
    out.String(field.identifier);
    out.Integer(static_cast<uint64_t>(field.form));
    out.Integer(field.path != nullptr);
  }
  return std::move(out).Finish();
}

absl::StatusOr<ContentRequest> ContentRequest::Decode(std::string_view bytes, KeyType key_type) {
  PartDecoder in(bytes);
  const uint64_t whole = in.Integer(2);
  ContentRequest request{key_type, {}, whole > 0, whole > 1, /*only_shown=*/true};
  request.fields.resize(in.Count(3));
  for (ContentField& field : request.fields) {
    field.identifier = in.String();
    field.form = static_cast<ContentField::Form>(in.Integer(static_cast<uint64_t>(ContentField::Form::kJsonArray)));
    if (in.Integer(1) == 0) continue;
    const auto parsed = std::make_shared<PathWithText>(field.identifier);
    if (!parsed->path.error().empty()) in.Fail();
    field.path = {parsed, &parsed->path};
  }
  if (!in.complete()) return absl::DataLossError("Another node sent a malformed list of fields");
  return request;
}

size_t Content::memory() const {
  size_t bytes = sizeof(Content);
  for (const Value& value : values) bytes += value.memory();
  for (const auto& [name, value] : whole) bytes += kContentPairBytes + name.size() + value.size();
  return bytes;
}

void Content::Encode(PartEncoder& out) const {
  for (const Value& value : values) value.Encode(out);
  out.Integer(whole.size());
  for (const auto& [name, value] : whole) {
    out.String(name);
    out.String(value);
  }
}

Content Content::Decode(PartDecoder& in, const ContentRequest& request) {
  Content content;
  content.values.resize(request.fields.size());
  for (Value& value : content.values) value = Value::Decode(in);
  for (size_t left = in.Count(2); left > 0 && in.ok(); --left) {
    const std::string_view name = in.String(), value = in.String();
    content.whole.emplace_back(name, value);
  }
  return content;
}

std::optional<Content> ReadContent(const ContentRequest& request, const Entry& entry, UnixMillis now,
                                   QueryBudget& budget, QueryMemory& memory) {
  const bool is_hash = request.key_type == KeyType::kHash;
  if (is_hash ? entry.type() != ValueType::kHash : !ModuleEntry::Holds(entry, ModuleId::kJson)) return std::nullopt;
  Content content;
  content.values.resize(request.fields.size());
  ContentCopier copier{request, budget, memory, content};
  copier.Charge(content.memory());
  if (is_hash) {
    copier.CopyHash(Hash(entry), now);
  } else {
    copier.CopyJson(json::RootOf(ModuleEntry::BytesOf(entry)));
  }
  if (!budget.ok()) return std::nullopt;
  return content;
}

Content ReadJsonContent(const ContentRequest& request, std::string_view stored, QueryBudget& budget,
                        QueryMemory& memory) {
  Content content;
  content.values.resize(request.fields.size());
  ContentCopier{request, budget, memory, content}.CopyJson(json::RootOf(stored));
  return content;
}

}  // namespace skein::storage::search::aggregate
