#include "node/change_feed/feed_request.h"

#include <algorithm>
#include <optional>

#include "fmt/format.h"
#include "node/util/numbers.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

std::optional<FeedPosition> ParseFeedPosition(std::string_view text) {
  FeedPosition position;
  const auto id = storage::ParseReignId(text.substr(0, text.find(':')));
  if (!id) return std::nullopt;
  position.reign.id = *id;
  text.remove_prefix(2 * id->size());
  for (uint64_t* const field : {&position.reign.epoch, &position.reign.first_lsn, &position.lsn}) {
    if (!text.starts_with(':')) return std::nullopt;
    text.remove_prefix(1);
    const size_t size = std::min(text.find(':'), text.size());
    int64_t number = 0;
    if (!ParseInt64(text.substr(0, size), &number) || number < 0) return std::nullopt;
    *field = static_cast<uint64_t>(number);
    text.remove_prefix(size);
  }
  return text.empty() ? std::optional(position) : std::nullopt;
}

}  // namespace

std::string FeedPosition::Text() const {
  return fmt::format("{}:{}:{}:{}", reign.IdHex(), reign.epoch, reign.first_lsn, lsn);
}

absl::StatusOr<FeedRequest> FeedRequest::Parse(std::span<const std::string_view> argv) {
  if (argv[1] != "1" && argv[1] != "2") {
    return absl::InvalidArgumentError("ERR unsupported CHANGEFEED version; this node supports 1 and 2");
  }
  FeedRequest request;
  request.version = argv[1] == "1" ? 1 : 2;
  request.snapshot = IsWord(argv[2], "SNAPSHOT");
  if (argv.size() == 3 && (request.snapshot || IsWord(argv[2], "NOW"))) return request;
  if (argv.size() == 3 || !IsWord(argv[2], "FROM")) return absl::InvalidArgumentError("ERR syntax error");
  for (const std::string_view word : argv.subspan(3)) {
    const std::optional<FeedPosition> position = ParseFeedPosition(word);
    if (!position) return absl::InvalidArgumentError("ERR invalid position; pass those of a checkpoint");
    request.from.push_back(*position);
  }
  return request;
}

}  // namespace skein::node
