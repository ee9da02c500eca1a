// The file named by --cursor-file. The saved cursor is never ahead of the output that the consumer has received. Used
// by one thread.
#ifndef SKEIN_OPS_ADMIN_CHANGES_CURSOR_FILE_H_
#define SKEIN_OPS_ADMIN_CHANGES_CURSOR_FILE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "ops/admin/changes/line_output.h"
#include "storage/base/file.h"

namespace skein::admin {

// NotFound if there is no such file.
absl::StatusOr<std::string> ReadCursorText(const std::string& path);

class CursorFile {
 public:
  // Takes the lock PATH.lock. FailedPrecondition if another process has it, or the folder is not writable.
  static absl::StatusOr<CursorFile> Open(const std::string& path);

  // Notes a cursor that may be saved once the output has been delivered up to `offset`.
  void Add(const std::string& cursor, uint64_t offset);
  // Saves the newest cursor that may be saved.
  absl::Status Update(LineOutput& output);
  bool current() const { return pending_.empty(); }

 private:
  struct Pending {
    std::string cursor;
    uint64_t offset;
  };

  std::string path_;
  std::unique_ptr<storage::FileLock> lock_;
  std::string newest_;
  std::deque<Pending> pending_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_CURSOR_FILE_H_
