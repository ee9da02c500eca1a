#include "node/commands/json/json_reply.h"

#include <string>
#include <utility>

#include "node/api/allocation_check.h"

namespace skein::node {

void ReplyJsonText(ReplyWriter& reply, const json::Value& value) {
  if (!value.is_large()) return reply.Bulk(value.text());
  reply.BulkHead(value.text_size());
  value.Write([&reply](std::string_view part) { reply.Raw(part); });
  reply.Raw("\r\n");
}

void ReplyJsonNumber(ReplyWriter& reply, std::string_view text) {
  const json::Number number = json::Number::Of(text);
  if (number.integer) return reply.Integer(*number.integer);
  const bool big = json::IsWrittenAsInteger(text);
  if (!big) {
    std::string shortest;
    json::AppendDouble(number.real, &shortest);
    if (shortest == text) return reply.Double(number.real);
  }
  // A double would lose digits.
  if (reply.resp() == 2) return reply.Bulk(text);
  reply.Raw(std::string(big ? "(" : ",").append(text).append("\r\n"));
}

void ReplyJsonName(ReplyWriter& reply, std::string_view escaped) {
  std::string name;
  json::AppendUnescaped(escaped, &name);
  reply.Bulk(name);
}

void ReplyJsonTree(ReplyWriter& reply, const json::Value& value, JsonShape shape) {
  const json::Type type = value.type();
  std::string buffer;
  if (type == json::Type::kNull) return reply.Null();
  if (type == json::Type::kBoolean)
    return shape == JsonShape::kTagged ? reply.Status(value.text()) : reply.Bool(value.boolean());
  if (type == json::Type::kNumber) return ReplyJsonNumber(reply, value.text());
  if (type == json::Type::kString) {
    const size_t bytes = 4 * value.text_size();  // the buffer grows by doubling
    return FitsAddressSpace(bytes) ? reply.Bulk(value.string(&buffer)) : reply.Error(AllocationError(bytes));
  }
  const bool object = type == json::Type::kObject;
  if (shape == JsonShape::kTagged) {
    reply.Array(1 + value.size() * (object ? 2 : 1));
    reply.Status(object ? "{" : "[");
  } else {
    object ? reply.Map(value.size()) : reply.Array(value.size());
  }
  value.ForEach([&](std::string_view name, const json::Value& item) {
    if (object) ReplyJsonName(reply, name);
    ReplyJsonTree(reply, item, shape);
    return !reply.overflowed();
  });
}

void JsonPrinter::PrintMatches(const json::Matches& matches, bool legacy) {
  if (legacy) return PrintValue(matches.front().value);
  Print("[");
  for (const json::Match& match : matches) {
    if (&match != &matches.front()) Print(",");
    PrintValue(match.value);
  }
  Print("]");
}

void JsonPrinter::PrintValue(const json::Value& value) {
  if (reply_ == nullptr && layout_.compact()) {
    size_ += value.text_size();
  } else {
    value.Write([this](std::string_view part) { Print(part); });
  }
}

void JsonPrinter::PrintSpaced(std::string_view part) {
  size_t printed = 0;
  for (size_t i = 0; i < part.size() && size_ <= kMaxJsonReplyBytes; ++i) {
    const char c = part[i];
    if (quoted_) {
      quoted_ = c != '"';
      if (c == '\\') ++i;
      continue;
    }
    quoted_ = c == '"';
    const char previous = std::exchange(previous_, c);
    const bool opened = previous == '[' || previous == '{', closes = c == ']' || c == '}';
    if (opened == closes && previous != ',' && previous != ':') continue;
    if (opened) ++depth_;
    if (closes) --depth_;
    Emit(part.substr(printed, i - printed));
    printed = i;
    previous == ':' ? Emit(layout_.space) : BreakLine();
  }
  Emit(part.substr(printed));
}

void JsonPrinter::BreakLine() {
  Emit(layout_.newline);
  if (reply_ == nullptr || layout_.indent.empty()) {
    size_ += depth_ * layout_.indent.size();
  } else {
    for (size_t level = 0; level < depth_; ++level) Emit(layout_.indent);
  }
}

}  // namespace skein::node
