#include "storage/folder/copy_id.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include <charconv>
#include <fstream>
#include <memory>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"

namespace skein::storage {
namespace {

constexpr char kCopyIdName[] = "copy-id";
constexpr char kInMemoryMarkName[] = "copy-in-memory";
constexpr char kCopyTimeSuffix[] = ".created";
constexpr char kUnsyncedMarkName[] = "copy-unsynced";
constexpr char kClosedMark[] = "closed\n";
constexpr size_t kCopyIdDigits = 16, kMaxMarkBytes = 128;

// In nanoseconds; 0 if it is not known.
uint64_t CreationTime(const std::string& path) {
  struct statx info {};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &info) != 0 || (info.stx_mask & STATX_BTIME) == 0) return 0;
  return static_cast<uint64_t>(info.stx_btime.tv_sec) * 1'000'000'000 + info.stx_btime.tv_nsec;
}

// The creation time that went into the ID whose file at `path` has the content `text`. Release 0.5.0 did not save it.
std::optional<uint64_t> SavedCreationTime(FileSystem* fs, const std::string& path, const std::string& text) {
  const std::string saved = fs->ReadFile(path + kCopyTimeSuffix, kMaxMarkBytes).value_or("");
  uint64_t time = 0;
  return saved.starts_with(text) && absl::SimpleAtoi(saved.substr(text.size()), &time) ? std::optional(time)
                                                                                       : std::nullopt;
}

// The content of an open mark. If the kernel does not show its boot ID, every process counts as another boot.
const std::string& ThisBoot() {
  static const std::string boot = [] {
    std::string id;
    std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
    return (id.empty() ? absl::StrCat(RandomCopyId()) : id) + "\n";
  }();
  return boot;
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
  const uint64_t created = CreationTime(path), saved = SavedCreationTime(fs, path, *text).value_or(created);
  const uint64_t id = random + (created != 0 && saved != 0 ? created : saved);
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
  if (ReadCopyId(fs, append_dir).value_or(0) == id &&
      SavedCreationTime(fs, path, fs->ReadFile(path, kMaxMarkBytes).value_or("")) == CreationTime(path)) {
    return fs->SyncDir(append_dir);  // An earlier attempt may have ended before this.
  }
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(aside, FileSystem::Mode::kReplace);
  if (!file.ok()) return file.status();
  const uint64_t created = CreationTime(aside);
  const std::string text = absl::StrCat(absl::Hex(id - created, absl::kZeroPad16), "\n");
  absl::Status status = (*file)->WriteAt(0, text);
  if (status.ok()) status = (*file)->Sync();
  if (status.ok()) status = fs->Rename(aside, path);
  if (status.ok()) status = fs->SyncDir(append_dir);
  return status.ok() ? fs->ReplaceFile(path + kCopyTimeSuffix, absl::StrCat(text, created, "\n")) : status;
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

bool IsMarkedUnsynced(const DataSetOptions& options) {
  return FileSystemOf(options)->Exists(NodeFilePath(options, kUnsyncedMarkName)).value_or(false);
}

bool MayHaveLostUnsynced(const DataSetOptions& options) {
  const absl::StatusOr<std::string> mark =
      FileSystemOf(options)->ReadFile(NodeFilePath(options, kUnsyncedMarkName), kMaxMarkBytes);
  return mark.ok() ? *mark != kClosedMark && *mark != ThisBoot() : !absl::IsNotFound(mark.status());
}

absl::Status MarkUnsynced(const DataSetOptions& options, UnsyncedMark mark) {
  FileSystem* const fs = FileSystemOf(options);
  const std::string path = NodeFilePath(options, kUnsyncedMarkName);
  if (mark != UnsyncedMark::kNone) return fs->ReplaceFile(path, mark == UnsyncedMark::kOpen ? ThisBoot() : kClosedMark);
  if (!IsMarkedUnsynced(options)) return absl::OkStatus();
  const absl::Status removed = fs->RemoveFile(path);
  return removed.ok() ? fs->SyncDir(options.dir) : removed;
}

}  // namespace skein::storage
