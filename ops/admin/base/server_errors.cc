#include "ops/admin/base/server_errors.h"

#include <string>

#include "absl/strings/cord.h"
#include "node/resp/client.h"

namespace skein::admin {
namespace {

struct ServerErrorRow {
  std::string_view first_words;
  ServerError error;
};

// The first row that matches applies. tests/e2e/admin/test_admin_server_errors.py sends each row to the subcommands.
constexpr ServerErrorRow kServerErrors[] = {
    {"ASK", ServerError::kTemporary},
    {"BUSY", ServerError::kTemporary},
    {"CLUSTERDOWN", ServerError::kTemporary},
    {"LOADING", ServerError::kTemporary},
    {"MASTERDOWN", ServerError::kTemporary},
    {"MOVED", ServerError::kTemporary},
    {"NOMASTERLINK", ServerError::kTemporary},
    {"NOREPLICAS", ServerError::kTemporary},
    {"READONLY You can't write against a standby", ServerError::kRejected},
    {"READONLY", ServerError::kTemporary},
    {"TRYAGAIN", ServerError::kTemporary},
    {"UNBLOCKED", ServerError::kTemporary},
    {"INDOUBT", ServerError::kInDoubt},
    {"ERR max number of clients", ServerError::kClientLimit},
    {"DENIED", ServerError::kDenied},
    {"NOAUTH", ServerError::kDenied},
    {"NOPERM", ServerError::kDenied},
    {"WRONGPASS", ServerError::kDenied},
    {"ERR unknown command", ServerError::kUnsupported},
    {"ERR unknown subcommand", ServerError::kUnsupported},
    {"ERR", ServerError::kRejected},
    {"NOHISTORY", ServerError::kNoHistory},
    {"MISCONF", ServerError::kFault},
    {"OOM", ServerError::kFault},
};

// The payload of a status under this name is one byte, the ServerError.
constexpr char kServerErrorPayload[] = "skein/server-error";

absl::Status ClassifiedStatus(absl::StatusCode code, const std::string& message, ServerError error) {
  absl::Status status(code, message);
  status.SetPayload(kServerErrorPayload, absl::Cord(std::string(1, static_cast<char>(error))));
  return status;
}

}  // namespace

ServerError ErrorOf(const Reply& reply) {
  if (!reply.is_error()) return ServerError::kNone;
  for (const auto& [words, error] : kServerErrors) {
    if (reply.text == words || (reply.text.starts_with(words) && reply.text[words.size()] == ' ')) return error;
  }
  return ServerError::kFault;
}

ServerError ErrorOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kServerErrorPayload);
  return payload.has_value() ? static_cast<ServerError>((*payload)[0]) : ServerError::kNone;
}

absl::Status StatusOf(const Address& address, const Reply& reply) {
  const ServerError error = ErrorOf(reply);
  if (error == ServerError::kNone) return absl::OkStatus();
  const bool passes =
      error == ServerError::kTemporary || error == ServerError::kInDoubt || error == ServerError::kClientLimit;
  return ClassifiedStatus(passes ? absl::StatusCode::kUnavailable : absl::StatusCode::kAborted,
                          address.Text() + ": " + node::WithoutEchoedArguments(reply.text), error);
}

absl::Status WithMessage(const absl::Status& status, std::string_view message) {
  return ClassifiedStatus(status.code(), std::string(message), ErrorOf(status));
}

absl::Status OutlastingFaults(const absl::Status& status) {
  if (ErrorOf(status) != ServerError::kFault) return status;
  return ClassifiedStatus(absl::StatusCode::kUnavailable, std::string(status.message()), ServerError::kFault);
}

bool IsPermanentRefusal(const absl::Status& status) {
  const ServerError error = ErrorOf(status);
  return absl::IsUnauthenticated(status) || error == ServerError::kDenied || error == ServerError::kUnsupported;
}

bool IsDefiniteRefusal(const absl::Status& status) {
  return absl::IsUnauthenticated(status) || absl::IsAborted(status) || ErrorOf(status) == ServerError::kTemporary;
}

}  // namespace skein::admin
