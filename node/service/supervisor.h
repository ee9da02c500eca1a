// What a service manager is told of the start and the end of the node (supervised).
// Sources: sd_notify(3), the protocol of $NOTIFY_SOCKET; upstart's "expect stop".
#ifndef SKEIN_NODE_SERVICE_SUPERVISOR_H_
#define SKEIN_NODE_SERVICE_SUPERVISOR_H_

#include <condition_variable>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

namespace skein::node {

// "systemd", "upstart" or "no", for INFO. Any thread.
const char* SupervisedBy();

// The main thread's.
class Supervisor {
 public:
  // `supervised` as the directive has it. auto: systemd if $NOTIFY_SOCKET is set, upstart if $UPSTART_JOB is. With
  // upstart the process stops itself in here, and goes on when upstart has seen that.
  explicit Supervisor(std::string_view supervised);
  ~Supervisor();
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;

  // Whether there is one: then the process stays in the foreground.
  bool present() const { return present_; }
  // Why there is none although the directive asks for one; for the log. Empty: all is well.
  const std::string& complaint() const { return complaint_; }

  // Until Ready, systemd is told that the start takes as long as it takes (data is being read); its own limit, 90 s as
  // a rule, would end a node with much data again and again. Starts a thread.
  void Loading();
  void Ready(std::string_view status);
  // The node will not start; `systemctl status` shows why.
  void Refused(std::string_view why);
  void Stopping();

 private:
  // "KEY=value" lines, in one datagram.
  void Notify(const std::string& state);
  void EndLoading();

  bool present_ = false;
  std::string socket_;  // of systemd; '@' begins a name that is not in the file system
  std::string complaint_;
  std::mutex mutex_;
  std::condition_variable loaded_;
  bool loading_ = false;
  std::thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_SUPERVISOR_H_
