#include "ops/admin/data/target.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/search_indexes.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"

namespace skein::admin {
namespace {

// If this fails, the server gets no complete command, because the connection is then closed.
absl::Status SendPayload(const storage::RdbLargeValue& value, Connection& connection) {
  constexpr uint64_t kPieceBytes = uint64_t{1} << 20;
  std::string piece(1, static_cast<char>(value.type));
  uint64_t checksum = 0;
  const auto queue = [&] {
    checksum = storage::RdbCrc64(checksum, piece);
    connection.QueueRaw(piece);
  };
  queue();
  for (uint64_t sent = 0; sent < value.size; sent += piece.size()) {
    piece.resize(std::min(kPieceBytes, value.size - sent));
    ASSIGN_OR_RETURN(const size_t read, value.file->ReadAt(value.offset + sent, piece.data(), piece.size()));
    if (read == 0) return absl::DataLossError("the file became shorter while it was read");
    piece.resize(read);
    queue();
    RETURN_IF_ERROR(connection.Flush());
  }
  piece.resize(sizeof(value.payload_version));
  storage::PutLittle(piece.data(), value.payload_version);
  queue();
  piece.resize(sizeof(checksum));
  storage::PutLittle(piece.data(), checksum);
  connection.QueueRaw(piece);
  return absl::OkStatus();
}

// Replaces the empty payload of a RESTORE by `size` bytes that `send` writes.
Request WithStreamedPayload(Request request, uint64_t size, std::function<absl::Status(Connection&)> send) {
  constexpr std::string_view kEmpty = "$0\r\n";
  const size_t at = request.bytes.rfind(kEmpty);
  request.send_rest = [send = std::move(send),
                       tail = request.bytes.substr(at + kEmpty.size())](Connection& connection) {
    RETURN_IF_ERROR(send(connection));
    connection.QueueRaw(tail);
    return absl::OkStatus();
  };
  request.bytes.replace(at, std::string::npos, fmt::format("${}\r\n", size));
  return request;
}

}  // namespace

uint64_t PayloadSize(const storage::RdbLargeValue& value) { return 1 + value.size + storage::rdb::kFooterSize; }

void Demand::Add(const Key& key, uint64_t bytes) {
  bytes_by_slot[whole.contains(key.db) ? storage::WholeSlot(key.db) : key.slot()] += bytes;
  databases.insert(key.db);
  ++keys;
}

uint64_t Demand::BytesIn(const Slots& slots) const {
  uint64_t bytes = 0;
  for (size_t slot = 0; slot < slots.size(); ++slot) bytes += slots[slot] ? bytes_by_slot[slot] : 0;
  return bytes;
}

bool AddLibrary(std::string_view source, storage::Libraries* libraries) {
  std::shared_ptr<const std::string>& code = (*libraries)[std::string(storage::LibraryName(source))];
  const auto before = std::exchange(code, std::make_shared<const std::string>(source));
  return before == nullptr || *before == source;
}

absl::StatusOr<Primaries> OpenPrimaries(std::string_view operand, const Arguments& arguments, Side side) {
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(operand, arguments, side));
  return OpenPrimaries(std::move(cluster));
}

absl::StatusOr<Primaries> OpenPrimaries(Cluster cluster) {
  const std::string operand = cluster.entry().Text();
  if (const Slots unassigned = ~cluster.map().Assigned(); unassigned.any()) {
    return absl::FailedPreconditionError(fmt::format(
        "the cluster of {} has no owner for slots {}; create or repair it first", operand, RangesText(unassigned)));
  }
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(cluster.entry(), {"INFO", "server"}));
  const std::string version = InfoField(info.text, "redis_version");
  const int major = RedisVersion(info.text).first;
  if (major < 5) {
    return absl::FailedPreconditionError(
        fmt::format("{} runs Redis {}, but 5.0 or later is required; restore its RDB files instead", operand, version));
  }
  Primaries primaries(std::move(cluster), /*before_7=*/major < 7);
  RETURN_IF_ERROR(primaries.Refresh());
  return primaries;
}

absl::StatusOr<Target> Target::Open(std::string_view operand, const Arguments& arguments) {
  ASSIGN_OR_RETURN(Primaries primaries, OpenPrimaries(operand, arguments, Side::kTarget));
  if (!primaries.is_skein()) {
    return absl::FailedPreconditionError(
        fmt::format("the target's primary {} is not a Skein node; check the order of the operands",
                    primaries.all()[0].address.Text()));
  }
  for (const Reply& info : primaries.CallAll({"CLUSTER", "INFO"}).value_or(std::vector<Reply>())) {
    if (InfoField(info.text, "cluster_standby_role") == "standby")
      return absl::FailedPreconditionError("the target is a standby, which refuses writes; name its source instead");
  }
  // If CONFIG is disabled or denied, the default is assumed.
  constexpr uint64_t kDefaultLimit = uint64_t{512} << 20;
  uint64_t max_payload = UINT64_MAX;
  const auto replies = primaries.CallAll({"CONFIG", "GET", "proto-max-bulk-len", "client-query-buffer-limit"});
  for (const Reply& reply : replies.value_or(std::vector<Reply>(1))) {
    for (const std::string_view name : {"proto-max-bulk-len", "client-query-buffer-limit"}) {
      max_payload = std::min(max_payload, ops::ParseNumber(reply.Field(name).text).value_or(kDefaultLimit));
    }
  }
  return Target(std::move(primaries), max_payload);
}

absl::Status Target::Lock(std::string_view command, bool dry_run, Output* output) {
  lock_ = std::make_unique<TargetLock>(command, dry_run, output);
  primaries_.links().CheckNewConnections([lock = lock_.get()](Connection& link) { return lock->Acquire(link); });
  // All tools ask the primaries in the same order, so the first primary decides between two that start together.
  RETURN_IF_ERROR(primaries_.Refresh());
  lock_->set_established();
  return absl::OkStatus();
}

absl::Status Target::CheckEmpty(std::string_view advice) {
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, primaries_.CallAll({"INFO", "keyspace"}));
  ASSIGN_OR_RETURN(const std::vector<Reply> lists, primaries_.CallAll({"FUNCTION", "LIST"}));
  uint64_t keys = 0;
  for (const Reply& info : infos) {
    for (const auto& [db, count] : KeysByDatabase(info.text)) keys += count;
  }
  if (keys > 0) return absl::FailedPreconditionError(fmt::format("the target has {}; {}", Count(keys, "key"), advice));
  if (std::ranges::any_of(lists, [](const Reply& list) { return !list.elements.empty(); })) {
    return absl::FailedPreconditionError(fmt::format("the target has function libraries; {}", advice));
  }
  ASSIGN_OR_RETURN(const bool has_indexes, HasSearchIndexes(primaries_));
  if (has_indexes) return absl::FailedPreconditionError(fmt::format("the target has search indexes; {}", advice));
  return absl::OkStatus();
}

absl::Status Target::CheckDatabases(const Demand& demand) {
  const bool sharded = primaries_.sharded();
  uint32_t highest = 0;
  for (const uint32_t db : demand.databases) {
    if (!sharded || !demand.whole.contains(db)) highest = db;
  }
  // SELECT would take such a number for the ID of a whole database.
  if (highest >= storage::kWholeDatabase) {
    return absl::FailedPreconditionError(
        fmt::format("the target has no database {}; choose another with --db", highest));
  }
  for (const Primary& primary : primaries_.all()) {
    const absl::Status status = primaries_.links().Call(primary.address, {"PING"}, highest).status();
    if (sharded && highest != 0 && absl::IsFailedPrecondition(status)) {
      return absl::FailedPreconditionError(
          fmt::format("{}, or run skein-admin database {} {} whole", Message(status), primary.address.Text(), highest));
    }
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::Status Target::CheckMemory(const Demand& demand, bool keeps_data) {
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, primaries_.CallAll({"INFO", "memory"}));
  for (size_t i = 0; i < infos.size(); ++i) {
    const Primary& primary = primaries_.all()[i];
    const std::string_view setting = InfoNumber(infos[i].text, "maxmemory") > 0 ? "maxmemory" : "total_system_memory";
    const auto limit = static_cast<uint64_t>(InfoNumber(infos[i].text, setting));
    const uint64_t needed = demand.BytesIn(primary.claim.owned);
    const auto kept =
        static_cast<uint64_t>(keeps_data && primary.Keys() > 0 ? InfoNumber(infos[i].text, "used_memory") : 0);
    if (limit > 0 && needed > 0 && needed + kept > limit) {
      const std::string besides = kept > 0 ? " in addition to the " + SizeText(kept) + " that it uses" : "";
      return absl::FailedPreconditionError(
          fmt::format("{} would receive about {}{}, but its {} is {}; add memory or primaries, or pass --ignore-memory",
                      primary.address.Text(), SizeText(needed), besides, setting, SizeText(limit)));
    }
  }
  return absl::OkStatus();
}

absl::Status Target::CheckPayload(const Key& key, uint64_t bytes) const {
  if (bytes <= max_payload_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("{} is serialized to {} bytes, but the target accepts {}; raise its proto-max-bulk-len and "
                  "client-query-buffer-limit",
                  key.Text(), bytes, max_payload_));
}

absl::Status Target::CheckMayRestore(const Key& key) {
  RETURN_IF_ERROR(primaries_.RefreshIfDue());
  for (const Primary& primary : primaries_.all()) {
    // The TTL is invalid. Permissions are checked before it is parsed, and before any redirection.
    Request probe(primary.address, key.db, {"RESTORE", key.name, "-1", "", "REPLACE"});
    Request* const requests[] = {&probe};
    RETURN_IF_ERROR(primaries_.links().Exchange(requests));
    if (const absl::Status status = StatusOf(primary.address, probe.reply); IsPermanentRefusal(status)) {
      return absl::FailedPreconditionError(Message(status) + "; the target must allow RESTORE for all keys");
    }
  }
  return absl::OkStatus();
}

Request Target::Restore(const Key& key, storage::UnixMillis expire_at, std::string_view payload) {
  const std::string time = std::to_string(expire_at == storage::kNoExpiry ? 0 : expire_at);
  return Request(key, {"RESTORE", key.name, time, payload, "REPLACE", "ABSTTL"});
}

Request Target::Restore(const Key& key, storage::UnixMillis expire_at, const storage::RdbLargeValue& value) {
  return WithStreamedPayload(Restore(key, expire_at, ""), PayloadSize(value),
                             [value](Connection& connection) { return SendPayload(value, connection); });
}

Request Target::Restore(const Key& key, storage::UnixMillis expire_at, const SpooledBytes& payload) {
  if (payload.view().size() <= SpooledBytes::kPieceBytes) return Restore(key, expire_at, payload.view());
  return WithStreamedPayload(Restore(key, expire_at, ""), payload.view().size(), [&payload](Connection& connection) {
    return payload.Stream(payload.view(), [&](std::string_view piece) {
      connection.QueueRaw(piece);
      return connection.Flush();
    });
  });
}

absl::Status Target::Write(std::span<const Key> keys, std::span<Request> requests) {
  RETURN_IF_ERROR(primaries_.Execute(requests));
  for (size_t i = 0; i < requests.size(); ++i) {
    if (!requests[i].reply.is_error()) continue;
    return absl::AbortedError(
        fmt::format("{} refused {}: {}", requests[i].address.Text(), keys[i].Text(), requests[i].reply.text));
  }
  return absl::OkStatus();
}

absl::Status Target::LoadLibraries(const storage::Libraries& libraries, std::string_view policy) {
  const std::string payload = storage::EncodeLibrariesPayload(libraries);
  ASSIGN_OR_RETURN(const std::vector<Reply> dumps, primaries_.CallAll({"FUNCTION", "DUMP"}));
  if (std::ranges::count(dumps, payload, &Reply::text) == std::ssize(dumps)) return absl::OkStatus();
  return primaries_.CallAll({"FUNCTION", "RESTORE", payload, policy}).status();
}

absl::Status Target::AwaitReplicas(std::chrono::milliseconds timeout) {
  const std::string milliseconds = std::to_string(std::max<int64_t>(1, timeout.count()));
  std::vector<Request> requests;
  std::vector<int64_t> wanted;
  for (const Primary& primary : primaries_.all()) {
    const auto replicas = static_cast<int64_t>(primary.Replicas().size());
    if (replicas == 0) continue;
    // WAIT covers the writes of its own connection.
    for (const uint32_t db : primaries_.links().Databases(primary.address)) {
      requests.emplace_back(primary.address, db, Words{"WAIT", std::to_string(replicas), milliseconds});
      wanted.push_back(replicas);
    }
  }
  std::vector<Request*> pending;
  pending.reserve(requests.size());
  for (Request& request : requests) pending.push_back(&request);
  RETURN_IF_ERROR(primaries_.links().Exchange(pending));
  for (size_t i = 0; i < requests.size(); ++i) {
    const Reply& reply = requests[i].reply;
    if (absl::Status status = StatusOf(requests[i].address, reply); IsPermanentRefusal(status)) return status;
    if (reply.is_error() || reply.integer < wanted[i]) {
      return absl::UnavailableError(
          fmt::format("a replica of {} has not confirmed the latest writes", requests[i].address.Text()));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<SlotChanges> Target::TakeChanges() {
  if (primaries_.evicted() == 0) return primaries_.TakeChanges();
  return absl::ResourceExhaustedError("the target has reached maxmemory and evicted keys; add memory or primaries");
}

}  // namespace skein::admin
