// The JSON commands that return values.
#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/commands/json/json.h"
#include "node/commands/json/json_lookup.h"
#include "node/commands/json/json_reply.h"
#include "node/commands/module_key.h"
#include "node/commands/parse.h"
#include "storage/modules/json/document.h"

namespace skein::node {
namespace {

struct JsonGetOptions {
  enum class Format : uint8_t { kText, kExpandScalars, kExpand };

  bool copies_text() const { return format == Format::kText && layout.compact(); }

  Format format = Format::kText;
  JsonLayout layout;
  absl::InlinedVector<std::string_view, 2> paths;
};

bool ParseJsonFormat(Call& call, std::string_view word, JsonGetOptions* options) {
  if (call.reply->resp() == 2) return FailJson(call, "ERR FORMAT argument is not supported on RESP2");
  if (IsWord(word, "expand")) {
    options->format = JsonGetOptions::Format::kExpand;
  } else if (IsWord(word, "expand1")) {
    options->format = JsonGetOptions::Format::kExpandScalars;
  } else if (!IsWord(word, "string")) {
    return FailJson(call, "ERR wrong reply format");
  }
  return true;
}

bool ParseJsonGetOptions(Call& call, JsonGetOptions* options) {
  JsonLayout& layout = options->layout;
  for (size_t i = 2; i < call.argv.size(); ++i) {
    const std::string_view word = call.argv[i];
    std::string_view* const spacing = IsWord(word, "indent")    ? &layout.indent
                                      : IsWord(word, "newline") ? &layout.newline
                                      : IsWord(word, "space")   ? &layout.space
                                                                : nullptr;
    if (spacing != nullptr) {
      if (!CheckJsonArity(call, ++i < call.argv.size())) return false;
      *spacing = call.argv[i];
    } else if (IsWord(word, "format")) {
      if (!CheckJsonArity(call, ++i < call.argv.size()) || !ParseJsonFormat(call, call.argv[i], options)) return false;
    } else if (!IsWord(word, "noescape")) {
      options->paths.push_back(word);
    }
  }
  if (options->paths.empty()) options->paths.push_back(".");
  return true;
}

// Replies with the text that `print` produces. It is called twice.
template <typename Print>
void ReplyPrinted(Call& call, const JsonLayout& layout, const Print& print) {
  JsonPrinter measure(layout, nullptr), printer(layout, call.reply);
  print(measure);
  if (!CheckJsonReplySize(call, measure.size())) return;
  call.reply->BulkHead(measure.size());
  print(printer);
  call.reply->Raw("\r\n");
}

void ReplyJsonMatches(Call& call, const JsonLayout& layout, const json::Matches& matches, bool legacy) {
  if (layout.compact() && legacy) return ReplyJsonText(*call.reply, matches.front().value);
  if (layout.compact() && matches.size() == 1 && !matches.front().value.is_large()) {
    const std::string_view text = matches.front().value.text();
    call.reply->BulkHead(text.size() + 2);
    call.reply->Raw("[");
    call.reply->Raw(text);
    return call.reply->Raw("]\r\n");
  }
  if (!legacy && !CheckJsonReplySize(call, TextSizeOf(matches))) return;
  ReplyPrinted(call, layout, [&](JsonPrinter& printer) { printer.PrintMatches(matches, legacy); });
}

void ReplyJsonExpanded(Call& call, const JsonGetOptions& options, std::span<const json::Matches> results) {
  call.reply->Array(results.size());
  for (const json::Matches& matches : results) {
    call.reply->Array(matches.size());
    for (const json::Match& match : matches) {
      if (options.format == JsonGetOptions::Format::kExpandScalars && match.value.is_container()) {
        ReplyJsonText(*call.reply, match.value);
      } else {
        ReplyJsonTree(*call.reply, match.value, JsonShape::kExpanded);
      }
    }
  }
}

void GetJsonPaths(Call& call, JsonKey& key, const JsonGetOptions& options) {
  std::vector<json::Matches> results;
  bool legacy = true, found_all = true;
  uint64_t size = 0;
  for (const std::string_view text : options.paths) {
    const json::Path path(text);
    if (!key.Select(path, &results.emplace_back())) return;
    if (!options.copies_text() && !key.SpendOnContent(results.back())) return;
    size += TextSizeOf(results.back()) + results.back().size() * sizeof(json::Match);
    if (!CheckJsonReplySize(call, size)) return;
    legacy &= path.is_legacy();
    found_all &= !results.back().empty();
  }
  if (options.format != JsonGetOptions::Format::kText) return ReplyJsonExpanded(call, options, results);
  if (legacy && !found_all) return call.reply->Error(kJsonNoPath);
  ReplyPrinted(call, options.layout, [&](JsonPrinter& printer) {
    std::set<std::string_view> printed;
    for (size_t i = 0; i < results.size(); ++i) {
      if (!printed.insert(options.paths[i]).second) continue;
      std::string name = i == 0 ? "{\"" : ",\"";
      json::AppendEscaped(options.paths[i], &name);
      printer.Print(name.append("\":"));
      printer.PrintMatches(results[i], legacy);
    }
    printer.Print("}");
  });
}

}  // namespace

void RunJsonGet(Call& call) {
  JsonGetOptions options;
  JsonKey key(call);
  if (!ParseJsonGetOptions(call, &options) || !key.OpenToRead()) return;
  if (!key.exists()) return call.reply->Null();
  if (options.paths.size() > 1 || options.format != JsonGetOptions::Format::kText)
    return GetJsonPaths(call, key, options);
  const json::Path path(options.paths.front());
  json::Matches matches;
  if (!key.Select(path, &matches)) return;
  KeepFirstIfLegacy(path, &matches);
  if (!options.copies_text() && !key.SpendOnContent(matches)) return;
  if (path.is_legacy() && matches.empty()) return call.reply->Error(kJsonNoPath);
  ReplyJsonMatches(call, options.layout, matches, path.is_legacy());
}

void RunJsonMget(Call& call) {
  const json::Path path(call.argv.back());
  if (!CheckJsonPath(call, path)) return;
  // The keys share one budget. A key that exceeds it gets an error as its element of the reply.
  json::WorkBudget budget(0);
  call.reply->Array(call.argv.size() - 2);
  for (size_t i = 1; i + 1 < call.argv.size() && !call.reply->overflowed(); ++i) {
    const std::string_view stored = ModuleBytes(FindToRead(call, call.key(i)), storage::ModuleId::kJson).value_or("");
    const json::Value root = json::RootOf(stored);
    budget.Allow(root.extent());
    json::Matches matches;
    if (const std::string_view error = stored.empty() ? "" : json::Select(path, root, &budget, &matches);
        !error.empty()) {
      FailJson(call, "ERR ", error);
    } else if (stored.empty() || (path.is_legacy() && matches.empty())) {
      call.reply->Null();
    } else {
      ReplyJsonMatches(call, {}, matches, path.is_legacy());
    }
  }
}

void RunJsonResp(Call& call) {
  JsonKey key(call);
  if (!key.OpenToRead()) return;
  if (!key.exists()) return call.reply->Null();
  const json::Path path(JsonPathArgument(call));
  json::Matches matches;
  if (!key.Select(path, &matches)) return;
  KeepFirstIfLegacy(path, &matches);
  if (!key.SpendOnContent(matches) || !CheckJsonReplySize(call, TextSizeOf(matches))) return;
  if (path.is_legacy()) {
    return matches.empty() ? call.reply->Error(kJsonNoPath)
                           : ReplyJsonTree(*call.reply, matches.front().value, JsonShape::kTagged);
  }
  call.reply->Array(matches.size());
  for (const json::Match& match : matches) ReplyJsonTree(*call.reply, match.value, JsonShape::kTagged);
}

}  // namespace skein::node
