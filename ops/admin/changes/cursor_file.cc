#include "ops/admin/changes/cursor_file.h"

#include <utility>

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<std::string> ReadCursorText(const std::string& path) {
  constexpr uint64_t kMaxBytes = uint64_t{64} << 20;
  return storage::RealFileSystem()->ReadFile(path, kMaxBytes);
}

absl::StatusOr<CursorFile> CursorFile::Open(const std::string& path) {
  if (path.empty()) return absl::InvalidArgumentError("--cursor-file needs a file name");
  absl::StatusOr<std::unique_ptr<storage::FileLock>> lock = storage::RealFileSystem()->Lock(path + ".lock");
  if (absl::IsFailedPrecondition(lock.status())) {
    return absl::FailedPreconditionError(path + " is in use by another process; give each consumer its own file");
  }
  if (!lock.ok()) return absl::FailedPreconditionError("cannot use the cursor file: " + Message(lock.status()));
  CursorFile file;
  file.path_ = path;
  file.lock_ = *std::move(lock);
  return file;
}

void CursorFile::Add(const std::string& cursor, uint64_t offset) {
  constexpr size_t kMaxPending = 16;
  if (std::exchange(newest_, cursor) == cursor) return;
  if (pending_.size() == kMaxPending) pending_.pop_back();
  pending_.push_back({cursor, offset});
}

absl::Status CursorFile::Update(LineOutput& output) {
  if (pending_.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t delivered, output.Delivered());
  std::string cursor;
  for (; !pending_.empty() && pending_.front().offset <= delivered; pending_.pop_front()) {
    cursor = std::move(pending_.front().cursor);
  }
  return cursor.empty() ? absl::OkStatus() : storage::RealFileSystem()->ReplaceFile(path_, cursor + "\n");
}

}  // namespace skein::admin
