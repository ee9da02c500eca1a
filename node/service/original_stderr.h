// Keeps standard error open during startup, because `logfile` redirects it and a refusal must reach whoever started the
// node.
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

  // Prints the refusal, unless standard error is still the same file.
  void Refuse(const std::string& why) const;
  void Close();

 private:
  int fd_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_ORIGINAL_STDERR_H_
