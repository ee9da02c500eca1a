// Keeps a second import or restore away from a target, without storing anything in it.
#ifndef SKEIN_OPS_ADMIN_DATA_TARGET_LOCK_H_
#define SKEIN_OPS_ADMIN_DATA_TARGET_LOCK_H_

#include <random>
#include <string>
#include <string_view>

#include "ops/admin/base/connection.h"
#include "ops/admin/base/output.h"
#include "ops/admin/data/primaries.h"

namespace skein::admin {

// The lock on a node is a connection with a special name, so it ends with the process. Each new connection takes the
// name first and reads CLIENT LIST second: of two tools, at least one sees the other.
class TargetLock {
 public:
  // `command` becomes part of the name. A dry run looks for others but takes no name. `output` outlives this object.
  TargetLock(std::string_view command, bool dry_run, Output* output);

  // For every new connection, before it is used. FailedPrecondition if another tool has the node. If the user may not
  // set or list names, it warns and succeeds.
  absl::Status Acquire(Connection& connection);
  // Call once all primaries are locked. After a reconnect, Acquire then waits for a tool that is starting to give up.
  void set_established() { established_ = true; }

 private:
  // Describes the other tool, or returns an empty string.
  absl::StatusOr<std::string> FindOther(Connection& connection);
  absl::Status SetName(Connection& connection, std::string_view name);
  // The text of the reply. Empty if the command is denied or disabled.
  absl::StatusOr<std::string> CallIfAllowed(Connection& connection, const Words& words);

  const bool dry_run_;
  Output* const output_;
  std::random_device random_;
  std::string name_;
  bool established_ = false;
  bool warned_ = false;
};

// FailedPrecondition if a restore has the lock. Primaries that do not list their clients are passed over.
absl::Status CheckNoRestore(Primaries& cluster);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_TARGET_LOCK_H_
