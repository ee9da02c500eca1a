#include "node/to_redis/dialect.h"

#include <utility>

#include "fmt/format.h"
#include "storage/base/user_data.h"
#include "storage/keyspace/module_entry.h"

namespace skein::node {
namespace {

constexpr int kFirstValkeyWithFieldTtl = 9;

std::string_view FeatureOfVersion(int version) {
  if (version == storage::kRdbVersionOfTimedFields) return "hash field TTLs need Redis 8.0 or Valkey 9";
  if (version == storage::kRdbVersionOfProducers) return "idempotent producers (XADD IDMP, XCFGSET) need Redis 8.6";
  return "entries released by XNACK need Redis 8.8";
}

absl::Status ReplicaCannotHold(std::string_view key, std::string_view why) {
  return absl::FailedPreconditionError(fmt::format(
      "the replica cannot hold key {}: {}; delete the key or use such a replica", storage::QuoteUserData(key), why));
}

}  // namespace

absl::Status LacksModule(storage::ModuleId module, std::string_view key) {
  return absl::FailedPreconditionError(
      fmt::format("the replica cannot hold key {}: it lacks the {} module; delete the keys of this type, or load the "
                  "module and run REPLICAOF NO ONE and then REPLICAOF on the replica",
                  storage::QuoteUserData(key), storage::ModuleOf(module).name));
}

Dialect Dialect::Of(const ReplconfOptions& options) {
  Dialect dialect{.replica = options.port.has_value() && !options.rdb_only};
  if (options.database_ids) dialect.whole_databases = WholeDatabases::kById;
  // A backup tool that announces no capability would silently drop the keys of a whole database
  // whose names hash to other nodes. redis-cli and replicas always announce a capability with rdb-only.
  if (options.rdb_only && !options.any_capability) dialect.whole_databases = WholeDatabases::kRefused;
  if (!dialect.replica) return dialect;
  dialect.valkey = options.valkey_major != 0;
  if (dialect.valkey) {
    dialect.valkey_9_1 = std::pair(options.valkey_major, options.valkey_minor) >= std::pair(9, 1);
    dialect.version = options.valkey_major >= kFirstValkeyWithFieldTtl ? storage::kRdbVersionOfTimedFields
                                                                       : storage::kRdbVersionOfActiveTimes;
  } else if (!options.rdb_channel) {
    dialect.version = storage::kRdbVersion;
  }
  return dialect;
}

absl::Status Dialect::Require(int needed, std::string_view key) const {
  if (needed <= version) return absl::OkStatus();
  return ReplicaCannotHold(key, FeatureOfVersion(needed));
}

absl::Status Dialect::Require(const storage::RdbItem& item) const {
  if (replica && item.type == storage::ValueType::kModule) {
    const storage::ModuleId module = storage::ModuleEntry::IdOf(*item.entry);
    if (missing_modules[static_cast<size_t>(module)]) return LacksModule(module, item.key);
    const storage::ModuleFormat format = storage::ModuleEntry::FormatOf(*item.entry);
    const auto why = storage::ModuleEntry::TypeOf(*item.entry).Incompatibility(format, valkey);
    if (why) return ReplicaCannotHold(item.key, *why);
  }
  // Redis 8.8, which the long form crashes, gets an older version after a failed load and without repl-rdb-channel.
  const bool guessed = replica && !valkey && version < storage::kRdbVersionOfReleasedEntries;
  if (guessed && configured_backlen != storage::Backlen::kLong && storage::DependsOnBacklen(item)) {
    return ReplicaCannotHold(item.key,
                             "a stream field or value of 16378, 2097146 or 268435450 bytes needs Redis 8.8, unless "
                             "this node has rdb-listpack-backlen long");
  }
  return Require(storage::RequiredRdbVersion(item), item.key);
}

storage::Backlen Dialect::backlen() const {
  if (!replica) return configured_backlen;
  // A Redis before 8.8 rejects the RDB's version before it reads a listpack.
  const bool is_short = valkey ? valkey_9_1 : version >= storage::kRdbVersionOfReleasedEntries;
  return is_short ? storage::Backlen::kShort : storage::Backlen::kLong;
}

std::string Dialect::RdbHead() const {
  return valkey && version >= storage::kRdbVersionOfTimedFields ? "VALKEY080" : fmt::format("REDIS{:04}", version);
}

}  // namespace skein::node
