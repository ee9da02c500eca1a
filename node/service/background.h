// Implements `daemonize yes`. The node continues in a child process, and the parent waits for the result of its
// startup.
#ifndef SKEIN_NODE_SERVICE_BACKGROUND_H_
#define SKEIN_NODE_SERVICE_BACKGROUND_H_

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace skein::node {

class Background {
 public:
  // For a node in the foreground, where Ready and Refuse do nothing.
  Background() = default;
  Background(Background&& other) noexcept : verdict_(std::exchange(other.verdict_, -1)) {}
  Background& operator=(Background&& other) noexcept {
    std::swap(verdict_, other.verdict_);
    return *this;
  }
  ~Background();

  // Forks, so the process must have only one thread. Returns in the child, which has a new session, `folder` as its
  // working directory, and /dev/null as its standard streams. The parent exits with 0 after Ready. Otherwise it prints
  // the message of Refuse to standard error and exits with the child's exit code.
  static absl::StatusOr<Background> Enter(const std::string& folder);

  // Reports a successful startup.
  void Ready() { Tell({}); }
  // Reports a failed startup. The caller then exits with its own exit code.
  void Refuse(std::string_view why) { Tell(why); }

 private:
  explicit Background(int verdict) : verdict_(verdict) {}
  void Tell(std::string_view why);

  int verdict_ = -1;  // pipe to the parent; carries "+" for Ready or an error message, then closes
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_BACKGROUND_H_
