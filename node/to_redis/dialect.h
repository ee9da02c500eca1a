// What a client of SYNC can read, in the RDB and in the commands that follow. Pure.
#ifndef SKEIN_NODE_TO_REDIS_DIALECT_H_
#define SKEIN_NODE_TO_REDIS_DIALECT_H_

#include <bitset>
#include <cstdint>
#include <iterator>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/replconf_options.h"
#include "storage/modules/registry.h"
#include "storage/rdb/encoder.h"

namespace skein::node {

// Indexed by storage::ModuleId.
using ModuleSet = std::bitset<std::size(storage::kModuleRegistry)>;

// The FailedPrecondition for a key whose module the replica lacks.
absl::Status LacksModule(storage::ModuleId module, std::string_view key);

struct Dialect {
  // How the RDB names a whole database.
  enum class WholeDatabases : uint8_t { kByNumber, kById, kRefused };

  // Infers the dialect from REPLCONF. Releases of Redis 8 cannot be told apart, so they get the newest version first.
  static Dialect Of(const ReplconfOptions& options);

  // Returns FailedPrecondition, naming the key and the feature, if `needed` is above `version`.
  absl::Status Require(int needed, std::string_view key) const;
  // The same for the features that a value uses.
  absl::Status Require(const storage::RdbItem& item) const;
  // The error code that makes the client retry later. After ERR, a replica falls back to SYNC and retries without
  // delay.
  std::string RetryCode() const { return replica ? "NOMASTERLINK " : "ERR "; }
  // The first bytes of the RDB. A server that loads a file with them knows every feature up to `version`.
  std::string RdbHead() const;
  storage::Backlen backlen() const;

  bool replica = false;  // false for a tool such as redis-cli, which gets the node's usual RDB
  bool valkey = false;
  bool valkey_9_1 = false;  // the client is Valkey 9.1 or later
  // The features that the client supports, expressed as the Redis RDB version that introduced the newest of them
  // (storage/rdb/encoder.h).
  int version = storage::kRdbVersionOfReleasedEntries;
  WholeDatabases whole_databases = WholeDatabases::kByNumber;
  storage::Backlen configured_backlen = storage::Backlen::kAuto;  // rdb-listpack-backlen
  ModuleSet missing_modules = {};                                 // as found by a ModuleProbe
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_DIALECT_H_
