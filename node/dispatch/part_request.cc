#include "node/dispatch/part_request.h"

#include "fmt/format.h"
#include "node/acl/digest.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

// The command's name, a word with the verb, the four flags and the patience, and then `id`, `about` and `skipped`.
constexpr size_t kPartHeadWords = 5, kPatienceAt = 5;

}  // namespace

std::optional<PartRequest> PartRequest::Parse(Args argv) {
  if (argv.size() < kPartHeadWords || argv[1].size() <= kPatienceAt) return std::nullopt;
  const std::string_view head = argv[1];
  PartRequest request{.verb = static_cast<PartVerb>(head[0]),
                      .id = argv[2],
                      .about = argv[3],
                      .skipped = argv[4],
                      .waits = head[1] == '1',
                      .watched = head[2] == '1',
                      .divisible = head[3] == '1',
                      .writes = head[4] == '1',
                      .words = argv.subspan(kPartHeadWords)};
  return ParseInt64(head.substr(kPatienceAt), &request.patience_ms) ? std::optional(request) : std::nullopt;
}

std::vector<std::string_view> PartRequest::Encode(std::string* storage) const {
  *storage = {static_cast<char>(verb), waits ? '1' : '0', watched ? '1' : '0', divisible ? '1' : '0',
              writes ? '1' : '0'};
  *storage += std::to_string(patience_ms);
  std::vector<std::string_view> argv;
  argv.reserve(kPartHeadWords + words.size());
  argv.assign({kPartCommand, *storage, id, about, skipped});
  argv.insert(argv.end(), words.begin(), words.end());
  return argv;
}

std::string Terms(std::string_view skipped, int64_t time_ms) { return fmt::format("{},@{}", skipped, time_ms); }

std::optional<int64_t> TimeInTerms(std::string_view terms) {
  const size_t mark = terms.find('@');
  int64_t time_ms = 0;
  if (mark == std::string_view::npos || !ParseInt64(terms.substr(mark + 1), &time_ms)) return std::nullopt;
  return time_ms;
}

std::string SlotsDigest(const bus::TopologyNode& node) {
  std::string ranges;
  for (const bus::SlotRange range : node.slots) ranges += fmt::format("{}-{},", range.first, range.last);
  return std::to_string(Digest64(ranges));
}

std::string PartRequest::PieceHead(const Piece& piece) {
  const std::string count = std::to_string(piece.argv.size());
  return piece.condition == 0 ? count : count + "/" + std::to_string(piece.condition);
}

std::optional<std::vector<PartRequest::Piece>> PartRequest::ParsePieces(Args words) {
  std::vector<Piece> pieces;
  pieces.reserve(words.size() / 2);
  while (!words.empty()) {
    const std::string_view head = words.front();
    const size_t slash = head.find('/');
    uint64_t count = 0, condition = 0;
    if (!ParseUint64(head.substr(0, slash), &count) || count == 0 || count >= words.size()) return std::nullopt;
    if (slash != std::string_view::npos && !ParseUint64(head.substr(slash + 1), &condition)) return std::nullopt;
    pieces.push_back({words.subspan(1, count), static_cast<uint32_t>(condition)});
    words = words.subspan(1 + count);
  }
  return pieces;
}

}  // namespace skein::node
