// The file of --logfile.
//
// Whoever rotates logs moves the file away and tells nobody. So before each line the name is looked up (one stat);
// where another file or none has it, it is opened anew, and the line goes there. Copying and truncating works as well:
// all is appended.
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
  // Opens the file; from then on standard error goes there too, so that what the runtime says of a crash is found
  // beside the rest. FailedPrecondition with the reason alone if it cannot be opened.
  static absl::StatusOr<std::unique_ptr<LogFile>> Open(std::string path);
  ~LogFile();

  // Lines that cannot be written (a full disk) are lost, and counted; the next one that can says how many. `format`
  // makes a line of a message.
  void Write(std::string_view message, absl::FunctionRef<std::string(std::string_view)> format);

 private:
  explicit LogFile(std::string path) : path_(std::move(path)) {}
  // False with errno set if there is no opening it; then lines go on where they went.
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
