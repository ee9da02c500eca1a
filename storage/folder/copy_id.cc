#include "storage/folder/copy_id.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <charconv>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"

namespace skein::storage {
namespace {

constexpr char kCopyIdName[] = "copy-id";
constexpr size_t kCopyIdDigits = 16;

// In nanoseconds; 0 if it is not known.
uint64_t CreationTime(const std::string& path) {
  struct statx info {};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &info) != 0 || (info.stx_mask & STATX_BTIME) == 0) return 0;
  return static_cast<uint64_t>(info.stx_btime.tv_sec) * 1'000'000'000 + info.stx_btime.tv_nsec;
}

}  // namespace

absl::StatusOr<uint64_t> ReadCopyId(FileSystem* fs, const std::string& append_dir) {
  const std::string path = JoinPath(append_dir, kCopyIdName);
  const absl::StatusOr<std::string> text = fs->ReadFile(path, kCopyIdDigits + 1);
  if (!text.ok() && !absl::IsResourceExhausted(text.status())) return text.status();
  uint64_t random = 0;
  if (!text.ok() || text->size() != kCopyIdDigits + 1 ||
      std::from_chars(text->data(), &text->back(), random, 16).ptr != &text->back()) {
    return absl::NotFoundError(path + " is damaged");
  }
  const uint64_t id = random + CreationTime(path);
  return id != 0 ? id : 1;
}

absl::Status CreateCopyId(FileSystem* fs, const std::string& append_dir) {
  uint64_t random = 0;
  PCHECK(getrandom(&random, sizeof random, 0) == static_cast<ssize_t>(sizeof random));
  return fs->ReplaceFile(JoinPath(append_dir, kCopyIdName), absl::StrCat(absl::Hex(random, absl::kZeroPad16), "\n"));
}

absl::Status RemoveCopyId(FileSystem* fs, const std::string& append_dir) {
  const std::string path = JoinPath(append_dir, kCopyIdName);
  const absl::StatusOr<bool> exists = fs->Exists(path);
  if (!exists.ok() || !*exists) return exists.status();
  const absl::Status removed = fs->RemoveFile(path);
  return removed.ok() ? fs->SyncDir(append_dir) : removed;
}

}  // namespace skein::storage
