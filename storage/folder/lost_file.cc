#include "storage/folder/lost_file.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <vector>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/base/wall_clock.h"
#include "storage/log/records.h"
#include "storage/log/reset_mark.h"
#include "storage/log/slot_mark.h"

namespace skein::storage {
namespace {

constexpr int kLostNames = 1000;
constexpr std::string_view kLostHead = "lost-records-", kLostTail = ".aof", kLostAside = ".tmp";

// A name that nothing in `dir` has.
absl::StatusOr<std::string> FreePath(FileSystem* fs, const std::string& dir, uint32_t shard) {
  const std::string head = std::string(kLostHead) + std::to_string(WallClock() / 1000);
  for (int i = 1; i <= kLostNames; ++i) {
    const std::string path = JoinPath(dir, head + (i == 1 ? "" : "-" + std::to_string(i)) + "-shard-" +
                                               std::to_string(shard) + std::string(kLostTail));
    const absl::StatusOr<bool> exists = fs->Exists(path);
    if (!exists.ok()) return exists.status();
    if (!*exists) return path;
  }
  return absl::ResourceExhaustedError(dir + ": holds too many files of lost records; move some away");
}

absl::Status CopyLostRecords(absl::FunctionRef<absl::StatusOr<std::string_view>()> next, File* file,
                             const FileHeader& header, uint64_t* records) {
  const std::string head = EncodeFileHeader(header);
  if (absl::Status status = file->WriteAt(0, head); !status.ok()) return status;
  std::vector<RecordView> taken;
  for (uint64_t copied = 0;;) {
    const absl::StatusOr<std::string_view> bytes = next();
    if (!bytes.ok()) return bytes.status();
    if (bytes->empty()) return file->Sync();
    taken.clear();
    if (absl::Status status = TakeRecords(*bytes, header.start_lsn + copied, &taken, nullptr); !status.ok())
      return status;
    for (const RecordView& record : taken)
      *records +=
          record.header.kind == RecordKind::kData && !HasResetMark(record.body()) && !ReadSlotMark(record.body()) ? 1
                                                                                                                  : 0;
    if (absl::Status status = file->WriteAt(head.size() + copied, *bytes); !status.ok()) return status;
    copied += bytes->size();
  }
}

}  // namespace

absl::StatusOr<LostFile> WriteLostFile(FileSystem* fs, const std::string& dir, FileHeader header,
                                       absl::FunctionRef<absl::StatusOr<std::string_view>()> next) {
  const absl::StatusOr<std::string> path = FreePath(fs, dir, header.shard);
  if (!path.ok()) return path.status();
  const std::string aside = *path + std::string(kLostAside);
  LostFile lost;
  header.created = WallClock();
  const Reign random = NewReign(0, 0);
  std::memcpy(&header.salt, random.id.data(), sizeof(header.salt));
  absl::StatusOr<std::unique_ptr<File>> file = fs->Open(aside, FileSystem::Mode::kReplace);
  if (!file.ok()) return file.status();
  absl::Status status = CopyLostRecords(next, file->get(), header, &lost.records);
  file->reset();
  // Reigns and times say nothing to a person.
  if (status.ok() && lost.records == 0) {
    if (status = fs->RemoveFile(aside); !status.ok()) return status;
    return lost;
  }
  if (status.ok()) {
    KillPoint("lost.synced");
    status = fs->Rename(aside, *path);
  }
  if (!status.ok()) {
    fs->RemoveFile(aside).IgnoreError();  // the error that matters is the first one
    return status;
  }
  KillPoint("lost.renamed");
  if (status = fs->SyncDir(dir); !status.ok()) return status;
  KillPoint("lost.folder-synced");
  lost.path = *path;
  return lost;
}

void RemoveHalfLostRecords(FileSystem* fs, const std::string& dir) {
  const absl::StatusOr<std::vector<std::string>> names = fs->List(dir);
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    if (!name.starts_with(kLostHead) || !name.ends_with(std::string(kLostTail) + std::string(kLostAside))) continue;
    const absl::Status status = fs->RemoveFile(JoinPath(dir, name));
    if (!status.ok()) LOG(WARNING) << "could not remove " << status.message();
  }
}

}  // namespace skein::storage
