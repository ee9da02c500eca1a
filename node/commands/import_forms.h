// What Redis and Valkey log for their replicas and AOFs, but Skein's command table does not run as it is.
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
// Of a RESTORE that has failed, if that is the reason.
std::optional<UnsupportedTarget> TargetOfRestore(uint32_t db, Args argv);
// Of RENAME, RENAMENX or COPY whose source is missing. They are logged only if they succeed, so it has been skipped.
std::optional<UnsupportedTarget> TargetOfSkippedSource(uint32_t db, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_IMPORT_FORMS_H_
