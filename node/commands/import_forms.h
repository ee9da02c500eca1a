// Commands in the AOFs and replication streams of Redis and Valkey that Skein's command table cannot run directly.
#ifndef SKEIN_NODE_COMMANDS_IMPORT_FORMS_H_
#define SKEIN_NODE_COMMANDS_IMPORT_FORMS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/call.h"

namespace skein::node {

// TRIMSLOTS of Redis, and CLUSTER FLUSHSLOT, SYNCSLOTS and SETSLOT of Valkey. They run on every storage shard.
void RunLoggedTrimslots(Call& call);
void RunLoggedCluster(Call& call);

// The error for a command that Skein does not have. IsUnsupportedKey holds if it is on a type that Skein lacks.
absl::Status UnknownLoggedCommand(Args argv);

// A key that a logged command overwrites with a value that Skein lacks.
struct UnsupportedTarget {
  uint32_t db;
  std::string_view key;
  std::string why;
};
// The key of a RESTORE that failed because its type is unsupported.
std::optional<UnsupportedTarget> TargetOfRestore(uint32_t db, Args argv);
// The destination of a RENAME, RENAMENX or COPY whose source is missing. Only successful commands are logged, so the
// source must have been skipped.
std::optional<UnsupportedTarget> TargetOfSkippedSource(uint32_t db, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_IMPORT_FORMS_H_
