// Temporary files in TMPDIR, which have no name and vanish with the process. Each is used by one thread.
#ifndef SKEIN_OPS_ADMIN_BASE_SCRATCH_FILE_H_
#define SKEIN_OPS_ADMIN_BASE_SCRATCH_FILE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/base/file.h"

namespace skein::admin {

std::string ScratchFolder();
// Adds advice to the error of a failed write in ScratchFolder().
absl::Status ScratchError(const absl::Status& status);

class ScratchFile {
 public:
  static absl::StatusOr<std::unique_ptr<ScratchFile>> Create();
  ~ScratchFile();
  ScratchFile(const ScratchFile&) = delete;
  ScratchFile& operator=(const ScratchFile&) = delete;

  absl::Status Append(std::string_view bytes);
  // Fails unless all these bytes have been appended.
  absl::Status Read(uint64_t offset, void* to, size_t size);
  // Maps the first `size` bytes, which need not exist yet. The mapping may outlive this object.
  absl::StatusOr<std::shared_ptr<char>> Map(size_t size) const;
  // Drops the resident pages of all mappings that Map has created. The pages keep their contents, and are read back
  // when they are accessed. Any thread may call this.
  static void ReleaseMappedPages();
  uint64_t size() const { return size_; }
  storage::File* file() const { return file_.get(); }
  int fd() const { return fd_; }
  // A path by which this process can reopen the file.
  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_); }

 private:
  explicit ScratchFile(int fd) : fd_(fd) {}

  const int fd_;
  std::unique_ptr<storage::File> file_;
  uint64_t size_ = 0;
};

// For structures in files that only this process reads.
template <typename T>
std::string_view BytesOf(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof(value)};
}

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_SCRATCH_FILE_H_
