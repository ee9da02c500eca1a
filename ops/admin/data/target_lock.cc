#include "ops/admin/data/target_lock.h"

#include <unistd.h>

#include <algorithm>
#include <climits>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/links.h"

namespace skein::admin {
namespace {

constexpr std::string_view kLockPrefix = "skein-admin:";
constexpr int kStartingLockAttempts = 10;
constexpr int kEstablishedLockAttempts = 100;
constexpr unsigned kMaxLockBackoffMs = 100;

// With only the characters that CLIENT SETNAME accepts.
std::string HostForClientName() {
  char buffer[HOST_NAME_MAX + 1] = {};
  std::string host = gethostname(buffer, HOST_NAME_MAX) == 0 ? buffer : "unknown";
  std::ranges::replace_if(
      host, [](char c) { return c < '!' || c > '~'; }, '_');
  return host;
}

// The value of "field=value" in a line of CLIENT LIST. `start` is "field=".
std::string_view ClientField(std::string_view line, std::string_view start) {
  for (const std::string_view field : Split(line, " ")) {
    if (field.starts_with(start)) return field.substr(start.size());
  }
  return {};
}

}  // namespace

TargetLock::TargetLock(std::string_view command, bool dry_run, Output* output) : dry_run_(dry_run), output_(output) {
  // Two containers can have the same host name and process ID.
  name_ = fmt::format("{}{}:{}:pid-{}:{:08x}", kLockPrefix, command, HostForClientName(), getpid(), random_());
}

absl::Status TargetLock::Acquire(Connection& connection) {
  for (int left = established_ ? kEstablishedLockAttempts : kStartingLockAttempts;; --left) {
    RETURN_IF_ERROR(SetName(connection, name_));
    ASSIGN_OR_RETURN(const std::string other, FindOther(connection));
    if (other.empty()) return absl::OkStatus();
    // Two that start together may see each other. Both step back for a random time, so that one of them wins.
    RETURN_IF_ERROR(SetName(connection, ""));
    if (left == 1) return absl::FailedPreconditionError(other);
    RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(1 + random_() % kMaxLockBackoffMs)));
  }
}

absl::StatusOr<std::string> TargetLock::FindOther(Connection& connection) {
  ASSIGN_OR_RETURN(const std::string clients, CallIfAllowed(connection, {"CLIENT", "LIST", "TYPE", "normal"}));
  for (const std::string_view line : Split(clients, "\n")) {
    const std::string_view name = ClientField(line, "name=");
    if (!name.starts_with(kLockPrefix) || name == name_) continue;
    return fmt::format(
        "another import or restore is using the target: {0} is connected from {1} to {2}; wait for it or stop it. If "
        "its host is down, run CLIENT KILL NAME {0} on every primary",
        name, ClientField(line, "addr="), connection.address().Text());
  }
  return std::string();
}

absl::Status TargetLock::SetName(Connection& connection, std::string_view name) {
  return dry_run_ ? absl::OkStatus() : CallIfAllowed(connection, {"CLIENT", "SETNAME", name}).status();
}

absl::StatusOr<std::string> TargetLock::CallIfAllowed(Connection& connection, const Words& words) {
  ASSIGN_OR_RETURN(Reply reply, connection.Try(words));
  const absl::Status status = StatusOf(connection.address(), reply);
  if (status.ok()) return std::move(reply.text);
  if (absl::IsUnavailable(status)) return status;
  if (!std::exchange(warned_, true)) {
    output_->Warn(fmt::format(
        "warning: {}; without CLIENT {}, make sure yourself that no other import or restore uses the target",
        Message(status), words[1]));
  }
  return std::string();
}

absl::Status CheckNoRestore(Primaries& cluster) {
  const std::string prefix = fmt::format("{}restore:", kLockPrefix);
  for (const Primary& primary : cluster.all()) {
    const Reply clients = cluster.links().Call(primary.address, {"CLIENT", "LIST", "TYPE", "normal"}).value_or(Reply());
    for (const std::string_view line : Split(clients.text, "\n")) {
      const std::string_view name = ClientField(line, "name=");
      if (!name.starts_with(prefix)) continue;
      return absl::FailedPreconditionError(
          fmt::format("the cluster is being restored by {0}; try again afterwards. If its host is down, run CLIENT "
                      "KILL NAME {0} on every primary",
                      name));
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
