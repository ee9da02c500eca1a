#include "storage/folder/known_snapshots.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

constexpr std::string_view kKnownSnapshotsHeader = "skein-snapshots 1\n";
constexpr uint64_t kMaxKnownSnapshotsSize = 4096;

std::string ListOf(const std::string& path) { return path + ".checksums"; }

// Returns an empty string if the list is missing or is not understood.
absl::StatusOr<std::string> ReadKnownSnapshots(FileSystem* fs, const std::string& path) {
  absl::StatusOr<std::string> text = fs->ReadFile(ListOf(path), kMaxKnownSnapshotsSize);
  if (absl::IsNotFound(text.status()) || (text.ok() && !text->starts_with(kKnownSnapshotsHeader))) return std::string();
  return text;
}

// Returns the line of a file in the list, or an empty string if the file is missing. The start of an RDB file has the
// time of the save, and its end has the checksum of all data.
absl::StatusOr<std::string> SnapshotLine(FileSystem* fs, const std::string& path) {
  constexpr uint64_t kSampleBytes = 64 << 10;
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kRead);
  if (absl::IsNotFound(file.status())) return std::string();
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  std::string line = absl::StrCat(*size), sample(std::min(*size, kSampleBytes), '\0');
  for (const uint64_t offset : {uint64_t{0}, *size - sample.size()}) {
    if (const auto read = (*file)->ReadAt(offset, sample.data(), sample.size()); !read.ok()) return read.status();
    absl::StrAppend(&line, " ", Crc32c(sample));
  }
  return line + "\n";
}

bool ListsSnapshot(const std::string& list, const std::string& line) { return list.find("\n" + line) != list.npos; }

}  // namespace

absl::StatusOr<SnapshotOrigin> OriginOfSnapshot(FileSystem* fs, const std::string& path) {
  const absl::StatusOr<std::string> list = ReadKnownSnapshots(fs, path);
  if (!list.ok()) return list.status();
  if (list->empty()) return SnapshotOrigin::kUntracked;
  const absl::StatusOr<std::string> line = SnapshotLine(fs, path);
  if (!line.ok()) return line.status();
  if (line->empty()) return SnapshotOrigin::kUntracked;
  return ListsSnapshot(*list, *line) ? SnapshotOrigin::kOwn : SnapshotOrigin::kForeign;
}

absl::Status AdoptSnapshot(FileSystem* fs, const std::string& path, bool create) {
  const absl::StatusOr<std::string> list = ReadKnownSnapshots(fs, path);
  if (!list.ok() || (list->empty() && !create)) return list.status();
  const absl::StatusOr<std::string> line = SnapshotLine(fs, path);
  if (!line.ok()) return line.status();
  const std::string wanted = std::string(kKnownSnapshotsHeader) + *line;
  if (wanted == *list) return absl::OkStatus();
  // A crash may have left the rename of this file unsynced, and the list must outlast its predecessor.
  if (absl::Status status = fs->SyncDir(DirName(path)); !status.ok()) return status;
  return fs->ReplaceFile(ListOf(path), wanted);
}

absl::Status ExpectSnapshot(FileSystem* fs, const std::string& path, const std::string& next) {
  const absl::StatusOr<std::string> list = ReadKnownSnapshots(fs, path);
  if (!list.ok() || list->empty()) return list.status();
  const absl::StatusOr<std::string> present = SnapshotLine(fs, path), coming = SnapshotLine(fs, next);
  if (!present.ok()) return present.status();
  if (!coming.ok()) return coming.status();
  if (absl::Status status = fs->SyncDir(DirName(path)); !status.ok()) return status;
  const std::string predecessor = ListsSnapshot(*list, *present) ? *present : "";
  return fs->ReplaceFile(ListOf(path), std::string(kKnownSnapshotsHeader) + predecessor + *coming);
}

}  // namespace skein::storage
