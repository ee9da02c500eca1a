#include "node/commands/json/json_lookup.h"

#include <algorithm>

#include "node/commands/module_key.h"
#include "node/commands/parse.h"
#include "node/commands/working_memory.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/filter_check.h"

namespace skein::node {

bool FailJson(Call& call, std::string_view error, std::string_view rest) {
  call.reply->Error(std::string(error).append(rest));
  return false;
}

bool CheckJsonArity(Call& call, bool valid) {
  return valid || FailJson(call, "ERR wrong number of arguments for '", std::string(call.spec->name) + "' command");
}

bool ParseJsonInteger(Call& call, size_t argument, int64_t* value) {
  return argument >= call.argv.size() || ParseInt64(call.argv[argument], value) ||
         FailJson(call, "Couldn't parse as integer");
}

bool ParseJsonText(Call& call, std::string_view* text, std::string* buffer, json::ParseOptions options) {
  if (text->size() > json::kBlockBytes && !IsImported(call) &&
      !CheckWorkingMemory(call, text->size() * json::kParseMemoryFactor)) {
    return false;
  }
  if (IsImported(call)) {
    options.max_depth = json::kMaxLoadedDepth;
  } else {
    options.exact_numbers = true;
  }
  const json::Parsed parsed = json::Parse(*text, buffer, options);
  *text = parsed.text;
  return parsed.error.empty() || FailJson(call, "ERR ", parsed.error);
}

bool ParseJsonElements(Call& call, Args texts, const json::ParseOptions& options, std::string* array) {
  std::string buffer;
  array->assign("[");
  for (std::string_view text : texts) {
    if (!ParseJsonText(call, &text, &buffer, options)) return false;
    array->append(text).push_back(',');
  }
  array->back() = ']';
  return true;
}

bool CheckJsonReplySize(Call& call, uint64_t bytes) {
  return bytes <= kMaxJsonReplyBytes || FailJson(call, "ERR the reply would be larger than 1 GiB; select fewer values");
}

uint64_t TextSizeOf(const json::Matches& matches) {
  uint64_t size = 0;
  for (const json::Match& match : matches) size += match.value.text_size();
  return size;
}

bool CheckJsonFilters(Call& call, const json::Path& path) {
  if (IsImported(call)) return true;
  const std::string error = json::CheckFilters(path);
  return error.empty() || FailJson(call, "ERR ", error);
}

bool JsonKey::Open(const storage::Entry* entry, size_t argument_bytes) {
  const std::optional<std::string_view> stored = ModuleBytes(entry, storage::ModuleId::kJson);
  if (!stored) return FailJson(call_, "Existing key has wrong Redis type");
  stored_ = *stored;
  budget_ = IsImported(call_) ? json::WorkBudget::Unlimited() : json::WorkBudget(root().extent() + argument_bytes);
  return true;
}

bool JsonKey::OpenToRead(size_t argument) { return Open(FindToRead(call_, call_.key(argument))); }

json::Value JsonKey::root() const { return json::RootOf(stored_); }

json::Semantics JsonKey::semantics() const {
  return IsImported(call_) ? json::Semantics::kRedis : json::Semantics::kSkein;
}

bool JsonKey::SelectEach(const json::Path& path, json::MatchVisitor visit) {
  if (!CheckJsonPath(call_, path)) return false;
  constexpr size_t kSmallDocument = size_t{256} << 10, kFewMatches = 4096;
  if (root().extent() <= kSmallDocument || !budget_.limited()) return VisitMatches(path, &budget_, visit);
  // Visits take longer than the search. A first pass without them finds out in time whether the path exceeds a limit.
  json::Matches first;
  const auto keep = [&first](const json::Match& match) {
    if (first.size() <= kFewMatches) first.push_back(match);
    return true;
  };
  if (!VisitMatches(path, &budget_, keep)) return false;
  if (first.size() <= kFewMatches) return std::all_of(first.begin(), first.end(), visit);
  json::WorkBudget unlimited = json::WorkBudget::Unlimited();
  return VisitMatches(path, &unlimited, visit);
}

bool JsonKey::VisitMatches(const json::Path& path, json::WorkBudget* budget, json::MatchVisitor visit) {
  bool visited = true;
  const auto visit_one = [&](const json::Match& match) { return visited = visit(match); };
  const std::string_view error = json::SelectEach(path, root(), budget, visit_one, semantics());
  return visited && (error.empty() || FailJson(call_, "ERR ", error));
}

bool JsonKey::SelectIn(const json::Value& root, const json::Path& path, json::Matches* matches) {
  if (!CheckJsonPath(call_, path)) return false;
  const std::string_view error = json::Select(path, root, &budget_, matches, semantics());
  return error.empty() || FailJson(call_, "ERR ", error);
}

}  // namespace skein::node
