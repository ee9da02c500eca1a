#include "ops/admin/data/key_reader.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "ops/admin/base/status_macros.h"
#include "storage/keyspace/digest_chain.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/stream.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/value_reader.h"

namespace skein::admin {
namespace {

using storage::DigestChain;
using storage::UnixMillis;
using storage::ValueDigest;

constexpr uint64_t kRunBytes = uint64_t{4} << 20;

bool ExpiresBy(UnixMillis expire_at, UnixMillis horizon) {
  return expire_at != storage::kNoExpiry && expire_at <= horizon;
}

// Zero if no field outlives the horizon.
ValueDigest HashDigest(const storage::Hash& hash, UnixMillis horizon) {
  ValueDigest sum;
  hash.ForEach([&](const storage::FieldValue& pair) {
    if (ExpiresBy(pair.expire_at, horizon)) return;
    DigestChain chain{};
    chain.AddText(pair.field);
    chain.AddText(pair.value);
    chain.Add(pair.expire_at);
    sum.low ^= chain.digest.low;
    sum.high ^= chain.digest.high;
  });
  return sum;
}

ValueDigest StreamDigest(const storage::Stream& stream, bool counters) {
  DigestChain chain{};
  chain.Add(stream.counters().last_id);
  if (counters) chain.Add(stream.counters());
  stream.ForEach(0, stream.size(), [&](const storage::StreamEntry& entry) {
    chain.Add(entry.id());
    entry.ForEachPair([&](std::string_view field, std::string_view value) {
      chain.AddText(field);
      chain.AddText(value);
    });
  });
  stream.groups().ForEach([&](const storage::ConsumerGroup& group) {
    chain.AddText(group.name());
    chain.Add(group.position().last_id);
    group.pending().ForEach([&](const storage::PendingEntry& entry) {
      chain.Add(entry.key());
      if (!entry.released()) chain.AddText(entry.consumer());
    });
  });
  return chain.digest;
}

// Zero for an absent key. Nothing if the payload cannot be decoded.
std::optional<std::pair<uint64_t, uint64_t>> DigestOfValue(const KeyValue& value, UnixMillis horizon,
                                                           bool stream_counters) {
  constexpr std::pair<uint64_t, uint64_t> kAbsent;
  if (value.payload.empty() || ExpiresBy(value.expire_at, horizon)) return kAbsent;
  storage::PayloadStorage decoded;
  const absl::StatusOr<storage::RdbItem> item = storage::DecodeDumpPayload(value.payload, &decoded);
  if (!item.ok()) return std::nullopt;
  DigestChain chain{};
  if (item->type == storage::ValueType::kString) {
    storage::IntText scratch;
    chain.AddText(storage::StringOf(*item, &scratch));
  } else if (item->type == storage::ValueType::kHash) {
    chain.digest = HashDigest(storage::Hash(*item->entry), horizon);
    if ((chain.digest.low | chain.digest.high) == 0) return kAbsent;
  } else if (item->type == storage::ValueType::kStream) {
    chain.digest = StreamDigest(storage::Stream(*item->entry), stream_counters);
  } else {
    chain.digest = storage::RowOf(item->type).digest(*item->entry, 0);
  }
  chain.Add(item->type);
  chain.Add(value.expire_at);
  return std::pair(chain.digest.low, chain.digest.high);
}

// Replaces each TTL by an expiry time. That is exact if the server's clock shows the same millisecond before and after
// PTTL.
absl::Status MakeAbsolute(Primaries& servers, std::span<const Key> keys, std::span<int64_t> times) {
  constexpr int kMaxAttempts = 20;
  std::vector<size_t> open;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (times[i] >= 0) open.push_back(i);
  }
  for (int attempt = 0; attempt < kMaxAttempts && !open.empty(); ++attempt) {
    std::vector<Request> requests;
    for (const size_t i : open) {
      Request& request = requests.emplace_back(keys[i], Words{"MULTI"});
      request.Add({"TIME"});
      request.Add({"PTTL", keys[i].name});
      request.Add({"TIME"});
      request.Add({"EXEC"});
    }
    RETURN_IF_ERROR(servers.Execute(requests));
    const std::vector<size_t> asked = std::exchange(open, {});
    for (size_t i = 0; i < asked.size(); ++i) {
      RETURN_IF_ERROR(CheckTransaction(requests[i], 3));
      const Reply& replies = requests[i].reply;
      const int64_t ttl = replies.At(1).integer, now = MillisOfTime(replies.At(0));
      times[asked[i]] = ttl < 0 ? ttl : now + std::min(ttl, INT64_MAX - now);
      if (now != MillisOfTime(replies.At(2))) open.push_back(asked[i]);
    }
  }
  return absl::OkStatus();
}

}  // namespace

UnixMillis MillisOfTime(const Reply& time) {
  const auto part = [&](size_t index) { return ops::ParseNumber(time.At(index).text, UINT32_MAX).value_or(0); };
  return static_cast<UnixMillis>(part(0) * 1000 + part(1) / 1000);
}

KeyValue KeyValue::Of(Reply& dump, int64_t time) {
  if (dump.is_null() || time == kNoSuchKey) return {};
  return {std::move(dump.text), time < 0 ? storage::kNoExpiry : time};
}

bool KeyValue::is_stream() const {
  return !payload.empty() &&
         storage::rdb::TypeName(static_cast<uint8_t>(payload[0]), /*valkey=*/false).starts_with("stream");
}

bool KeyValue::unsupported() const {
  if (payload.size() <= storage::rdb::kFooterSize) return false;
  uint16_t version = 0;
  std::memcpy(&version, payload.data() + payload.size() - storage::rdb::kFooterSize, sizeof(version));
  const auto type = static_cast<uint8_t>(payload[0]);
  storage::RdbInput value(std::string_view(payload).substr(1));
  uint64_t module_id = 0;
  if (type == storage::rdb::kTypeModule && !storage::RdbReader(&value, 0).Length(&module_id)) return true;
  if (type == storage::rdb::kTypeString) return false;
  return !storage::CanReadValue(type, module_id, version >= storage::rdb::kValkeyVersion) || !DocumentProblem().empty();
}

std::string KeyValue::DocumentProblem() const {
  if (!payload.starts_with(static_cast<char>(storage::rdb::kTypeModule))) return "";
  storage::RdbInput value(std::string_view(payload).substr(1));
  uint64_t module_id = 0;
  if (!storage::RdbReader(&value, 0).Length(&module_id) || storage::rdb::ModuleName(module_id) != "ReJSON-RL")
    return "";
  storage::PayloadStorage decoded;
  const absl::Status status = storage::DecodeDumpPayload(payload, &decoded).status();
  return absl::IsUnimplemented(status) ? std::string(status.message()) : "";
}

absl::StatusOr<std::vector<uint64_t>> AskEach(Primaries& servers, const Words& command, std::span<const Key> keys) {
  std::vector<Request> requests;
  requests.reserve(keys.size());
  Words words = command;
  words.emplace_back();
  for (const Key& key : keys) {
    words.back() = key.name;
    requests.emplace_back(key, words);
  }
  RETURN_IF_ERROR(servers.Execute(requests));
  std::vector<uint64_t> numbers;
  numbers.reserve(keys.size());
  for (const Request& request : requests) {
    RETURN_IF_ERROR(StatusOf(request.address, request.reply));
    numbers.push_back(static_cast<uint64_t>(request.reply.integer));
  }
  return numbers;
}

absl::Status ForEachRun(std::span<const Key> keys, std::span<const uint64_t> sizes,
                        absl::FunctionRef<absl::Status(std::span<const Key>)> fn) {
  for (size_t first = 0, end = 0; first < keys.size(); first = end) {
    uint64_t bytes = sizes[end++];
    while (end < keys.size() && bytes + sizes[end] <= kRunBytes) bytes += sizes[end++];
    RETURN_IF_ERROR(fn(keys.subspan(first, end - first)));
  }
  return absl::OkStatus();
}

absl::Status CheckTransaction(const Request& request, size_t commands) {
  RETURN_IF_ERROR(StatusOf(request.address, request.reply));
  for (const Reply& reply : request.reply.elements) RETURN_IF_ERROR(StatusOf(request.address, reply));
  if (request.reply.elements.size() == commands) return absl::OkStatus();
  return absl::InternalError(request.address.Text() + ": unexpected reply to EXEC");
}

absl::StatusOr<std::vector<int64_t>> ReadExpiries(Primaries& servers, std::span<const Key> keys) {
  ASSIGN_OR_RETURN(const std::vector<uint64_t> replies,
                   AskEach(servers, {servers.before_7() ? "PTTL" : "PEXPIRETIME"}, keys));
  std::vector<int64_t> times(replies.begin(), replies.end());
  if (servers.before_7()) RETURN_IF_ERROR(MakeAbsolute(servers, keys, times));
  return times;
}

absl::StatusOr<std::vector<KeyValue>> ReadValues(Primaries& servers, std::span<const Key> keys) {
  std::vector<Request> requests;
  requests.reserve(keys.size());
  for (const Key& key : keys) requests.emplace_back(key, Words{"DUMP", key.name});
  RETURN_IF_ERROR(servers.Execute(requests));
  for (const Request& request : requests) RETURN_IF_ERROR(StatusOf(request.address, request.reply));
  ASSIGN_OR_RETURN(const std::vector<int64_t> times, ReadExpiries(servers, keys));
  std::vector<KeyValue> values;
  values.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) values.push_back(KeyValue::Of(requests[i].reply, times[i]));
  return values;
}

bool SameValue(const KeyValue& a, const KeyValue& b, UnixMillis horizon) {
  // The footer has the RDB version, which differs between servers.
  const auto body = [](std::string_view payload) {
    return payload.substr(0, payload.size() - storage::rdb::kFooterSize);
  };
  if (a.expire_at == b.expire_at && body(a.payload) == body(b.payload)) return true;
  const bool counters = !a.payload.starts_with(static_cast<char>(storage::rdb::kTypeStream));
  const auto digest = DigestOfValue(a, horizon, counters);
  return digest.has_value() && digest == DigestOfValue(b, horizon, counters);
}

}  // namespace skein::admin
