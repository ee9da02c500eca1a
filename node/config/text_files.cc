#include "node/config/text_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "bus/util/secret_text.h"
#include "bus/util/text_file.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

constexpr size_t kLargestFile = 16u << 20;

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

absl::StatusOr<std::string> ReadText(std::istream& in, const std::string& name) {
  std::string text;
  char block[65536];
  while (in.read(block, sizeof block), in.gcount() > 0) {
    text.append(block, static_cast<size_t>(in.gcount()));
    if (text.size() > kLargestFile) {
      return absl::InvalidArgumentError(Cat(name, ": larger than ", kLargestFile >> 20, " MiB"));
    }
  }
  if (const absl::Status status = bus::CleanText(&text); !status.ok()) {
    return absl::InvalidArgumentError(Cat(name, ": ", std::string(status.message())));
  }
  return text;
}

absl::StatusOr<std::string> ReadTextFile(const std::string& path, std::string_view what) {
  struct stat info {};
  if (stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode))
    return absl::NotFoundError(Cat(what, " '", path, "' is a directory"));
  std::ifstream in(path, std::ios::binary);
  if (!in) return absl::NotFoundError(Cat("can't open ", what, " '", path, "': ", strerror(errno)));
  return ReadText(in, path);
}

absl::Status WithInvisibleCause(const absl::Status& error, std::string_view line) {
  const std::string advice = bus::InvisibleCharacterAdvice(line);
  return advice.empty() ? error : absl::Status(error.code(), Cat(std::string(error.message()), ". ", advice));
}

absl::Status ReplaceTextFile(const std::string& path, std::string_view text) {
  if (text.size() > kLargestFile) {
    return absl::InternalError(Cat(path, " would be larger than ", kLargestFile >> 20, " MiB, and could not be read"));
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
