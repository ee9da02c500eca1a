// The JSON commands that change values of one type, and return a result for each match.
#include <algorithm>
#include <optional>
#include <string>

#include "node/api/allocation_check.h"
#include "node/commands/json/json.h"
#include "node/commands/json/json_reply.h"
#include "node/commands/json/json_writer.h"
#include "node/commands/module_key.h"
#include "storage/modules/json/arithmetic.h"

namespace skein::node {
namespace {

struct JsonResult {
  std::optional<int64_t> integer;
  std::string text;
};

class JsonUpdate {
 public:
  // Returns false after an error reply.
  using Change = absl::FunctionRef<bool(JsonWriter&, const json::Match&, JsonResult*)>;

  JsonUpdate(Call& call, std::string_view path) : call_(call), path_(path) {}

  // Changes the matches of this type. Returns false after an error reply.
  bool Apply(json::Type type, Change change) {
    JsonWriter writer(call_);
    if (!writer.Open()) return false;
    if (!writer.exists()) return FailJson(call_, kJsonNoKey);
    const auto visit = [&](size_t index, const json::Match& match) {
      if (index >= results_.size()) results_.resize(index + 1);
      if (match.value.type() != type) return true;
      JsonResult result;
      if (!change(writer, match, &result)) return false;
      results_[index] = Pack(result);
      return true;
    };
    bool changed = false;
    if (type != json::Type::kArray && !path_.is_static() && !json::MayRepeat(path_)) {
      changed = writer.SelectEach(path_, [&](const json::Match& match) { return visit(results_.size(), match); });
    } else {
      json::Matches matches;
      changed = writer.Select(path_, &matches) && writer.ForEach(matches, visit);
    }
    if (changed) writer.Commit(call_.spec->name);
    return changed;
  }

  bool is_legacy() const { return path_.is_legacy(); }

  // A legacy path gives the last result, or else this error.
  void Reply(std::string_view no_match) const {
    if (is_legacy()) {
      const auto last =
          std::find_if(results_.rbegin(), results_.rend(), [](const Packed& result) { return result.matched; });
      return last == results_.rend() ? call_.reply->Error(no_match) : ReplyOne(*last);
    }
    call_.reply->Array(results_.size());
    for (const Packed& result : results_) ReplyOne(result);
  }

  void ReplyNumbers() const {
    ReplyWriter& reply = *call_.reply;
    if (reply.resp() == 3) {
      reply.Array(results_.size());
      for (const Packed& result : results_) result.matched ? ReplyJsonNumber(reply, TextOf(result)) : reply.Null();
      return;
    }
    if (is_legacy()) return Reply("ERR Path does not exist or does not contains a number");
    std::string list = "[";
    for (const Packed& result : results_) {
      if (list.size() > 1) list.push_back(',');
      list.append(result.matched ? TextOf(result) : "null");
    }
    list.push_back(']');
    reply.Bulk(list);
  }

 private:
  // A command can have millions of results.
  struct Packed {
    uint64_t matched : 1;  // the value has the command's type
    uint64_t is_integer : 1;
    uint64_t number : 33;  // the integer, or the offset in texts_
    uint64_t text_size : 29;
  };
  static_assert(json::kMaxDocumentBytes <= size_t{1} << 29);

  Packed Pack(const JsonResult& result) {
    if (result.integer) return {1, 1, static_cast<uint64_t>(*result.integer), 0};
    texts_.append(result.text);
    return {1, 0, texts_.size() - result.text.size(), result.text.size()};
  }
  std::string_view TextOf(const Packed& result) const {
    return std::string_view(texts_).substr(result.number, result.text_size);
  }

  void ReplyOne(const Packed& result) const {
    if (result.is_integer) return call_.reply->Integer(result.number);
    result.text_size == 0 ? call_.reply->Null() : call_.reply->Bulk(TextOf(result));
  }

  Call& call_;
  const json::Path path_;
  absl::InlinedVector<Packed, 1> results_;
  std::string texts_;
};

void RunJsonArithmetic(Call& call, json::Operation operation) {
  std::string_view operand;
  std::string buffer;
  const auto compute = [&](JsonWriter& writer, const json::Match& match, JsonResult* result) {
    if (operand.empty()) {
      operand = call.argv[3];
      if (!ParseJsonText(call, &operand, &buffer)) return false;
      if (json::Value(operand).type() != json::Type::kNumber) return FailJson(call, "bad input number");
    }
    // A long operand takes time for each match.
    if (!writer.Spend(operand.size() / 32)) return false;
    const std::string_view error =
        json::Compute(operation, match.value.text(), operand, /*may_round=*/IsImported(call), &result->text);
    return error.empty() ? writer.Set(match, writer.Keep(result->text)) : FailJson(call, "ERR ", error);
  };
  JsonUpdate update(call, call.argv[2]);
  if (update.Apply(json::Type::kNumber, compute)) update.ReplyNumbers();
}

// Without an index, appends.
void InsertJsonElements(Call& call, std::optional<int64_t> index, Args elements) {
  std::string items;
  if (!ParseJsonElements(call, elements, {}, &items)) return;
  const auto insert = [&](JsonWriter& writer, const json::Match& array, JsonResult* result) {
    const int64_t size = array.value.size();
    const int64_t position = !index ? size : *index < 0 ? *index + size : *index;
    if (position < 0 || position > size) return FailJson(call, "ERR index out of bounds");
    result->integer = size + elements.size();
    return writer.Insert(array, position, items);
  };
  JsonUpdate update(call, call.argv[2]);
  if (update.Apply(json::Type::kArray, insert)) update.Reply(kJsonNoArray);
}

// The array is not empty.
uint32_t NearestJsonElement(int64_t index, int64_t size) {
  return std::clamp<int64_t>(index < 0 ? index + size : index, 0, size - 1);
}

}  // namespace

void RunJsonNumincrby(Call& call) { RunJsonArithmetic(call, json::Operation::kAdd); }
void RunJsonNummultby(Call& call) { RunJsonArithmetic(call, json::Operation::kMultiply); }
void RunJsonNumpowby(Call& call) { RunJsonArithmetic(call, json::Operation::kPower); }

void RunJsonToggle(Call& call) {
  JsonUpdate update(call, call.argv[2]);
  const auto toggle = [&](JsonWriter& writer, const json::Match& match, JsonResult* result) {
    result->text.append(match.value.boolean() ? "false" : "true");
    if (!update.is_legacy()) result->integer = match.value.boolean() ? 0 : 1;
    return writer.Set(match, writer.Keep(result->text));
  };
  if (update.Apply(json::Type::kBoolean, toggle)) update.Reply("ERR Path does not exist or not a bool");
}

void RunJsonStrappend(Call& call) {
  const bool has_path = call.argv.size() > 3;
  std::string_view text = call.argv[has_path ? 3 : 2];
  std::string buffer;
  std::optional<int64_t> added;
  const auto append = [&](JsonWriter& writer, const json::Match& string, JsonResult* result) {
    if (!added) {
      if (!ParseJsonText(call, &text, &buffer)) return false;
      if (json::Value(text).type() != json::Type::kString) return FailJson(call, kJsonNotString);
      added = json::Value(text).size();
    }
    result->integer = string.value.size() + *added;
    return writer.Append(string, text);
  };
  JsonUpdate update(call, has_path ? call.argv[2] : ".");
  if (update.Apply(json::Type::kString, append)) update.Reply("ERR Path does not exist or not a string");
}

void RunJsonArrappend(Call& call) { InsertJsonElements(call, std::nullopt, call.argv.subspan(3)); }

void RunJsonArrinsert(Call& call) {
  int64_t index = 0;
  if (ParseJsonInteger(call, 3, &index)) InsertJsonElements(call, index, call.argv.subspan(4));
}

void RunJsonArrpop(Call& call) {
  int64_t index = -1;
  if (!CheckJsonArity(call, call.argv.size() <= 4) || !ParseJsonInteger(call, 3, &index)) return;
  const auto pop = [&call, index](JsonWriter& writer, const json::Match& array, JsonResult* result) {
    if (const uint32_t size = array.value.size(); size > 0) {
      const uint32_t position = NearestJsonElement(index, size);
      const json::Value element = *array.value.At(position);
      if (!CheckAddressSpace(call, 2 * element.text_size())) return false;
      result->text = element.ToText();
      writer.Erase(array.location, position, 1);
    }
    return true;
  };
  JsonUpdate update(call, JsonPathArgument(call));
  if (update.Apply(json::Type::kArray, pop)) update.Reply(kJsonNoArray);
}

void RunJsonArrtrim(Call& call) {
  int64_t start = 0, stop = 0;
  if (!ParseJsonInteger(call, 3, &start) || !ParseJsonInteger(call, 4, &stop)) return;
  const auto trim = [&](JsonWriter& writer, const json::Match& array, JsonResult* result) {
    const uint32_t size = array.value.size();
    const uint32_t end = size == 0 || start >= size ? 0 : NearestJsonElement(stop, size) + 1;
    const uint32_t first = end == 0 ? 0 : std::min(NearestJsonElement(start, size), end);
    writer.Erase(array.location, end, size - end);
    writer.Erase(array.location, 0, first);
    result->integer = end - first;
    return true;
  };
  JsonUpdate update(call, call.argv[2]);
  if (update.Apply(json::Type::kArray, trim)) update.Reply(kJsonNoArray);
}

}  // namespace skein::node
