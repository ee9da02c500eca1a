// Keeps the original standard error open during startup, so that startup errors reach the terminal even after `logfile`
// has redirected it.
#ifndef SKEIN_NODE_SERVICE_ORIGINAL_STDERR_H_
#define SKEIN_NODE_SERVICE_ORIGINAL_STDERR_H_

#include <string>

namespace skein::node {

class OriginalStderr {
 public:
  OriginalStderr();
  ~OriginalStderr() { Close(); }
  OriginalStderr(const OriginalStderr&) = delete;
  OriginalStderr& operator=(const OriginalStderr&) = delete;

  // Prints the startup error, unless standard error has not been redirected.
  void Refuse(const std::string& why) const;
  void Close();

 private:
  int fd_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_ORIGINAL_STDERR_H_
