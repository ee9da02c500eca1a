// Writes JSON values into replies.
#ifndef SKEIN_NODE_COMMANDS_JSON_JSON_REPLY_H_
#define SKEIN_NODE_COMMANDS_JSON_JSON_REPLY_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/commands/json/json_lookup.h"
#include "node/resp/reply.h"

namespace skein::node {

// As a bulk string of JSON text.
void ReplyJsonText(ReplyWriter& reply, const json::Value& value);
// As an integer or double.
void ReplyJsonNumber(ReplyWriter& reply, std::string_view text);
void ReplyJsonName(ReplyWriter& reply, std::string_view escaped);

enum class JsonShape : uint8_t {
  kTagged,    // JSON.RESP: containers are arrays that start with their bracket
  kExpanded,  // the types of RESP3
};
void ReplyJsonTree(ReplyWriter& reply, const json::Value& value, JsonShape shape);

struct JsonLayout {
  bool compact() const { return indent.empty() && newline.empty() && space.empty(); }

  std::string_view indent, newline, space;
};

// Adds white space to canonical text, which arrives in parts.
class JsonPrinter {
 public:
  // With a null `reply`, it only measures.
  JsonPrinter(const JsonLayout& layout, ReplyWriter* reply) : layout_(layout), reply_(reply) {}

  void Print(std::string_view part) { layout_.compact() ? Emit(part) : PrintSpaced(part); }
  // The first match for a legacy path, or else an array of all.
  void PrintMatches(const json::Matches& matches, bool legacy);
  uint64_t size() const { return size_; }

 private:
  void Emit(std::string_view bytes) {
    size_ += bytes.size();
    if (reply_ != nullptr && !bytes.empty()) reply_->Raw(bytes);
  }
  void PrintValue(const json::Value& value);
  void PrintSpaced(std::string_view part);
  void BreakLine();

  const JsonLayout layout_;
  ReplyWriter* const reply_;
  uint64_t size_ = 0;
  size_t depth_ = 0;
  bool quoted_ = false;
  char previous_ = '\0';  // outside of strings
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_JSON_JSON_REPLY_H_
