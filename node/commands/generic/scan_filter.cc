#include "node/commands/generic/scan_filter.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "node/commands/parse.h"
#include "node/util/glob.h"
#include "storage/base/slot.h"

namespace skein::node {

const char* ScanFilter::Set(std::string_view option, std::string_view value) {
  static constexpr char kSyntax[] = "ERR syntax error";
  if (IsWord(option, "count")) {
    if (!ParseInt64(value, &count)) return "ERR value is not an integer or out of range";
    if (count < 1) return kSyntax;
  } else if (IsWord(option, "match")) {
    pattern = value;
  } else if (IsWord(option, "type")) {
    type = value;
  } else if (IsWord(option, "require") && IsWord(value, "all")) {
    requires_all_ = true;
  } else {
    return kSyntax;
  }
  return nullptr;
}

const char* ScanFilter::SetCaller(const Call& call) {
  db_ = call.caller.db;
  visibility_ = Visibility::Of(call);
  // This depends on the rules alone. If it depended on the data, patterns could be used to find out hidden names.
  const bool refused = requires_all_ && !visibility_.ShowsMatches(db_, pattern);
  return refused ? "NOPERM This user may read only some of the keys that the scan could return" : nullptr;
}

bool ScanFilter::Matches(const storage::Entry& entry) const {
  return visibility_.ShowsKey(db_, entry.key()) && (pattern == "*" || GlobMatch(pattern, entry.key())) &&
         (type.data() == nullptr ||
          std::ranges::equal(type, storage::TypeName(entry), {}, absl::ascii_tolower, absl::ascii_tolower));
}

uint16_t SlotOfPattern(std::string_view pattern) {
  if (GlobIsLiteral(pattern)) return storage::KeySlot(pattern);
  const size_t open = pattern.find('{');
  if (open == std::string_view::npos) return storage::kNoSlot;
  const size_t close = pattern.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return storage::kNoSlot;
  const std::string_view head = pattern.substr(0, close + 1);
  return GlobIsLiteral(head) ? storage::KeySlot(head) : storage::kNoSlot;
}

}  // namespace skein::node
