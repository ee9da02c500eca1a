// Classifies the error replies of Skein, Redis and Valkey. Every decision to retry after an error reply is based on
// this classification.
#ifndef SKEIN_OPS_ADMIN_BASE_SERVER_ERRORS_H_
#define SKEIN_OPS_ADMIN_BASE_SERVER_ERRORS_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "ops/admin/base/access.h"
#include "ops/admin/base/reply.h"

namespace skein::admin {

enum class ServerError : uint8_t {
  kNone,         // The reply is not an error, or the status does not come from a reply.
  kTemporary,    // A failover, restart, migration or script has kept the command from running.
  kInDoubt,      // The cause is temporary too, but the command may have taken effect.
  kClientLimit,  // The server has too many clients, and closes this connection.
  kDenied,       // The login or its permissions are insufficient.
  kUnsupported,  // The server does not have the command.
  kRejected,     // The arguments are invalid, or do not fit the server's state.
  kNoHistory,    // A change feed cannot continue from the given position.
  kFault,        // The server lacks memory or a working disk, or the error code is unknown.
};

ServerError ErrorOf(const Reply& reply);
// The class of the reply from which StatusOf has made this status.
ServerError ErrorOf(const absl::Status& status);

// Converts an error reply to a status: Unavailable if the error clears without operator action, and otherwise Aborted.
absl::Status StatusOf(const Address& address, const Reply& reply);
// Replaces the message of an error, and keeps its code and class.
absl::Status WithMessage(const absl::Status& status, std::string_view message);
// Converts a kFault error to Unavailable, so that it is retried too. A tool that follows a cluster waits out such
// faults, because it can continue after a repair or a failover.
absl::Status OutlastingFaults(const absl::Status& status);

// Whether the server would refuse the command in any state of the cluster. Such a refusal ends every retry loop,
// including those that also retry errors that are not temporary.
bool IsPermanentRefusal(const absl::Status& status);
// Whether the server has answered that it has not run the command.
bool IsDefiniteRefusal(const absl::Status& status);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_SERVER_ERRORS_H_
