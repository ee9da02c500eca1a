#include "ops/admin/data/key_reader.h"

#include <algorithm>
#include <utility>

#include "ops/admin/base/spilling_heap.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/payload_reader.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/value_reader.h"

namespace skein::admin {
namespace {

using storage::UnixMillis;

constexpr uint64_t kRunBytes = uint64_t{4} << 20;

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
  return {dump.spooled ? std::move(*dump.spooled) : SpooledBytes(std::move(dump.text)),
          time < 0 ? storage::kNoExpiry : time};
}

bool KeyValue::is_stream() const {
  return exists() && storage::rdb::TypeName(type(), /*valkey=*/false).starts_with("stream");
}

bool KeyValue::unsupported() const {
  if (payload.view().size() <= storage::rdb::kFooterSize || type() == storage::rdb::kTypeString) return false;
  const PayloadReader value(payload.view(), &payload);
  return !storage::CanReadValue(type(), value.module_id(), value.valkey()) || !DocumentProblem().empty();
}

std::string KeyValue::DocumentProblem() const {
  if (payload.view().size() <= storage::rdb::kFooterSize || type() != storage::rdb::kTypeModule) return "";
  const PayloadReader value(payload.view(), &payload);
  if (storage::rdb::ModuleName(value.module_id()) != "ReJSON-RL") return "";
  const SpillingHeap heap(payload.view().size() > SpillingHeap::kSmallPayloadBytes);
  storage::PayloadStorage decoded;
  const absl::Status status = storage::DecodeDumpPayload(payload.view(), &decoded).status();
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
  for (const Key& key : keys) requests.emplace_back(key, Words{"DUMP", key.name}).spool = true;
  RETURN_IF_ERROR(servers.Execute(requests));
  for (const Request& request : requests) RETURN_IF_ERROR(StatusOf(request.address, request.reply));
  ASSIGN_OR_RETURN(const std::vector<int64_t> times, ReadExpiries(servers, keys));
  std::vector<KeyValue> values;
  values.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) values.push_back(KeyValue::Of(requests[i].reply, times[i]));
  return values;
}

}  // namespace skein::admin
