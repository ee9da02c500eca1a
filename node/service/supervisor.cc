#include "node/service/supervisor.h"

#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <cstring>

#include "node/util/valid_utf8.h"

namespace skein::node {
namespace {

// Each notification extends the start timeout by a minute, and is repeated well before that.
constexpr char kMoreTime[] = "EXTEND_TIMEOUT_USEC=60000000";
constexpr std::chrono::seconds kExtendInterval{15};

std::string Environment(const char* name) {
  const char* const value = getenv(name);
  return value != nullptr ? value : "";
}

std::atomic<const char*> supervised_by{"no"};

}  // namespace

const char* SupervisedBy() { return supervised_by; }

Supervisor::Supervisor(std::string_view supervised) {
  const std::string socket = Environment("NOTIFY_SOCKET"), job = Environment("UPSTART_JOB");
  const bool upstart = supervised == "upstart" || (supervised == "auto" && !job.empty());
  const bool systemd = supervised == "systemd" || (supervised == "auto" && !upstart && !socket.empty());
  if (upstart) {
    present_ = !job.empty();
    if (present_) {
      unsetenv("UPSTART_JOB");
      raise(SIGSTOP);
    } else {
      complaint_ = "'supervised upstart', but UPSTART_JOB is not set: no readiness notification will be sent";
    }
  } else if (systemd) {
    const bool usable =
        socket.size() > 1 && socket.size() <= sizeof(sockaddr_un::sun_path) && (socket[0] == '/' || socket[0] == '@');
    present_ = usable;
    if (usable) {
      socket_ = socket;
    } else if (socket.empty()) {
      complaint_ =
          "'supervised systemd', but NOTIFY_SOCKET is not set: no readiness notification will be sent; the unit needs "
          "Type=notify";
    } else {
      complaint_ = "NOTIFY_SOCKET=" + socket + " names no Unix socket: no readiness notification will be sent";
    }
  }
  if (present_) supervised_by = upstart ? "upstart" : "systemd";
}

Supervisor::~Supervisor() { EndLoading(); }

void Supervisor::Notify(const std::string& state) {
  if (socket_.empty()) return;
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  memcpy(address.sun_path, socket_.data(), socket_.size());
  if (socket_[0] == '@') address.sun_path[0] = '\0';
  // Whoever supervises may have gone: that is no reason to stop serving.
  (void)sendto(fd, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size()));
  close(fd);
}

absl::Status Supervisor::Loading() {
  if (socket_.empty()) return absl::OkStatus();
  const storage::MutexLock lock(&mutex_);
  loading_ = true;
  return thread_.Start("supervisor", [this] { ExtendStartTimeout(); });
}

void Supervisor::ExtendStartTimeout() {
  const storage::MutexLock lock(&mutex_);
  do {
    Notify(std::string("STATUS=Loading data\n") + kMoreTime);
    // A spurious wake-up only repeats the notification early.
    if (loading_) loaded_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + kExtendInterval);
  } while (loading_);
}

void Supervisor::EndLoading() {
  if (!thread_.joinable()) return;
  {
    const storage::MutexLock lock(&mutex_);
    loading_ = false;
  }
  loaded_.SignalAll();
  thread_.Join();
}

void Supervisor::Ready(std::string_view status) {
  EndLoading();
  Notify("READY=1\nSTATUS=" + std::string(status));
}

void Supervisor::Refused(std::string_view why) {
  EndLoading();
  constexpr size_t kMaxStatus = 2048;  // systemd drops datagrams above 4 KiB
  std::string line = ValidUtf8(why.substr(0, kMaxStatus));
  std::ranges::replace(line, '\n', ' ');
  Notify("STATUS=Refused to start: " + line);
}

void Supervisor::Stopping() { Notify("STOPPING=1\nSTATUS=Stopping"); }

}  // namespace skein::node
