// DUMP and RESTORE: values as serialized by the RDB format. RESTORE logs the payload of a collection, but
// the bytes of a string.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "node/api/allocation_check.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/families.h"
#include "node/commands/generic/generic.h"
#include "node/commands/key_specs.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"
#include "node/migration/slot_migrations.h"
#include "storage/base/copy_once.h"
#include "storage/base/limits.h"
#include "storage/base/wall_clock.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/restore_effects.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::IntText;
using storage::Key;
using storage::kNoExpiry;
using storage::RdbItem;
using storage::UnixMillis;

// A value that was compressed may be larger than its payload. So much is taken whatever proto-max-bulk-len says: it may
// come from a node where more is allowed.
constexpr uint64_t kLeastRestored = uint64_t{512} << 20;

// The options of RESTORE.
struct Options {
  bool replace = false, absolute = false;
  int64_t idle_seconds = -1, frequency = -1;  // -1: not given
  std::optional<MigrateAttempt> attempt;
};

bool IsAsking(const Call& call) { return (call.spec->flags & kFlagAsking) != 0; }

// Reads the options from argv[4] on. False: the error has been written.
bool ParseOptions(Call& call, Options* o) {
  for (size_t i = 4; i < call.argv.size(); ++i) {
    const std::string_view word = call.argv[i];
    const bool more = i + 1 < call.argv.size();
    int64_t* number = nullptr;
    if (IsWord(word, "replace")) {
      o->replace = true;
    } else if (IsWord(word, "absttl")) {
      o->absolute = true;
    } else if (i + 2 < call.argv.size() && IsAsking(call) && IsWord(word, "attempt") &&
               MigrateAttempt::Parse(call.argv[i + 1], call.argv[i + 2]).has_value()) {
      o->attempt = MigrateAttempt::Parse(call.argv[i + 1], call.argv[i + 2]);
      i += 2;
    } else if (more && o->frequency < 0 && IsWord(word, "idletime")) {
      number = &o->idle_seconds;
    } else if (more && o->idle_seconds < 0 && IsWord(word, "freq")) {
      number = &o->frequency;
    } else {
      call.reply->SyntaxError();
      return false;
    }
    if (number == nullptr) continue;
    if (!ParseInt64(call.argv[++i], number)) {
      call.reply->NotAnInteger();
      return false;
    }
    if (number == &o->idle_seconds && *number < 0) {
      call.reply->Error("ERR Invalid IDLETIME value, must be >= 0");
      return false;
    }
    if (number == &o->frequency && (*number < 0 || *number > 255)) {
      call.reply->Error("ERR Invalid FREQ value, must be >= 0 and <= 255");
      return false;
    }
  }
  return true;
}

// The time that the argument means, kNoExpiry for 0. False: the error has been written.
bool ParseTtl(Call& call, bool absolute, UnixMillis* at) {
  int64_t ttl;
  if (!ParseInt64(call.argv[2], &ttl)) {
    call.reply->NotAnInteger();
    return false;
  }
  if (ttl < 0) {
    call.reply->Error("ERR Invalid TTL value, must be >= 0");
    return false;
  }
  *at = kNoExpiry;
  if (ttl == 0) return true;
  const UnixMillis now = call.shard->now();
  // Redis wraps around here: the key is gone. That is nobody's wish.
  if (!absolute && ttl > std::numeric_limits<int64_t>::max() - now) {
    InvalidExpireTime(call);
    return false;
  }
  *at = absolute ? ttl : now + ttl;
  return true;
}

// DUMP runs on a loop, so it spends little time on long strings. A sparse one must fit in proto-max-bulk-len.
storage::CompressionEffort DumpEffort(const Entry& entry) {
  if (entry.type() == storage::ValueType::kString && entry.memory_usage() < entry.string_size() / 2) return {};
  return {.quick_above = entry.type() == storage::ValueType::kModule ? size_t{4} << 20 : size_t{16} << 20};
}

void RunDump(Call& call) {
  const Entry* entry = FindToRead(call, call.key(1));
  if (entry == nullptr) return call.reply->Null();
  if (!CheckAddressSpace(call, MemoryToSerialize(*entry))) return;
  IntText scratch;
  RdbItem item;
  storage::SetValue(*entry, &scratch, &item);
  const storage::Backlen backlen = storage::BacklenNamed(call.config->rdb_listpack_backlen);
  call.reply->Bulk(storage::EncodeDumpPayload(item, {.valkey = call.config->rdb_dialect == "valkey",
                                                     .compress = call.config->rdbcompression,
                                                     .effort = DumpEffort(*entry),
                                                     .backlen = backlen}));
}

// Gives up the memory of a large payload on the way, so that the value is never held more than twice.
void Store(Call& call, const Key& key, const RdbItem& item, storage::PayloadStorage* decoded, UnixMillis expire_at) {
  const std::string_view payload = call.argv[3];
  const bool in_payload = item.entry == nullptr && item.string.data() != decoded->bytes.data();
  const bool needed = in_payload || !decoded->has_large_lzf;
  if (!needed && call.shard->effect_log().IsDisposable(payload)) storage::Discard(payload);
  const std::string_view kept = needed ? payload : std::string_view();
  if (item.entry == nullptr) {
    return storage::RestoreString(call.shard->context(), call.caller.db, key, item.string, expire_at,
                                  /*decoded=*/!in_payload, kept);
  }
  storage::RestoreValue(call.shard->context(), call.caller.db, key, decoded->entry.release(), expire_at, "restore",
                        kept);
}

// A key of a slot that is being imported must not displace other keys. False: an error has been written.
bool HasRoomToImport(Call& call, const Key& key, const RdbItem& item) {
  const bus::Topology* const topology = call.loop == nullptr ? nullptr : call.loop->topology();
  if (topology == nullptr || topology->importing.empty()) return true;
  const uint64_t bytes = key.bytes.size() + (item.entry != nullptr ? item.entry->memory_usage() : item.string.size());
  const absl::Status room =
      call.node->migrations()->AdmitKey(*topology, *call.config, storage::SlotIn(call.caller.db, key.slot), bytes);
  if (!room.ok()) call.reply->Error("OOM " + std::string(room.message()));
  return room.ok();
}

// The source of a migration may have given this request up. False: an error has been written.
bool IsCurrentAttempt(Call& call, const Key& key, const Options& o) {
  const bool clustered = IsAsking(call) && call.loop != nullptr && call.loop->topology() != nullptr;
  if (!clustered && !o.attempt.has_value()) return true;
  const absl::Status admitted = clustered
                                    ? call.node->migrations()->attempts().Admit(
                                          *call.node->topology(), storage::SlotIn(call.caller.db, key.slot), o.attempt)
                                    : absl::FailedPreconditionError("this node does not import the slot");
  if (!admitted.ok()) call.reply->Error("ERR " + std::string(admitted.message()));
  return admitted.ok();
}

// Decompressing a payload must not exhaust the address space.
uint64_t LongestDecodedString(std::string_view payload) {
  constexpr size_t kBestLzfRatio = 88;
  if (payload.size() * kBestLzfRatio < storage::kLargeAllocation || !storage::IsAddressSpaceLimited())
    return UINT64_MAX;
  return std::max(
      {payload.size(), storage::kLargeAllocation, storage::MeasureAddressSpace() / storage::kCopiesOfWrite});
}

void RunRestore(Call& call) {
  Options o;
  if (!ParseOptions(call, &o)) return;
  const Key key = call.key(1);
  const uint32_t db = call.caller.db;
  if (!IsCurrentAttempt(call, key, o)) return;
  if (!o.replace && FindToWrite(call, key) != nullptr) {
    return call.reply->Error("BUSYKEY Target key name already exists.");
  }
  UnixMillis expire_at;
  if (!ParseTtl(call, o.absolute, &expire_at)) return;
  storage::PayloadStorage decoded;
  const uint64_t most = std::clamp(call.config->proto_max_bulk_len, kLeastRestored, storage::kMaxString);
  const uint64_t fitting = std::min(most, LongestDecodedString(call.argv[3]));
  if (call.loop != nullptr) ++call.loop->stats().payloads_checked;
  const absl::StatusOr<RdbItem> item =
      storage::DecodeDumpPayload(call.argv[3], &decoded, fitting, call.shard->effect_log().IsDisposable(call.argv[3]));
  if (absl::IsOutOfRange(item.status())) {
    if (fitting < most) return call.reply->Error(AllocationError(MemoryToWrite(fitting, 1)));
    return call.reply->Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
  if (absl::IsUnimplemented(item.status())) {
    constexpr size_t kShown = 100;
    return call.reply->Error("ERR cannot restore key '" + absl::CHexEscape(std::string(key.bytes.substr(0, kShown))) +
                             "': " + std::string(item.status().message()) + "; leave this key out");
  }
  if (!item.ok()) return call.reply->Error("ERR " + std::string(item.status().message()));
  if (item->entry != nullptr && !MayLogNew(call, storage::RowOf(storage::RestoreVerbOf(*item->entry)).level)) return;
  const UnixMillis now = call.shard->now();
  if (expire_at != kNoExpiry && expire_at <= now) {
    // Over before it began. Without REPLACE there is nothing to delete.
    call.shard->Delete(db, key, "del", /*lazy=*/true);
    return call.reply->Ok();
  }
  if (!HasRoomToImport(call, key, *item)) return;
  // A compressed payload can be far smaller than its value.
  if (!CheckAddressSpace(
          call, item->entry != nullptr ? MemoryToSerialize(*item->entry) : MemoryToWrite(item->string.size(), 1)))
    return;
  Store(call, key, *item, &decoded, expire_at);
  const bool lfu = UsesLfu(*call.config);
  if (lfu ? o.frequency >= 0 : o.idle_seconds >= 0) {
    const auto use = lfu ? storage::KeyUse::Frequency(static_cast<uint8_t>(o.frequency))
                         : storage::KeyUse::Idle(static_cast<uint64_t>(o.idle_seconds));
    // The commands of a Redis primary or AOF run at time 0.
    call.shard->access().Set(db, key, use.ToAccess(now != 0 ? now : storage::WallClock(), call.config->access_rule()));
  }
  call.reply->Ok();
}

// ---- The rows -----------------------------------------------------------------------------------------------------

constexpr uint32_t kRestoreFlags = kFlagWrite | kFlagDenyOom, kRestoreAcl = kAclKeyspace | kAclDangerous;

constexpr CommandSpec kSerializationCommands[] = {
    OnKeys("dump", 2, kFlagReadonly, kAclKeyspace, RunDump, kKeyRoAccess),
    OnKeys("restore", -4, kRestoreFlags, kRestoreAcl, RunRestore, kKeyOwUpdate),
    // As RESTORE, and served for a slot that is being taken over, without ASKING.
    OnKeys("restore-asking", -4, kRestoreFlags | kFlagAsking, kRestoreAcl, RunRestore, kKeyOwUpdate),
};

}  // namespace

std::span<const CommandSpec> SerializationCommands() { return kSerializationCommands; }

}  // namespace skein::node
