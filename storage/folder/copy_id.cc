#include "storage/folder/copy_id.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <charconv>
#include <memory>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"

namespace skein::storage {
namespace {

constexpr char kCopyIdName[] = "copy-id";
constexpr char kInMemoryMarkName[] = "copy-in-memory";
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

uint64_t RandomCopyId() {
  uint64_t random = 0;
  PCHECK(getrandom(&random, sizeof random, 0) == static_cast<ssize_t>(sizeof random));
  return random != 0 ? random : 1;
}

// ReplaceFile cannot do this, because the content depends on the new file's creation time.
absl::Status WriteCopyId(FileSystem* fs, const std::string& append_dir, uint64_t id) {
  const std::string path = JoinPath(append_dir, kCopyIdName), aside = path + ".tmp";
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(aside, FileSystem::Mode::kReplace);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->WriteAt(0, absl::StrCat(absl::Hex(id - CreationTime(aside), absl::kZeroPad16), "\n"));
  if (status.ok()) status = (*file)->Sync();
  if (status.ok()) status = fs->Rename(aside, path);
  return status.ok() ? fs->SyncDir(append_dir) : status;
}

absl::Status RemoveCopyId(FileSystem* fs, const std::string& append_dir) {
  const std::string path = JoinPath(append_dir, kCopyIdName);
  const absl::StatusOr<bool> exists = fs->Exists(path);
  if (!exists.ok()) return exists.status();
  // An earlier attempt may have removed the file without syncing the directory.
  if (!*exists) return fs->Exists(append_dir).value_or(true) ? fs->SyncDir(append_dir) : absl::OkStatus();
  const absl::Status removed = fs->RemoveFile(path);
  return removed.ok() ? fs->SyncDir(append_dir) : removed;
}

bool IsMarkedInMemory(const DataSetOptions& options) {
  return FileSystemOf(options)->Exists(NodeFilePath(options, kInMemoryMarkName)).value_or(false);
}

absl::Status MarkInMemory(const DataSetOptions& options, bool in_memory) {
  if (IsMarkedInMemory(options) == in_memory) return absl::OkStatus();
  FileSystem* const fs = FileSystemOf(options);
  const std::string path = NodeFilePath(options, kInMemoryMarkName);
  const absl::Status changed = in_memory ? fs->Open(path, FileSystem::Mode::kReplace).status() : fs->RemoveFile(path);
  return changed.ok() ? fs->SyncDir(options.dir) : changed;
}

}  // namespace skein::storage
