#include "node/resp/psync_header.h"

#include "absl/strings/str_split.h"
#include "node/util/numbers.h"

namespace skein::node {

std::vector<std::string> PsyncCommand(const RedisPosition& position) {
  if (position.replid.empty()) return {"PSYNC", "?", "-1"};
  return {"PSYNC", position.replid, std::to_string(position.offset + 1)};
}

std::optional<PsyncReply> ParsePsyncHeader(std::string_view line, const RedisPosition& asked) {
  if (!line.starts_with('+')) return std::nullopt;
  const std::vector<std::string> fields = absl::StrSplit(std::string(line), ' ', absl::SkipEmpty());
  if (fields[0] == "+CONTINUE" && fields.size() <= 2 && !asked.replid.empty()) {
    return PsyncReply{.full = false, .position = {fields.size() == 2 ? fields[1] : asked.replid, asked.offset}};
  }
  int64_t offset = 0;
  if (fields[0] == "+FULLRESYNC" && fields.size() == 3 && ParseInt64(fields[2], &offset) && offset >= 0) {
    return PsyncReply{.full = true, .position = {fields[1], offset}};
  }
  return std::nullopt;
}

}  // namespace skein::node
