#include "storage/folder/known_snapshots.h"

#include <sys/stat.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

constexpr char kKnownSnapshotsHeader[] = "skein-snapshots 1", kStoppedWord[] = "stopped ";
constexpr uint64_t kMaxSnapshotRecordBytes = 4096;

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

struct Inode {
  int64_t written_ns = 0, changed_ns = 0;  // mtime and ctime
  std::string attributes = {};             // the other things whose change advances ctime
};

// Returns an empty description if the file is missing.
Inode InodeOf(const std::string& path) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0) return {};
  const auto nanos = [](const timespec& time) { return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec; };
  return {nanos(info.st_mtim), nanos(info.st_ctim),
          absl::StrCat(info.st_mode, " ", info.st_uid, " ", info.st_gid, " ", info.st_nlink)};
}

// Whether the RDB file has been written again with the same bytes since `note`, the lines of its lock file. No checksum
// can show that, so the times do. They only ever cause a refusal, and they count only if the files beside it have kept
// theirs, which rules out a copy or a chown of the directory.
bool WasPutBack(const std::string& rdb_path, const std::string& list_path, const std::vector<std::string>& note) {
  const Inode rdb = InodeOf(rdb_path), list = InodeOf(list_path), lock = InodeOf(SnapshotClaim::LockOf(rdb_path));
  if (note.size() != 4 || note[2] != absl::StrCat(list.written_ns)) return false;
  if (int64_t noted = 0; absl::SimpleAtoi(note[1], &noted) && rdb.written_ns > noted) return true;
  // cp -p changes nothing but ctime.
  const int64_t noted_at = lock.written_ns;
  return rdb.changed_ns > noted_at && std::max(list.changed_ns, lock.changed_ns) <= noted_at &&
         rdb.attributes == note[3];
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
  if (list_path_.empty() || !fs_->Exists(list_path_).value_or(false)) return std::string();
  absl::StatusOr<std::string> text = fs_->ReadFile(list_path_, kMaxSnapshotRecordBytes);
  return text.ok() && !text->starts_with(kKnownSnapshotsHeader) ? std::string() : text;
}

absl::Status KnownSnapshots::Write(const std::string& lines) const {
  // A crash may have left the last rename of the RDB file unsynced, and the predecessor must be listed until then.
  if (absl::Status status = fs_->SyncDir(DirName(rdb_path_)); !status.ok()) return status;
  return fs_->ReplaceFile(list_path_, absl::StrCat(kKnownSnapshotsHeader, "\n", lines));
}

absl::Status KnownSnapshots::Record(const std::string& more) const {
  const absl::StatusOr<std::string> line = SnapshotLine(fs_, rdb_path_);
  if (!line.ok()) return line.status();
  if (absl::Status status = Write(*line + more); !status.ok() || line->empty()) return status;
  // A note that is lost or torn matches no file, and the list then decides alone.
  const Inode rdb = InodeOf(rdb_path_);
  const std::string note =
      absl::StrCat(*line, rdb.written_ns, "\n", InodeOf(list_path_).written_ns, "\n", rdb.attributes);
  const auto file = fs_->Open(SnapshotClaim::LockOf(rdb_path_), FileSystem::Mode::kReplace);
  if (file.ok()) (*file)->WriteAt(0, note).IgnoreError();
  return absl::OkStatus();
}

absl::StatusOr<SnapshotFacts> KnownSnapshots::Find() const {
  const absl::StatusOr<std::string> list = Read();
  if (!list.ok()) return list.status();
  SnapshotFacts facts{.tracked = !list->empty()};
  if (const size_t at = list->find(kStoppedWord); at != list->npos) {
    if (Lsn sum = 0; absl::SimpleAtoi(list->substr(at + sizeof kStoppedWord - 1), &sum)) facts.stopped_at = sum;
  }
  if (rdb_path_.empty()) return facts;
  const std::string note = fs_->ReadFile(SnapshotClaim::LockOf(rdb_path_), kMaxSnapshotRecordBytes).value_or("");
  if (list->empty() && note.empty()) return facts;
  const absl::StatusOr<std::string> line = SnapshotLine(fs_, rdb_path_);
  if (!line.ok()) return line.status();
  if (line->empty()) return facts;
  facts.listed = ListsSnapshot(*list, *line);
  facts.foreign = facts.tracked && !facts.listed;
  facts.noted = note.starts_with(*line);
  facts.put_back = facts.listed && facts.noted && WasPutBack(rdb_path_, list_path_, absl::StrSplit(note, '\n'));
  return facts;
}

absl::Status KnownSnapshots::Adopt(bool create) const {
  if (list_path_.empty() || !fs_->Exists(DirName(list_path_)).value_or(false)) return absl::OkStatus();
  const absl::StatusOr<std::string> list = Read();
  return !list.ok() || (list->empty() && !create) ? list.status() : Record("");
}

absl::Status KnownSnapshots::Prepare() const {
  if (list_path_.empty()) return absl::OkStatus();
  const absl::StatusOr<std::string> line = SnapshotLine(fs_, rdb_path_);
  return line.ok() ? Write(*line) : line.status();
}

absl::Status KnownSnapshots::NoteStop(Lsn sum_of_ends) const {
  const absl::StatusOr<SnapshotFacts> facts = Find();
  if (!facts.ok() || !facts->tracked || facts->foreign || facts->put_back) return facts.status();
  return Record(absl::StrCat(kStoppedWord, sum_of_ends, "\n"));
}

absl::Status KnownSnapshots::LinkInto(const std::string& aof_dir) const {
  if (list_path_.empty()) return absl::OkStatus();
  const absl::Status linked = fs_->Link(list_path_, JoinPath(aof_dir, list_path_.substr(list_path_.rfind('/') + 1)));
  return absl::IsNotFound(linked) ? absl::OkStatus() : linked;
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
