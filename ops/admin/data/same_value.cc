#include "ops/admin/data/same_value.h"

#include <xxhash.h>

#include <bit>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "ops/admin/base/spilling_heap.h"
#include "ops/admin/data/payload_reader.h"
#include "storage/keyspace/digest_chain.h"
#include "storage/keyspace/stream.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/value_reader.h"

namespace skein::admin {
namespace {

using storage::DigestChain;
using storage::UnixMillis;
using storage::ValueDigest;
using storage::ValueType;
namespace rdb = storage::rdb;

bool ExpiresBy(UnixMillis expire_at, UnixMillis horizon) {
  return expire_at != storage::kNoExpiry && expire_at <= horizon;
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

// Digests one value element by element. Methods return false if it is malformed.
class ValueDigester {
 public:
  ValueDigester(UnixMillis horizon, bool stream_counters) : horizon_(horizon), stream_counters_(stream_counters) {}

  bool Add(const SpooledBytes& payload) {
    if (payload.view().size() <= rdb::kFooterSize) return false;
    PayloadReader value(payload.view(), &payload);
    storage::RdbReader& in = *value.reader();
    switch (value.type()) {
      case rdb::kTypeString:
        return Text(in, &chain_);
      case rdb::kTypeList:
        return Each(ValueType::kList, in, [&] { return Text(in, &chain_); });
      case rdb::kTypeListQuicklist:
        return Each(ValueType::kList, in, [&] { return PackedElements(storage::PackedList::Kind::kZiplist, in); });
      case rdb::kTypeListQuicklist2:
        return Each(ValueType::kList, in, [&] { return QuicklistNode(in); });
      case rdb::kTypeSet:
        return Each(ValueType::kSet, in, [&] { return Member(/*scored=*/false, in); });
      case rdb::kTypeSortedSet:
        return Each(ValueType::kSortedSet, in, [&] { return Member(/*scored=*/true, in); });
      case rdb::kTypeHash:
      case rdb::kTypeHashTimed:
        return Fields(value.type(), in);
      default:
        if (value.type() == rdb::kTypeValkeyHashTimed && value.valkey()) return Fields(value.type(), in);
        const SpillingHeap heap(payload.view().size() > SpillingHeap::kSmallPayloadBytes);
        return Decode(value);
    }
  }

  // Zero if no field of a hash outlives the horizon.
  std::pair<uint64_t, uint64_t> Finish(UnixMillis expire_at) {
    if (type_ == ValueType::kHash && (chain_.digest.low | chain_.digest.high) == 0) return {};
    chain_.Add(type_);
    chain_.Add(expire_at);
    return {chain_.digest.low, chain_.digest.high};
  }

 private:
  // A count, and so many elements. Each takes input, which bounds the loop.
  bool Each(ValueType type, storage::RdbReader& in, absl::FunctionRef<bool()> element) {
    type_ = type;
    uint64_t count = 0;
    if (!in.Length(&count)) return false;
    while (count > 0 && element()) --count;
    return count == 0;
  }

  bool Text(storage::RdbReader& in, DigestChain* chain) {
    std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> parts(nullptr, XXH3_freeState);
    std::string_view text;
    const bool read = in.String(&scratch_, &text, SpooledBytes::kPieceBytes, [&](std::string_view part) {
      if (parts == nullptr) {
        parts.reset(XXH3_createState());
        XXH3_128bits_reset(parts.get());
      }
      XXH3_128bits_update(parts.get(), part.data(), part.size());
    });
    chain->Add(parts != nullptr ? XXH3_128bits_digest(parts.get()) : XXH3_128bits(text.data(), text.size()));
    return read;
  }

  bool PackedElements(storage::PackedList::Kind kind, storage::RdbReader& in) {
    std::string_view bytes;
    if (!in.PackedString(&bytes)) return false;
    storage::PackedList list(kind, bytes);
    storage::IntText number;
    for (std::string_view text; list.Next(&text, &number);) chain_.Add(XXH3_128bits(text.data(), text.size()));
    return list.whole();
  }

  bool QuicklistNode(storage::RdbReader& in) {
    constexpr uint64_t kPlainNode = 1;
    uint64_t kind = 0;
    if (!in.Length(&kind)) return false;
    return kind == kPlainNode ? Text(in, &chain_) : PackedElements(storage::PackedList::Kind::kListpack, in);
  }

  void AddUnordered(const DigestChain& element) {
    chain_.digest.low += element.digest.low;
    chain_.digest.high += element.digest.high;
  }

  bool Member(bool scored, storage::RdbReader& in) {
    DigestChain member{};
    double score = 0;
    if (!Text(in, &member) || (scored && !in.Little(&score))) return false;
    member.Add(std::bit_cast<uint64_t>(score + 0.0));  // some encodings do not keep -0
    AddUnordered(member);
    return true;
  }

  bool Fields(uint8_t type, storage::RdbReader& in) {
    uint64_t earliest = 0;
    if (type == rdb::kTypeHashTimed && !in.Little(&earliest)) return false;
    return Each(ValueType::kHash, in, [&] {
      uint64_t delay = 0;
      if (type == rdb::kTypeHashTimed && !in.Length(&delay)) return false;
      UnixMillis expire_at = delay == 0 ? storage::kNoExpiry : static_cast<UnixMillis>(earliest + delay - 1);
      DigestChain field{};
      for (int i = 0; i < 2; ++i) {
        if (!Text(in, &field)) return false;
      }
      if (type == rdb::kTypeValkeyHashTimed && !in.Little(&expire_at)) return false;
      field.Add(expire_at);
      if (!ExpiresBy(expire_at, horizon_)) AddUnordered(field);
      return true;
    });
  }

  bool Decode(PayloadReader& value) {
    const storage::EntryPtr entry = storage::ReadValue(value.type(), value.module_id(), value.valkey(), value.reader());
    if (entry == nullptr) return false;
    type_ = entry->type();
    if (type_ == ValueType::kStream) {
      chain_.digest = StreamDigest(storage::Stream(*entry), stream_counters_);
    } else if (type_ == ValueType::kModule) {
      chain_.digest = storage::RowOf(type_).digest(*entry, 0);
    } else {
      // Without compression, a collection is written in a form that Add reads itself.
      const storage::RdbItem item{.key = {}, .type = type_, .string = {}, .entry = entry.get()};
      return Add(SpooledBytes(storage::EncodeDumpPayload(item, {.compress = false})));
    }
    return true;
  }

  const UnixMillis horizon_;
  const bool stream_counters_;
  ValueType type_ = ValueType::kString;
  DigestChain chain_{};
  std::string scratch_;
};

// Zero for an absent key. Nothing if the payload is malformed.
std::optional<std::pair<uint64_t, uint64_t>> DigestOfValue(const KeyValue& value, UnixMillis horizon,
                                                           bool stream_counters) {
  if (!value.exists() || ExpiresBy(value.expire_at, horizon)) return std::pair<uint64_t, uint64_t>();
  ValueDigester digester(horizon, stream_counters);
  return digester.Add(value.payload) ? std::optional(digester.Finish(value.expire_at)) : std::nullopt;
}

// Ignores the footer, whose RDB version differs between servers.
bool SamePayload(const SpooledBytes& a, const SpooledBytes& b) {
  const auto body = [](std::string_view payload) { return payload.substr(0, payload.size() - rdb::kFooterSize); };
  const std::string_view left = body(a.view()), right = body(b.view());
  bool same = left.size() == right.size();
  for (size_t at = 0; same && at < left.size(); at += SpooledBytes::kPieceBytes) {
    same = left.substr(at, SpooledBytes::kPieceBytes) == right.substr(at, SpooledBytes::kPieceBytes);
    a.Release();
    b.Release();
  }
  return same;
}

}  // namespace

bool SameValue(const KeyValue& a, const KeyValue& b, UnixMillis horizon) {
  if (a.expire_at == b.expire_at && SamePayload(a.payload, b.payload)) return true;
  const bool counters = a.type() != rdb::kTypeStream;
  const auto digest = DigestOfValue(a, horizon, counters);
  return digest.has_value() && digest == DigestOfValue(b, horizon, counters);
}

uint64_t FingerprintOf(const KeyValue& value) {
  if (const auto digest = DigestOfValue(value, /*horizon=*/0, /*stream_counters=*/true)) return digest->first;
  const std::string_view payload = value.payload.view();
  return XXH3_64bits_withSeed(payload.data(), payload.size(), static_cast<uint64_t>(value.expire_at));
}

}  // namespace skein::admin
