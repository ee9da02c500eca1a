#include "storage/folder/ownership.h"

#include <limits.h>

#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "storage/base/runbook.h"
#include "storage/folder/layout.h"

namespace skein::storage {
namespace {

struct ProcessClaims {
  Mutex mutex;
  std::map<std::pair<FileSystem*, std::string>, std::weak_ptr<SnapshotClaim>> by_path ABSL_GUARDED_BY(mutex);
};

std::string LockOf(const std::string& path) { return path + ".lock"; }

absl::Status SnapshotInUse(const std::string& path) {
  return absl::FailedPreconditionError(path + ": is in use by another process (it holds " + LockOf(path) +
                                       "); stop that process, or choose another dir or dbfilename" +
                                       SeeRunbook("folder-in-use"));
}

constexpr size_t kMaxOwnerNames = 8;

// The first name is the oldest.
std::vector<std::string> RecordedAofOwner(const DataSetOptions& options) {
  const std::string text = FileSystemOf(options)->ReadFile(LockPath(options), kMaxOwnerNames * PATH_MAX).value_or("");
  return absl::StrSplit(text, '\n', absl::SkipEmpty());
}

std::string PathOfOwner(const DataSetOptions& options, std::string_view name, std::string owner,
                        const std::string& default_owner) {
  std::string plain = JoinPath(options.dir, name);
  if (owner == default_owner) return plain;
  std::ranges::replace(owner, '/', '-');
  std::string own = JoinPath(options.dir, owner + "." + std::string(name));
  const auto exists = [fs = FileSystemOf(options)](const std::string& path) { return fs->Exists(path).value_or(true); };
  // Releases before 0.6.0 always used the plain name. Such a file stays in use, unless it has a rightful owner here.
  const bool inherited = !exists(own) && exists(plain) && !exists(LockOf(JoinPath(options.dir, default_owner)));
  return inherited ? plain : own;
}

}  // namespace

std::shared_ptr<SnapshotClaim> SnapshotClaim::Of(FileSystem* fs, const std::string& path) {
  static ProcessClaims* const claims = new ProcessClaims;
  const MutexLock lock(&claims->mutex);
  std::erase_if(claims->by_path, [](const auto& entry) { return entry.second.expired(); });
  std::weak_ptr<SnapshotClaim>& known = claims->by_path[{fs, path}];
  std::shared_ptr<SnapshotClaim> claim = known.lock();
  if (claim == nullptr) known = claim = std::shared_ptr<SnapshotClaim>(new SnapshotClaim(fs, path));
  return claim;
}

absl::Status SnapshotClaim::CheckFree(FileSystem* fs, const std::string& path) {
  const absl::StatusOr<bool> locked = fs->IsLocked(LockOf(path));
  if (!locked.ok()) return locked.status();
  return *locked ? SnapshotInUse(path) : absl::OkStatus();
}

absl::Status SnapshotClaim::Take() {
  const MutexLock lock(&mutex_);
  if (lock_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<FileLock>> taken = fs_->Lock(LockOf(path_));
  if (!taken.ok()) return absl::IsFailedPrecondition(taken.status()) ? SnapshotInUse(path_) : taken.status();
  lock_ = *std::move(taken);
  return absl::OkStatus();
}

void RecordAofOwner(const DataSetOptions& options) {
  std::vector<std::string> names = RecordedAofOwner(options);
  if (std::ranges::count(names, options.save.rdb_name) != 0) return;
  // The first name stays, because it is probably the one in the configuration file.
  if (names.size() >= kMaxOwnerNames) names.erase(names.begin() + 1);
  names.push_back(options.save.rdb_name);
  // The file is written in place, because a new file would not be locked.
  const absl::StatusOr<std::unique_ptr<File>> file =
      FileSystemOf(options)->Open(LockPath(options), FileSystem::Mode::kReplace);
  absl::Status status = file.ok() ? (*file)->WriteAt(0, absl::StrJoin(names, "\n")) : file.status();
  if (status.ok()) status = (*file)->Sync();
  LOG_IF(WARNING, !status.ok()) << "cannot record the owner of the AOF: " << status.message();
}

absl::Status CheckAofOwner(const DataSetOptions& options) {
  const std::vector<std::string> names = RecordedAofOwner(options);
  if (names.empty() || std::ranges::count(names, options.save.rdb_name) != 0 ||
      !FileSystemOf(options)->Exists(AppendDir(options)).value_or(true)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(AppendDir(options) + ": was written by a server with dbfilename " +
                                       names.front() +
                                       "; set another appenddirname, or if that was this server, delete " +
                                       LockPath(options) + SeeRunbook("folder-in-use"));
}

std::string DataFilePath(const DataSetOptions& options, std::string_view name) {
  return PathOfOwner(options, name, options.save.rdb_name, SaveOptions().rdb_name);
}

std::string NodeFilePath(const DataSetOptions& options, std::string_view name) {
  return PathOfOwner(options, name, options.node_file, DataSetOptions().node_file);
}

}  // namespace skein::storage
