// The JSON commands that return facts about values.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "node/commands/help.h"
#include "node/commands/json/json.h"
#include "node/commands/json/json_lookup.h"
#include "node/commands/json/json_reply.h"

namespace skein::node {
namespace {

constexpr std::string_view kJsonNoObject = "ERR Path does not exist or not an object";

// The type that a command applies to, and its errors. An empty error stands for a null reply.
struct JsonQuestion {
  std::optional<json::Type> type = std::nullopt;
  std::string_view no_key = {};
  std::string_view legacy_no_key = {}, legacy_no_match = {}, legacy_wrong_type = {};
};

class JsonInspection {
 public:
  JsonInspection(Call& call, const JsonQuestion& question, size_t key_argument = 1)
      : call_(call),
        question_(question),
        key_argument_(key_argument),
        key_(call),
        path_(JsonPathArgument(call, key_argument + 1)) {}

  // Returns false after an error reply.
  bool Select() {
    if (!key_.OpenToRead(key_argument_) || (key_.exists() && !key_.Select(path_, &matches_))) return false;
    KeepFirstIfLegacy(path_, &matches_);
    return true;
  }
  JsonKey& key() { return key_; }
  bool is_legacy() const { return path_.is_legacy(); }
  const json::Matches& matches() const { return matches_; }

  // `answer` writes the reply for a match of the right type.
  void Reply(absl::FunctionRef<void(const json::Value&)> answer) const {
    if (!key_.exists()) return ErrorOrNull(is_legacy() ? question_.legacy_no_key : question_.no_key);
    if (is_legacy() && matches_.empty()) return ErrorOrNull(question_.legacy_no_match);
    if (!is_legacy()) call_.reply->Array(matches_.size());
    for (const json::Match& match : matches_) {
      const bool applies = !question_.type || match.value.type() == *question_.type;
      applies ? answer(match.value) : ErrorOrNull(is_legacy() ? question_.legacy_wrong_type : "");
    }
  }

 private:
  void ErrorOrNull(std::string_view error) const { error.empty() ? call_.reply->Null() : call_.reply->Error(error); }

  Call& call_;
  const JsonQuestion question_;
  const size_t key_argument_;
  JsonKey key_;
  const json::Path path_;
  json::Matches matches_;
};

void ReplyJsonSizes(Call& call, const JsonQuestion& question) {
  JsonInspection inspection(call, question);
  if (inspection.Select()) inspection.Reply([&call](const json::Value& value) { call.reply->Integer(value.size()); });
}

std::string_view JsonTypeName(const json::Value& value) {
  static constexpr std::string_view kNames[] = {"null", "boolean", "number", "string", "array", "object"};
  return value.type() == json::Type::kNumber && value.is_integer() ? "integer"
                                                                   : kNames[static_cast<size_t>(value.type())];
}

int64_t FindJsonElement(const json::Value& array, const json::Value& wanted, int64_t start, int64_t stop) {
  const int64_t size = array.size();
  const int64_t end = stop <= 0 ? stop + size : std::min(stop, size);
  int64_t position = start < 0 ? std::max<int64_t>(start + size, 0) : start;
  // Equal values differ in length only by the forms of their numbers, such as 0.1 and 0.10000000000000001.
  constexpr size_t kLongerForm = 16;
  const auto differs = [&](std::string_view, const json::Value& element) {
    return (wanted.extent() > kLongerForm * element.extent() || !element.Equals(wanted)) && ++position < end;
  };
  if (position < end) array.ForEach(differs, position);
  return position < end ? position : -1;
}

}  // namespace

void RunJsonArrlen(Call& call) {
  ReplyJsonSizes(call, {.type = json::Type::kArray,
                        .no_key = kJsonNoKey,
                        .legacy_no_match = kJsonNoPath,
                        .legacy_wrong_type = kJsonNoArray});
}

void RunJsonObjlen(Call& call) {
  ReplyJsonSizes(call, {.type = json::Type::kObject,
                        .no_key = kJsonNoObject,
                        .legacy_wrong_type = "WRONGTYPE wrong type of path value - expected object"});
}

void RunJsonStrlen(Call& call) {
  ReplyJsonSizes(call, {.type = json::Type::kString,
                        .no_key = kJsonNoKey,
                        .legacy_no_match = kJsonNoPath,
                        .legacy_wrong_type = kJsonNotString});
}

void RunJsonObjkeys(Call& call) {
  JsonInspection inspection(call,
                            {.type = json::Type::kObject, .no_key = kJsonNoKey, .legacy_wrong_type = kJsonNoObject});
  if (!inspection.Select() || !inspection.key().SpendOnContent(inspection.matches()) ||
      !CheckJsonReplySize(call, TextSizeOf(inspection.matches())))
    return;
  inspection.Reply([&call](const json::Value& object) {
    call.reply->Array(object.size());
    object.ForEach([&call](std::string_view name, const json::Value&) {
      ReplyJsonName(*call.reply, name);
      return !call.reply->overflowed();
    });
  });
}

void RunJsonType(Call& call) {
  JsonInspection inspection(call, {});
  if (!inspection.Select()) return;
  if (call.reply->resp() == 3) call.reply->Array(1);
  inspection.Reply([&call](const json::Value& value) { call.reply->Bulk(JsonTypeName(value)); });
}

void RunJsonArrindex(Call& call) {
  int64_t start = 0, stop = 0;
  std::string_view text = call.argv[3];
  std::string buffer;
  if (!ParseJsonInteger(call, 4, &start) || !ParseJsonInteger(call, 5, &stop) ||
      !CheckJsonArity(call, call.argv.size() <= 6) || !ParseJsonText(call, &text, &buffer)) {
    return;
  }
  JsonInspection inspection(call, {.type = json::Type::kArray,
                                   .no_key = kJsonNoPath,
                                   .legacy_no_key = kJsonNoPath,
                                   .legacy_no_match = kJsonNoPath,
                                   .legacy_wrong_type = "WRONGTYPE wrong type of path value - expected array"});
  if (!inspection.Select() || !inspection.key().SpendOnContent(inspection.matches())) return;
  inspection.Reply(
      [&](const json::Value& array) { call.reply->Integer(FindJsonElement(array, json::Value(text), start, stop)); });
}

void RunJsonDebugMemory(Call& call) {
  JsonInspection inspection(call, {.legacy_no_match = kJsonNoPath}, /*key_argument=*/2);
  if (!inspection.Select()) return;
  if (!inspection.key().exists()) return inspection.is_legacy() ? call.reply->Integer(0) : call.reply->Array(0);
  inspection.Reply([&call](const json::Value& value) { call.reply->Integer(value.memory()); });
}

void RunJsonDebugHelp(Call& call) {
  static constexpr std::string_view kLines[] = {"MEMORY <key> [<path>]",
                                                "    Show how many bytes the selected values occupy."};
  ReplyHelp(call, "JSON.DEBUG", kLines);
}

}  // namespace skein::node
