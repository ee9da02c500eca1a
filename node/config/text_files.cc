#include "node/config/text_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "node/config/text.h"
#include "storage/base/utf8.h"

namespace skein::node {
namespace {

absl::Status FileError(std::string_view what, int error) {
  return absl::InternalError(Cat(what, ": ", strerror(error)));
}

// Returns the name of the call that failed, or null.
const char* WriteAndSync(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t n = write(fd, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return "write";
    text.remove_prefix(static_cast<size_t>(n));
  }
  return fsync(fd) == 0 ? nullptr : "fsync";
}

absl::Status SyncFolderOf(const std::string& path) {
  const std::string folder = path.substr(0, std::max<size_t>(path.rfind('/'), 1));
  const int fd = open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return FileError(folder, errno);
  const int synced = fsync(fd), error = errno;
  close(fd);
  return synced == 0 ? absl::OkStatus() : FileError(folder, error);
}

}  // namespace

absl::Status WithInvisibleCause(const absl::Status& error, std::string_view line) {
  const std::string found = storage::NameInvisibleCharacter(line);
  if (found.empty()) return error;
  return {error.code(),
          Cat(std::string(error.message()), ". The line contains ", found, ", which counts as part of a word")};
}

absl::Status ReplaceTextFile(const std::string& path, std::string_view text) {
  if (text.size() > kMaxTextFileBytes) {
    return absl::InternalError(
        Cat(path, " would be larger than ", kMaxTextFileBytes >> 20, " MiB, and could not be read"));
  }
  struct stat old {};
  // The new text may hold a password, so other users lose their access.
  const mode_t mode = stat(path.c_str(), &old) == 0 ? old.st_mode & 07770 : 0600;
  const std::string aside = Cat(path, ".rewrite-", gettid());
  const int fd = open(aside.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return FileError(aside, errno);
  // Keeping the owner would need the right to give files away.
  const char* failed = fchmod(fd, mode) == 0 ? WriteAndSync(fd, text) : "fchmod";
  int error = errno;
  if (close(fd) != 0 && failed == nullptr) failed = "close", error = errno;
  if (failed == nullptr && rename(aside.c_str(), path.c_str()) != 0) failed = "rename", error = errno;
  if (failed == nullptr) return SyncFolderOf(path);
  unlink(aside.c_str());
  return FileError(failed, error);
}

}  // namespace skein::node
