#include "node/from_redis/handshake.h"

#include <algorithm>
#include <cctype>

#include "fmt/format.h"
#include "node/resp/client.h"
#include "storage/base/user_data.h"

namespace skein::node {
namespace {

constexpr size_t kReplidSize = 40;
// Far above any real offset, and low enough that counting on from it cannot overflow.
constexpr int64_t kMaxOffset = int64_t{1} << 62;

bool IsReplid(std::string_view text) {
  return text.size() == kReplidSize && std::ranges::all_of(text, [](unsigned char c) { return std::isxdigit(c) != 0; });
}

}  // namespace

absl::StatusOr<std::optional<std::string_view>> TakePsyncLine(std::string_view* in) {
  in->remove_prefix(std::min(in->size(), in->find_first_not_of('\n')));
  const ReplyLine line = ReplyLine::Find(*in, kMaxPsyncLine);
  if (line.too_long()) return absl::InvalidArgumentError("the primary's reply is too long");
  if (!line.complete()) return std::nullopt;
  in->remove_prefix(line.size);
  return line.text;
}

std::string PrintableText(std::string_view text) {
  constexpr size_t kShown = 300;
  std::string out;
  for (const char c : text.substr(0, kShown)) {
    out += c >= ' ' && c <= '~' ? std::string(1, c) : fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
  }
  return text.size() > kShown ? out + "..." : out;
}

std::vector<std::vector<std::string>> ReplconfCommands(const std::string& ip, uint16_t port, bool compressed) {
  std::vector<std::vector<std::string>> commands = {{"REPLCONF", "listening-port", std::to_string(port)},
                                                    {"REPLCONF", "capa", "eof", "capa", "psync2"}};
  if (!ip.empty()) commands.push_back({"REPLCONF", "ip-address", ip});
  if (!compressed) commands.push_back({"REPLCONF", "rdb-no-compress", "1"});
  // Valkey chooses the RDB version by this, and needs its newest for hash fields with TTLs.
  commands.push_back({"REPLCONF", "version", "9.0.0"});
  return commands;
}

absl::StatusOr<PsyncReply> ParsePsyncReply(std::string_view line, const RedisPosition& asked) {
  if (line.starts_with('-')) {
    const std::string_view rest = line.substr(1);
    const std::string why = "it refuses PSYNC: " + PrintableText(rest);
    const bool soon = rest.starts_with("LOADING") || rest.starts_with("NOMASTERLINK");
    return soon ? absl::UnavailableError(why) : absl::FailedPreconditionError(why);
  }
  const std::optional<PsyncReply> reply = ParsePsyncHeader(line, asked);
  if (reply.has_value() && IsReplid(reply->position.replid) && reply->position.offset < kMaxOffset) return *reply;
  return absl::InvalidArgumentError("unexpected reply to PSYNC: " + storage::UserDataOrRedacted(PrintableText(line)));
}

absl::StatusOr<RdbTransfer> BeginRdbTransfer(std::string_view line) {
  const std::optional<RdbTransfer> transfer = RdbTransfer::Begin(line);
  if (transfer.has_value() && !transfer->done()) return *transfer;
  return absl::InvalidArgumentError("instead of its RDB file, it sends: " +
                                    storage::UserDataOrRedacted(PrintableText(line)));
}

}  // namespace skein::node
