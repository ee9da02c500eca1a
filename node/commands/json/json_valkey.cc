#include "node/commands/json/json_valkey.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "node/commands/json/json_writer.h"

namespace skein::node {
namespace {

bool ParseValkeyText(Call& call, std::string_view* text, std::string* buffer) {
  return ParseJsonText(call, text, buffer, json::kStoredText);
}

// In valkey-json, a dot or a space between a wildcard and a filter changes their meaning. A Path does not keep those.
bool CheckValkeyPath(Call& call, std::string_view text, const json::Path& path) {
  const auto wildcard_then_filter = [](const json::Selector& a, const json::Selector& b) {
    return a.kind == json::Selector::Kind::kWildcard && b.kind == json::Selector::Kind::kFilter;
  };
  const auto steps = path.selectors();
  const bool ambiguous = std::adjacent_find(steps.begin(), steps.end(), wildcard_then_filter) != steps.end() &&
                         (text.find("].[") != std::string_view::npos || text.find(" ?") != std::string_view::npos);
  return CheckJsonPath(call, path) && (!ambiguous || FailJson(call, "ERR ", json::kUnlikeValkey));
}

// valkey-json changes a value once, however often the path matches it.
bool SelectDistinct(Call& call, JsonWriter& writer, const json::Path& path, json::Matches* matches,
                    bool root_allowed = false) {
  const std::string_view error = json::SelectAsValkey(path, writer.root(), matches);
  if (!error.empty()) return FailJson(call, "ERR ", error);
  std::ranges::sort(*matches, {}, &json::Match::location);
  matches->erase(std::ranges::unique(*matches, {}, &json::Match::location).begin(), matches->end());
  // A filter can select the root, which valkey-json then does not treat like the path $.
  const bool filtered_root = !path.is_root() && !matches->empty() && matches->front().location.empty();
  return root_allowed || !filtered_root || FailJson(call, "ERR ", json::kUnlikeValkey);
}

// `change` returns false after an error reply.
void ChangeValkeyMatches(Call& call, std::string_view path,
                         absl::FunctionRef<bool(JsonWriter&, const json::Match&)> change) {
  JsonWriter writer(call);
  if (!writer.Open()) return;
  if (!writer.exists()) return call.reply->Error(kJsonNoKey);
  json::Matches matches;
  const auto visit = [&](size_t, const json::Match& match) { return change(writer, match); };
  const json::Path parsed(path);
  if (!CheckValkeyPath(call, path, parsed) || !SelectDistinct(call, writer, parsed, &matches) ||
      !writer.ForEach(matches, visit))
    return;
  writer.Commit(call.spec->name);
  call.reply->Ok();
}

// Sets a member in each of the objects, none of which contains another.
bool SetValkeyMembers(Call& call, JsonWriter& writer, const json::Matches& objects, std::string_view name,
                      std::string_view text) {
  for (json::Match target : objects) {
    if (target.value.type() != json::Type::kObject) continue;
    uint32_t position = 0;
    if (const std::optional<json::Value> member = target.value.Find(name, &position)) {
      target.location.push_back(position);
      if (!writer.Set({*member, target.location}, text)) return false;
    } else if (name.find_first_of("/~") != std::string_view::npos) {
      // valkey-json reads the name as a JSON pointer. That is a bug, so its versions may differ.
      return FailJson(call, "ERR Valkey may have changed the name of a new member that has a slash or a tilde");
    } else if (!writer.AddMember(target, name, text)) {
      return false;
    }
  }
  return true;
}

// A path may match nothing. One that ends with a name adds that member wherever it is missing.
bool SetValkeyValue(Call& call, JsonWriter& writer, json::Path& path, std::string_view text) {
  if (path.is_root()) {
    writer.SetRoot(text);
    return true;
  }
  if (!writer.exists()) return FailJson(call, kJsonNotRoot);
  const std::optional<std::string_view> name = path.TakeLastName();
  json::Matches matches;
  if (!SelectDistinct(call, writer, path, &matches, /*root_allowed=*/name.has_value())) return false;
  return name ? SetValkeyMembers(call, writer, matches, *name, text) : writer.SetAll(&matches, text);
}

// Also JSON.MSET, whose paths see its earlier writes. NX and XX have held, or the command would not have been logged.
void RunValkeyJsonSet(Call& call) {
  const size_t end = std::string_view(call.spec->name) == "json.set" ? 4 : call.argv.size();
  std::map<std::string_view, JsonWriter> writers;
  std::deque<std::string> buffers;
  for (size_t i = 1; i + 2 < end; i += 3) {
    const auto [found, is_new] = writers.try_emplace(call.argv[i], call, i);
    JsonWriter& writer = found->second;
    json::Path path(call.argv[i + 1]);
    std::string_view text = call.argv[i + 2];
    if ((is_new && !writer.Open()) || !ParseValkeyText(call, &text, &buffers.emplace_back()) ||
        !CheckValkeyPath(call, call.argv[i + 1], path) || !SetValkeyValue(call, writer, path, text)) {
      return;
    }
  }
  for (auto& [key, writer] : writers) writer.Commit(call.spec->name);
  call.reply->Ok();
}

// The key stays when its root becomes empty.
void RunValkeyJsonDel(Call& call) {
  JsonWriter writer(call);
  const json::Path path(JsonPathArgument(call));
  json::Matches matches;
  if (!writer.Open()) return;
  if (!writer.exists()) return call.reply->Ok();
  if (!CheckValkeyPath(call, JsonPathArgument(call), path) || !SelectDistinct(call, writer, path, &matches)) return;
  if (path.is_root() && !matches.empty()) {
    writer.DeleteKey("json.del");
  } else {
    KeepOutermost(&matches);
    writer.EraseAll(matches);
    writer.Commit("json.del");
  }
  call.reply->Ok();
}

// Empty if there is nothing to clear.
std::string_view ClearedValkeyText(const json::Value& value) {
  if (value.type() == json::Type::kNull) return "";
  if (value.type() == json::Type::kBoolean) return value.boolean() ? "false" : "";
  if (value.type() == json::Type::kNumber) return value.number().real == 0 ? "" : value.is_integer() ? "0" : "0.0";
  if (value.size() == 0) return "";
  return value.type() == json::Type::kString ? "\"\"" : value.type() == json::Type::kArray ? "[]" : "{}";
}

void RunValkeyJsonClear(Call& call) {
  ChangeValkeyMatches(call, JsonPathArgument(call), [](JsonWriter& writer, const json::Match& match) {
    const std::string_view text = ClearedValkeyText(match.value);
    return text.empty() || writer.Set(match, text);
  });
}

// valkey-json prints a computed double with 17 digits, and a whole one without a fraction.
std::string ValkeyDoubleText(double value) {
  char text[32];
  return {text, std::to_chars(text, std::end(text), value, std::chars_format::general, 17).ptr};
}

std::string ValkeySum(const json::Number& a, const json::Number& b) {
  int64_t sum = 0;
  const bool exact = a.integer && b.integer && !__builtin_add_overflow(*a.integer, *b.integer, &sum);
  return exact ? std::to_string(sum) : ValkeyDoubleText(a.real + b.real);
}

std::string ValkeyProduct(const json::Number& a, const json::Number& b) {
  const double product = a.real * b.real;
  const bool integer = product >= -0x1p63 && product < 0x1p63 && product == std::trunc(product);
  return integer ? std::to_string(static_cast<int64_t>(product)) : ValkeyDoubleText(product);
}

template <std::string (*compute)(const json::Number&, const json::Number&)>
void RunValkeyJsonArithmetic(Call& call) {
  std::string_view operand = call.argv[3];
  std::string operand_buffer, buffer;
  if (!ParseValkeyText(call, &operand, &operand_buffer)) return;
  if (json::Value(operand).type() != json::Type::kNumber) return call.reply->Error("bad input number");
  ChangeValkeyMatches(call, call.argv[2], [&](JsonWriter& writer, const json::Match& match) {
    if (match.value.type() != json::Type::kNumber) return true;
    const std::string result = compute(match.value.number(), json::Number::Of(operand));
    std::string_view text = result;
    return ParseValkeyText(call, &text, &buffer) && writer.Set(match, writer.Keep(std::string(text)));
  });
}

void RunValkeyJsonToggle(Call& call) {
  ChangeValkeyMatches(call, JsonPathArgument(call), [](JsonWriter& writer, const json::Match& match) {
    return match.value.type() != json::Type::kBoolean || writer.Set(match, match.value.boolean() ? "false" : "true");
  });
}

void RunValkeyJsonStrappend(Call& call) {
  std::string_view text = call.argv.back();
  std::string buffer;
  if (!ParseValkeyText(call, &text, &buffer)) return;
  if (json::Value(text).type() != json::Type::kString) return call.reply->Error(kJsonNotString);
  ChangeValkeyMatches(call, call.argv.size() > 3 ? call.argv[2] : ".",
                      [&](JsonWriter& writer, const json::Match& match) {
                        return match.value.type() != json::Type::kString || writer.Append(match, text);
                      });
}

// Without an index, appends. Any negative index fits an empty array.
void InsertValkeyElements(Call& call, std::optional<int64_t> index, Args elements) {
  std::string items;
  if (!ParseJsonElements(call, elements, json::kStoredText, &items)) return;
  ChangeValkeyMatches(call, call.argv[2], [&](JsonWriter& writer, const json::Match& match) {
    if (match.value.type() != json::Type::kArray) return true;
    const int64_t size = match.value.size();
    const int64_t position = !index ? size : *index >= 0 ? *index : size == 0 ? 0 : *index + size;
    if (position < 0 || position > size) return FailJson(call, "ERR index out of bounds");
    return writer.Insert(match, position, items);
  });
}

void RunValkeyJsonArrappend(Call& call) { InsertValkeyElements(call, std::nullopt, call.argv.subspan(3)); }

void RunValkeyJsonArrinsert(Call& call) {
  int64_t index = 0;
  if (ParseJsonInteger(call, 3, &index)) InsertValkeyElements(call, index, call.argv.subspan(4));
}

void RunValkeyJsonArrpop(Call& call) {
  int64_t index = -1;
  if (!ParseJsonInteger(call, 3, &index)) return;
  ChangeValkeyMatches(call, JsonPathArgument(call), [index](JsonWriter& writer, const json::Match& match) {
    const int64_t size = match.value.type() == json::Type::kArray ? match.value.size() : 0;
    if (size > 0) writer.Erase(match.location, std::clamp<int64_t>(index < 0 ? index + size : index, 0, size - 1), 1);
    return true;
  });
}

// Negative indexes do not count from the end.
void RunValkeyJsonArrtrim(Call& call) {
  int64_t start = 0, stop = 0;
  if (!ParseJsonInteger(call, 3, &start) || !ParseJsonInteger(call, 4, &stop)) return;
  ChangeValkeyMatches(call, call.argv[2], [&](JsonWriter& writer, const json::Match& match) {
    if (match.value.type() != json::Type::kArray) return true;
    const int64_t size = match.value.size(), end = std::clamp<int64_t>(stop, -1, size - 1) + 1;
    writer.Erase(match.location, end, size - end);
    writer.Erase(match.location, 0, std::clamp<int64_t>(start, 0, end));
    return true;
  });
}

constexpr std::pair<std::string_view, void (*)(Call&)> kValkeyJsonHandlers[] = {
    {"json.arrappend", RunValkeyJsonArrappend},
    {"json.arrinsert", RunValkeyJsonArrinsert},
    {"json.arrpop", RunValkeyJsonArrpop},
    {"json.arrtrim", RunValkeyJsonArrtrim},
    {"json.clear", RunValkeyJsonClear},
    {"json.del", RunValkeyJsonDel},
    {"json.forget", RunValkeyJsonDel},
    {"json.mset", RunValkeyJsonSet},
    {"json.numincrby", RunValkeyJsonArithmetic<ValkeySum>},
    {"json.nummultby", RunValkeyJsonArithmetic<ValkeyProduct>},
    {"json.set", RunValkeyJsonSet},
    {"json.strappend", RunValkeyJsonStrappend},
    {"json.toggle", RunValkeyJsonToggle},
};

}  // namespace

CommandSpec AsInValkeyJson(CommandSpec spec) {
  for (const auto& [name, handler] : kValkeyJsonHandlers) {
    if (name == spec.name) spec.run = handler;
  }
  if (spec.run == RunValkeyJsonToggle) spec.arity = -2;  // the path is optional
  return spec;
}

}  // namespace skein::node
