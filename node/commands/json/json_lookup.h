// Arguments, keys and paths of JSON commands. Whatever returns false here has written an error reply.
#ifndef SKEIN_NODE_COMMANDS_JSON_JSON_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_JSON_JSON_LOOKUP_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "storage/keyspace/entry.h"
#include "storage/modules/json/parse.h"
#include "storage/modules/json/path.h"
#include "storage/modules/json/select.h"

namespace skein::node {

namespace json = storage::json;

// The error texts are those of RedisJSON, including the ones without an error code.
inline constexpr std::string_view kJsonNoKey = "ERR could not perform this operation on a key that doesn't exist";
inline constexpr std::string_view kJsonNotRoot = "ERR new objects must be created at the root";
inline constexpr std::string_view kJsonNoPath = "ERR Path does not exist";
inline constexpr std::string_view kJsonNoArray = "ERR Path does not exist or not an array";
inline constexpr std::string_view kJsonNotString = "WRONGTYPE wrong type of path value - expected string";

// Replies with the concatenation as an error.
bool FailJson(Call& call, std::string_view error, std::string_view rest = {});
bool CheckJsonArity(Call& call, bool valid);
bool ParseJsonInteger(Call& call, size_t argument, int64_t* value);  // an absent argument leaves the default
// Makes *text canonical. It may then be a view of `buffer`.
bool ParseJsonText(Call& call, std::string_view* text, std::string* buffer, json::ParseOptions options = {});
// Makes one canonical array of the texts. There is at least one.
bool ParseJsonElements(Call& call, Args texts, const json::ParseOptions& options, std::string* array);
// Paths can multiply the size of a reply.
inline constexpr uint64_t kMaxJsonReplyBytes = uint64_t{1} << 30;
bool CheckJsonReplySize(Call& call, uint64_t bytes);
uint64_t TextSizeOf(const json::Matches& matches);

inline std::string_view JsonPathArgument(const Call& call, size_t argument = 2) {
  return argument < call.argv.size() ? call.argv[argument] : ".";
}
bool CheckJsonFilters(Call& call, const json::Path& path);
inline bool CheckJsonPath(Call& call, const json::Path& path) {
  if (!path.error().empty()) return FailJson(call, "ERR ", path.error());
  return path.filters().empty() || CheckJsonFilters(call, path);
}
inline void KeepFirstIfLegacy(const json::Path& path, json::Matches* matches) {
  if (path.is_legacy() && matches->size() > 1) matches->erase(matches->begin() + 1, matches->end());
}

// The document of one key, as it is at the start of the command.
class JsonKey {
 public:
  explicit JsonKey(Call& call) : call_(call) {}

  // `entry` may be null. `argument_bytes` adds to the work budget.
  bool Open(const storage::Entry* entry, size_t argument_bytes = 0);
  bool OpenToRead(size_t argument = 1);

  bool exists() const { return !stored_.empty(); }
  std::string_view stored() const { return stored_; }
  json::Value root() const;
  bool Select(const json::Path& path, json::Matches* matches) { return SelectIn(root(), path, matches); }
  bool SelectIn(const json::Value& root, const json::Path& path, json::Matches* matches);
  bool SelectEach(const json::Path& path, json::MatchVisitor visit);
  bool Spend(size_t work) { return budget_.Spend(work) || FailJson(call_, "ERR ", json::WorkBudget::kExceeded); }
  // For commands that visit every value within the matches.
  bool SpendOnContent(const json::Matches& matches) {
    return budget_.SpendUntimed(TextSizeOf(matches) / 4) || FailJson(call_, "ERR ", json::WorkBudget::kExceeded);
  }

 private:
  json::Semantics semantics() const;
  bool VisitMatches(const json::Path& path, json::WorkBudget* budget, json::MatchVisitor visit);

  Call& call_;
  std::string_view stored_;
  json::WorkBudget budget_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_JSON_JSON_LOOKUP_H_
