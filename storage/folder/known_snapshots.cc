#include "storage/folder/known_snapshots.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "storage/folder/layout.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

constexpr std::string_view kKnownSnapshotsHeader = "skein-snapshots 1 ";
constexpr UnixMillis kFileTimeToleranceMs = 1000;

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

// Whether a list that was modified at that time is the file that the node wrote, or a copy that has kept its time.
bool HasOriginalTime(const std::string& list, UnixMillis modified) {
  const size_t start = kKnownSnapshotsHeader.size();
  UnixMillis written = 0;
  return absl::SimpleAtoi(list.substr(start, list.find('\n') - start), &written) &&
         written > modified - kFileTimeToleranceMs && written < modified + kFileTimeToleranceMs;
}

}  // namespace

KnownSnapshots::KnownSnapshots(FileSystem* fs, const std::string& dir, const std::string& aof_dir,
                               const std::string& rdb_name)
    : fs_(fs),
      rdb_path_(rdb_name.empty() ? "" : JoinPath(dir, rdb_name)),
      list_path_(rdb_name.empty() ? "" : JoinPath(aof_dir, rdb_name + ".checksums")) {}

KnownSnapshots::KnownSnapshots(const DataSetOptions& options)
    : KnownSnapshots(FileSystemOf(options), options.dir, AppendDir(options), options.save.rdb_name) {}

absl::StatusOr<std::string> KnownSnapshots::Read() const {
  constexpr uint64_t kMaxListBytes = 4096;
  if (list_path_.empty() || !fs_->Exists(list_path_).value_or(false)) return std::string();
  absl::StatusOr<std::string> text = fs_->ReadFile(list_path_, kMaxListBytes);
  return text.ok() && !text->starts_with(kKnownSnapshotsHeader) ? std::string() : text;
}

absl::Status KnownSnapshots::Write(const std::string& lines) const {
  // A crash may have left the last rename of the RDB file unsynced, and the predecessor must be listed until then.
  if (absl::Status status = fs_->SyncDir(DirName(rdb_path_)); !status.ok()) return status;
  return fs_->ReplaceFile(list_path_, absl::StrCat(std::string(kKnownSnapshotsHeader), WallClock(), "\n", lines));
}

absl::StatusOr<SnapshotOrigin> KnownSnapshots::Origin(UnixMillis last_write, UnixMillis saved) const {
  const absl::StatusOr<std::string> list = Read();
  if (!list.ok()) return list.status();
  if (list->empty()) return SnapshotOrigin::kUntracked;
  const absl::StatusOr<std::string> line = SnapshotLine(fs_, rdb_path_);
  if (!line.ok()) return line.status();
  if (line->empty()) return SnapshotOrigin::kUntracked;
  const UnixMillis listed = fs_->ModifiedAt(list_path_), modified = fs_->ModifiedAt(rdb_path_);
  // If the list has been copied without its time, so has the RDB file.
  const bool times_kept = listed == 0 || HasOriginalTime(*list, listed);
  const bool rewritten = times_kept && modified > listed && modified >= last_write;
  const UnixMillis changed = fs_->ChangedAt(rdb_path_);
  // The latest snapshot may have been put back. A modification time can also have been in the future from the start.
  if (ListsSnapshot(*list, *line))
    return rewritten && modified <= changed ? SnapshotOrigin::kDoubtful : SnapshotOrigin::kOwn;
  // An older snapshot may have been restored while the node was running.
  if (changed != 0 && changed < last_write)
    return saved + kFileTimeToleranceMs > listed ? SnapshotOrigin::kStray : SnapshotOrigin::kDoubtful;
  const bool list_untouched = times_kept && fs_->ChangedAt(list_path_) < listed + kFileTimeToleranceMs;
  return rewritten || list_untouched ? SnapshotOrigin::kRestored : SnapshotOrigin::kDoubtful;
}

absl::Status KnownSnapshots::Adopt(bool create) const {
  if (list_path_.empty() || !fs_->Exists(DirName(list_path_)).value_or(false)) return absl::OkStatus();
  const absl::StatusOr<std::string> list = Read();
  if (!list.ok() || (list->empty() && !create)) return list.status();
  const absl::StatusOr<std::string> line = SnapshotLine(fs_, rdb_path_);
  return line.ok() ? Write(*line) : line.status();
}

absl::Status KnownSnapshots::Expect(const std::string& next) const {
  const absl::StatusOr<std::string> list = Read();
  if (!list.ok() || list->empty()) return list.status();
  const absl::StatusOr<std::string> present = SnapshotLine(fs_, rdb_path_), coming = SnapshotLine(fs_, next);
  if (!present.ok()) return present.status();
  if (!coming.ok()) return coming.status();
  return Write((ListsSnapshot(*list, *present) ? *present : "") + *coming);
}

}  // namespace skein::storage
