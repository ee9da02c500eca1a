// Notifies a service manager of startup and shutdown (the `supervised` directive).
// Sources: sd_notify(3), the protocol of $NOTIFY_SOCKET; upstart's "expect stop".
#ifndef SKEIN_NODE_SERVICE_SUPERVISOR_H_
#define SKEIN_NODE_SERVICE_SUPERVISOR_H_

#include <string>
#include <string_view>

#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

// "systemd", "upstart" or "no", for INFO. Any thread.
const char* SupervisedBy();

// Used only on the main thread.
class Supervisor {
 public:
  // `supervised` is the directive's value. "auto" selects upstart if $UPSTART_JOB is set, or else systemd if
  // $NOTIFY_SOCKET is. Under upstart, the constructor raises SIGSTOP and returns when upstart resumes the process.
  explicit Supervisor(std::string_view supervised);
  ~Supervisor();
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;

  // Whether a service manager was found. If so, the process stays in the foreground.
  bool present() const { return present_; }
  // A warning to log if the requested service manager was not found; otherwise empty.
  const std::string& complaint() const { return complaint_; }

  // Starts a thread that extends systemd's start timeout until Ready. The default of 90 s would repeatedly kill a node
  // that is loading a large data set.
  absl::Status Loading();
  void Ready(std::string_view status);
  // The node will not start; `systemctl status` shows why.
  void Refused(std::string_view why);
  void Stopping();

 private:
  // Sends `state`, which consists of "KEY=value" lines, in one datagram.
  void Notify(const std::string& state);
  void ExtendStartTimeout();
  void EndLoading();

  bool present_ = false;
  std::string socket_;  // systemd's socket; a leading '@' selects the abstract namespace
  std::string complaint_;
  storage::Mutex mutex_;
  storage::CondVar loaded_;
  bool loading_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_SUPERVISOR_H_
