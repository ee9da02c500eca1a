#include "node/change_feed/feed_selection.h"

#include <algorithm>
#include <utility>

#include "node/util/glob.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/base/database_id.h"

namespace skein::node {

absl::StatusOr<std::optional<FeedSelection>> FeedSelection::Take(std::span<const std::string_view>* argv) {
  if (!IsWord((*argv)[1], "READABLE")) return std::optional<FeedSelection>();
  FeedSelection selection;
  size_t pattern_bytes = 0;
  for (*argv = argv->subspan(1); argv->size() >= 3; *argv = argv->subspan(2)) {
    const std::string_view name = (*argv)[1], value = (*argv)[2];
    if (IsWord(name, "MATCH") || IsWord(name, "EXCLUDE")) {
      pattern_bytes += value.size();
      if (pattern_bytes > kMaxPatternBytes) return absl::InvalidArgumentError("ERR the patterns exceed 64 KiB");
      (IsWord(name, "MATCH") ? selection.matched : selection.excluded).emplace(value);
    } else if (IsWord(name, "DB")) {
      int64_t db = 0;
      if (!ParseInt64(value, &db) || db < 0 || db >= storage::kWholeDatabase) {
        return absl::InvalidArgumentError("ERR DB index is out of range");
      }
      selection.databases.insert(static_cast<uint32_t>(db));
    } else if (IsWord(name, "REQUIRE") && IsWord(value, "ALL")) {
      selection.requires_all = true;
    } else if (IsWord(name, "COMPRESS") && IsWord(value, "LZ4")) {
      selection.compressed = true;
    } else if (IsWord(name, "COPY")) {
      if (value.size() != selection.copied.size() || value.find_first_not_of("01") != std::string_view::npos) {
        return absl::InvalidArgumentError("ERR COPY takes a 0 or a 1 for each slot");
      }
      for (size_t slot = 0; slot < value.size(); ++slot) selection.copied[slot] = value[slot] == '1';
    } else {
      return std::optional(std::move(selection));
    }
  }
  return absl::InvalidArgumentError("ERR syntax error");
}

bool FeedSelection::Matches(std::string_view key) const {
  const auto matches = [key](const std::string& pattern) { return pattern == "*" || GlobMatch(pattern, key); };
  return (matched.empty() || std::ranges::any_of(matched, matches)) && std::ranges::none_of(excluded, matches);
}

}  // namespace skein::node
