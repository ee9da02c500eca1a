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
    if (name == "master_host" || name == "master_port") facts.upstream.append(value).push_back(' ');
    if (name == "master_link_status") facts.link_down = value != "up";
    if (name == "repl_backlog_first_byte_offset") facts.backlog_start = LeadingNumber(value) - 1;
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
    if (!save[1].empty()) facts.transient = false;
    if (save[1].empty() && has_info && !facts.is_replica) facts.transient = true;
  } else {
    rest.remove_prefix(next.size);
  }
  if (facts.has_aof) facts.transient = false;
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
  // A server that has the same history as the copy has all of it, or is a replica that is about to.
  // So does one that has since been given a new copy by the same Skein process.
  const std::string_view source = std::string_view(copy.position.replid).substr(0, kSourceDigits);
  if (!source.empty() && primary.position.replid.starts_with(source)) return false;
  const bool related = !source.empty() && primary.previous.replid == copy.position.replid;
  if (related && copy.exact && primary.previous.offset >= copy.position.offset) return false;
  // Neither new keys nor new settings make up for a loss.
  if (copy.refusing || (copy.promoted && !copy.failed_over)) return true;
  if (copy.from_cache) return false;
  if (related) {
    // A failover may give up writes. Its backlog goes back before the new history, which that of a restart cannot.
    const bool succeeded = primary.backlog_start >= 0 && primary.backlog_start < primary.previous.offset;
    return !succeeded && !copy.failed_over;
  }

  // The IDs prove nothing. Offsets run on through failovers and expired backlogs, but a restart takes them back.
  const int64_t offset = primary.is_replica ? primary.backlog_start : primary.position.offset;
  const bool reaches = !copy.position.replid.empty() && offset >= copy.position.offset + (copy.exact ? 0 : 1);
  const bool runs_on = offset > 0 && (copy.failed_over || reaches);
  if (primary.run_id.empty()) return !runs_on;
  if (copy.failed_over) return copy.has_more_live_keys_than(2 * primary.keys);
  // New writes can bring the offset of an outdated server back up before its replica synchronizes.
  if (primary.is_replica) return !runs_on || !copy.explains_new_history;
  // An AOF has no offset. A primary without one has restarted, and would have shown that it continues the history.
  if (!primary.has_aof || copy.same_process) return true;
  // Missing keys can still show a loss. Some may have expired or been deleted since.
  const bool lacks_a_tenth = 10 * primary.keys < 10 * primary.expiring_keys + 9 * copy.lasting_keys;
  return lacks_a_tenth || copy.has_more_live_keys_than(2 * primary.keys);
}

}  // namespace skein::node
