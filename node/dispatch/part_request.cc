#include "node/dispatch/part_request.h"

#include "fmt/format.h"
#include "node/acl/digest.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

// A request begins with the command's name, a word with the verb, the five flags, the patience and `coverage`, and then
// `id`, `about` and `skipped`.
constexpr size_t kPartHeadWords = 5, kPatienceAt = 6;

}  // namespace

std::optional<PartRequest> PartRequest::Parse(Args argv) {
  if (argv.size() < kPartHeadWords || argv[1].size() <= kPatienceAt) return std::nullopt;
  const std::string_view head = argv[1].substr(0, argv[1].find('/', kPatienceAt));
  PartRequest request{.verb = static_cast<PartVerb>(head[0]),
                      .id = argv[2],
                      .about = argv[3],
                      .skipped = argv[4],
                      .coverage = argv[1].substr(head.size()),
                      .waits = head[1] == '1',
                      .hurries = head[2] == '1',
                      .watched = head[3] == '1',
                      .divisible = head[4] == '1',
                      .writes = head[5] == '1',
                      .words = argv.subspan(kPartHeadWords)};
  return ParseInt64(head.substr(kPatienceAt), &request.patience_ms) ? std::optional(request) : std::nullopt;
}

std::vector<std::string_view> PartRequest::Encode(std::string* storage) const {
  *storage = static_cast<char>(verb);
  for (const bool flag : {waits, hurries, watched, divisible, writes}) *storage += flag ? '1' : '0';
  storage->append(std::to_string(patience_ms)).append(coverage);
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
  return fmt::format("/{}/", Digest64(ranges));
}

std::string PartRequest::PieceHead(const Piece& piece) {
  std::string head = std::to_string(piece.argv.size());
  if (piece.condition != 0) head.append("/").append(std::to_string(piece.condition));
  if (piece.independent) head += '!';
  return head;
}

std::optional<std::vector<PartRequest::Piece>> PartRequest::ParsePieces(Args words) {
  std::vector<Piece> pieces;
  pieces.reserve(words.size() / 2);
  while (!words.empty()) {
    const bool independent = words.front().ends_with('!');
    const std::string_view head = words.front().substr(0, words.front().size() - independent);
    const size_t slash = head.find('/');
    uint64_t count = 0, condition = 0;
    if (!ParseUint64(head.substr(0, slash), &count) || count == 0 || count >= words.size()) return std::nullopt;
    if (slash != std::string_view::npos && !ParseUint64(head.substr(slash + 1), &condition)) return std::nullopt;
    pieces.push_back({words.subspan(1, count), static_cast<uint32_t>(condition), independent});
    words = words.subspan(1 + count);
  }
  return pieces;
}

}  // namespace skein::node
