#include "node/from_redis/primary_facts.h"

#include <algorithm>
#include <vector>

#include "node/from_redis/handshake.h"
#include "node/resp/client.h"
#include "node/util/numbers.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

constexpr size_t kMaxFactsBytes = size_t{4} << 20;

// Returns 0 unless the text starts with a number, which ends at a comma.
int64_t LeadingNumber(std::string_view text) {
  int64_t number = 0;
  return ParseInt64(text.substr(0, text.find(',')), &number) ? std::max<int64_t>(number, 0) : 0;
}

uint64_t CountIn(std::string_view line, std::string_view label) {
  const size_t at = line.find(label);
  return at == std::string_view::npos ? 0 : static_cast<uint64_t>(LeadingNumber(line.substr(at + label.size())));
}

PrimaryFacts FactsOfInfo(std::string_view info) {
  PrimaryFacts facts;
  for (ReplyLine line{}; (line = ReplyLine::Find(info, kMaxFactsBytes)).complete(); info.remove_prefix(line.size)) {
    const size_t colon = line.text.find(':');
    if (colon == std::string_view::npos) continue;
    const std::string_view name = line.text.substr(0, colon), value = line.text.substr(colon + 1);
    if (name == "run_id") facts.run_id = PrintableText(value);
    if (name == "loading") facts.loading = value == "1";
    if (name == "aof_enabled") facts.has_aof = value == "1";
    if (name == "role") facts.is_replica = value == "slave";
    if (name == "master_replid") facts.position.replid = value;
    if (name == "master_repl_offset") facts.position.offset = LeadingNumber(value);
    if (name == "master_replid2") facts.previous.replid = value;
    if (name == "second_repl_offset") facts.previous.offset = LeadingNumber(value) - 1;
    if (name.starts_with("db") && value.starts_with("keys=")) {
      facts.keys += CountIn(value, "keys=");
      facts.expiring_keys += CountIn(value, ",expires=");
    }
  }
  return facts;
}

// Returns nullopt if the replies are incomplete.
std::optional<PrimaryFacts> ParseFacts(std::string_view* in) {
  const ReplyLine head = ReplyLine::Find(*in, kMaxFactsBytes);
  if (!head.complete()) return std::nullopt;
  const bool has_info = head.text.starts_with('$');
  const size_t size = has_info ? static_cast<size_t>(LeadingNumber(head.text.substr(1))) + 2 : 0;
  if (in->size() - head.size < size) return std::nullopt;
  PrimaryFacts facts = FactsOfInfo(in->substr(head.size, size));

  std::string_view rest = in->substr(head.size + size);
  const ReplyLine next = ReplyLine::Find(rest, kMaxFactsBytes);
  if (!next.complete()) return std::nullopt;
  if (next.text == "*2") {
    std::vector<std::string_view> save;
    if (!storage::TakeResp(&rest, &save)) return std::nullopt;
    facts.transient = has_info && !facts.has_aof && save[1].empty();
  } else {
    rest.remove_prefix(next.size);
  }
  *in = rest;
  return facts;
}

}  // namespace

std::string FactsRequest() { return EncodeCommand({"INFO"}) + EncodeCommand({"CONFIG", "GET", "save"}); }

absl::StatusOr<std::optional<PrimaryFacts>> TakeFacts(std::string_view* in) {
  std::optional<PrimaryFacts> facts = ParseFacts(in);
  if (facts.has_value() || in->size() <= kMaxFactsBytes) return facts;
  return absl::InvalidArgumentError("its replies to INFO and CONFIG GET are malformed or too long");
}

bool MayHaveLostWrites(const PrimaryFacts& primary, const CopyFacts& copy) {
  const auto shares = [&](const RedisPosition& other) {
    return !other.replid.empty() && other.replid == copy.position.replid;
  };
  const auto reaches = [&](const RedisPosition& other) {
    return shares(other) && other.offset >= copy.position.offset;
  };
  if (reaches(primary.position) || reaches(primary.previous)) return false;
  const bool related = shares(primary.position) || shares(primary.previous);
  // Neither new keys nor new settings make up for a loss.
  if (copy.refusing) return true;
  if (copy.replaced) return !related && !primary.transient && copy.has_more_live_keys_than(2 * primary.keys);
  if (copy.promoted) return true;
  // An AOF does not record the replication offset, so only a gross loss can be recognized. Keys may have expired
  // while the primary was down, and clients may have deleted a few since.
  if (!primary.has_aof) return !primary.transient;
  return related || 10 * primary.keys < 10 * primary.expiring_keys + 9 * copy.lasting_keys ||
         copy.has_more_live_keys_than(2 * primary.keys);
}

}  // namespace skein::node
