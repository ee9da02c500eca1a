#include "ops/admin/data/key_reader.h"

#include <cstring>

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

ValueDigest StreamDigest(const storage::Stream& stream) {
  DigestChain chain{};
  chain.Add(stream.counters());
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
std::optional<std::pair<uint64_t, uint64_t>> DigestOfValue(const KeyValue& value, UnixMillis horizon) {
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
    chain.digest = StreamDigest(storage::Stream(*item->entry));
  } else {
    chain.digest = storage::RowOf(item->type).digest(*item->entry, 0);
  }
  chain.Add(item->type);
  chain.Add(value.expire_at);
  return std::pair(chain.digest.low, chain.digest.high);
}

}  // namespace

KeyValue KeyValue::Of(Reply& dump, const Reply& time) {
  constexpr int64_t kNoSuchKey = -2;
  if (dump.is_null() || time.integer == kNoSuchKey) return {};
  return {std::move(dump.text), time.integer < 0 ? storage::kNoExpiry : time.integer};
}

bool KeyValue::unsupported() const {
  if (payload.size() <= storage::rdb::kFooterSize) return false;
  uint16_t version = 0;
  std::memcpy(&version, payload.data() + payload.size() - storage::rdb::kFooterSize, sizeof(version));
  const auto type = static_cast<uint8_t>(payload[0]);
  return type != storage::rdb::kTypeString && !storage::CanReadValue(type, version >= storage::rdb::kValkeyVersion);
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

absl::StatusOr<std::vector<KeyValue>> ReadValues(Primaries& servers, std::span<const Key> keys) {
  std::vector<Request> requests;
  requests.reserve(2 * keys.size());
  for (const Key& key : keys) {
    requests.emplace_back(key, Words{"DUMP", key.name});
    requests.emplace_back(key, Words{"PEXPIRETIME", key.name});
  }
  RETURN_IF_ERROR(servers.Execute(requests));
  for (const Request& request : requests) RETURN_IF_ERROR(StatusOf(request.address, request.reply));
  std::vector<KeyValue> values;
  values.reserve(keys.size());
  for (size_t i = 0; i < requests.size(); i += 2) {
    values.push_back(KeyValue::Of(requests[i].reply, requests[i + 1].reply));
  }
  return values;
}

bool SameValue(const KeyValue& a, const KeyValue& b, UnixMillis horizon) {
  // The footer has the RDB version, which differs between servers.
  const auto body = [](std::string_view payload) {
    return payload.substr(0, payload.size() - storage::rdb::kFooterSize);
  };
  if (a.expire_at == b.expire_at && body(a.payload) == body(b.payload)) return true;
  const auto digest = DigestOfValue(a, horizon);
  return digest.has_value() && digest == DigestOfValue(b, horizon);
}

}  // namespace skein::admin
