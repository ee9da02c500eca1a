// The file of --logfile.
//
// Log rotation renames the file without notifying the process. The path is therefore checked with stat before each
// line, and reopened if it is missing or names another file. copytruncate also works, because all writes append.
#ifndef SKEIN_NODE_LOG_LOG_FILE_H_
#define SKEIN_NODE_LOG_LOG_FILE_H_

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace skein::node {

// One thread at a time.
class LogFile {
 public:
  // Opens the file and redirects standard error to it, so that crash messages of the runtime appear in the log. On
  // failure, returns FailedPrecondition whose message is only the reason.
  static absl::StatusOr<std::unique_ptr<LogFile>> Open(std::string path);
  ~LogFile();

  // Lines that cannot be written, for example to a full disk, are dropped; the next successful write reports their
  // number. `format` turns a message into a log line.
  void Write(std::string_view message, absl::FunctionRef<std::string(std::string_view)> format);

 private:
  explicit LogFile(std::string path) : path_(std::move(path)) {}
  // On failure, returns false with errno set and keeps the previous file open.
  bool Reopen();
  bool Moved() const;
  bool Append(std::string_view text);

  const std::string path_;
  int fd_ = -1;
  dev_t device_ = 0;
  ino_t inode_ = 0;
  uint64_t lost_ = 0;
  int lost_why_ = 0;  // errno
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_LOG_FILE_H_
