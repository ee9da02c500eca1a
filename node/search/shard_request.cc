#include "node/search/shard_request.h"

#include <algorithm>

#include "node/api/command.h"
#include "storage/search/query/part_codec.h"

namespace skein::node {
namespace {

using storage::search::PartDecoder;
using storage::search::PartEncoder;

constexpr uint64_t kShardRequestVersion = 1;

void EncodeSlotRuns(const SlotRuns& runs, PartEncoder& out) {
  out.Integer(runs.size());
  for (const auto& [first, end] : runs) {
    out.Integer(first);
    out.Integer(end);
  }
}

SlotRuns DecodeSlotRuns(PartDecoder& in) {
  SlotRuns runs(in.Count(2));
  uint16_t previous_end = 0;
  for (auto& [first, end] : runs) {
    first = in.Integer(storage::kSlots);
    end = in.Integer(storage::kSlots);
    if (first < std::exchange(previous_end, end) || end <= first) in.Fail();
  }
  return runs;
}

void EncodeKeyList(const std::vector<std::string>& keys, PartEncoder& out) {
  out.Integer(keys.size());
  for (const std::string& key : keys) out.String(key);
}

std::vector<std::string> DecodeKeyList(PartDecoder& in) {
  std::vector<std::string> keys(in.Count(1));
  for (std::string& key : keys) key = in.String();
  return keys;
}

}  // namespace

void AppendSlotRun(uint16_t first, uint16_t end, SlotRuns* runs) {
  if (runs->empty() || runs->back().second < first) runs->emplace_back(first, end);
  runs->back().second = end;
}

bool ContainsSlot(const SlotRuns& runs, uint16_t slot) {
  const auto run = std::ranges::upper_bound(runs, slot, {}, &SlotRuns::value_type::second);
  return run != runs.end() && run->first <= slot;
}

// This is FNV-1a, because all nodes must compute the same value.
uint64_t FingerprintOf(const storage::search::Definition& definition) {
  uint64_t hash = 0xcbf29ce484222325;
  const auto mix = [&hash](uint64_t value) { hash = (hash ^ value) * 0x100000001b3; };
  for (const std::string& word : CanonicalArguments(definition)) {
    mix(word.size());
    for (const char byte : word) mix(static_cast<uint8_t>(byte));
  }
  return hash;
}

std::string ShardRequest::Encode() const {
  PartEncoder out;
  for (const uint64_t number :
       {uint64_t{kShardRequestMark}, kShardRequestVersion, static_cast<uint64_t>(phase), fingerprint, timeout_ms})
    out.Integer(number);
  for (const std::string* text : {&index, &source, &position, &parameters}) out.String(*text);
  EncodeSlotRuns(slots, out);
  EncodeKeyList(keys, out);
  EncodeKeyList(excluded_keys, out);
  return std::move(out).Finish();
}

std::optional<ShardRequest> ShardRequest::Decode(std::string_view bytes) {
  PartDecoder in(bytes);
  if (in.Integer() != kShardRequestMark) in.Fail();
  if (in.Integer() != kShardRequestVersion) in.Fail();
  ShardRequest request;
  request.phase = static_cast<Phase>(in.Integer(static_cast<uint64_t>(Phase::kPosition)));
  request.fingerprint = in.Integer();
  request.timeout_ms = in.Integer();
  for (std::string* text : {&request.index, &request.source, &request.position, &request.parameters})
    *text = in.String();
  request.slots = DecodeSlotRuns(in);
  request.keys = DecodeKeyList(in);
  request.excluded_keys = DecodeKeyList(in);
  return in.complete() ? std::optional(std::move(request)) : std::nullopt;
}

std::string ShardReply::Encode() const {
  PartEncoder out;
  out.Integer(redirections.size());
  for (const SlotRedirection& redirection : redirections) {
    out.Integer(redirection.migrating ? 1 : 0);
    out.String(redirection.node);
    EncodeSlotRuns(redirection.slots, out);
  }
  EncodeKeyList(migrating_keys, out);
  for (const std::string* text : {&term, &answer, &documents}) out.String(*text);
  return std::move(out).Finish();
}

std::optional<ShardReply> ShardReply::Decode(std::string_view bytes) {
  PartDecoder in(bytes);
  ShardReply reply;
  reply.redirections.resize(in.Count(3));
  for (SlotRedirection& redirection : reply.redirections) {
    redirection.migrating = in.Integer(1) != 0;
    redirection.node = in.String();
    redirection.slots = DecodeSlotRuns(in);
  }
  reply.migrating_keys = DecodeKeyList(in);
  for (std::string* text : {&reply.term, &reply.answer, &reply.documents}) *text = in.String();
  return in.complete() ? std::optional(std::move(reply)) : std::nullopt;
}

}  // namespace skein::node
