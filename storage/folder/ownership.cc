#include "storage/folder/ownership.h"

#include <limits.h>

#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "storage/base/runbook.h"
#include "storage/folder/known_snapshots.h"
#include "storage/folder/layout.h"

namespace skein::storage {
namespace {

struct ProcessClaims {
  Mutex mutex;
  std::map<std::pair<FileSystem*, std::string>, std::weak_ptr<SnapshotClaim>> by_path ABSL_GUARDED_BY(mutex);
};

absl::Status SnapshotInUse(const std::string& path) {
  return absl::FailedPreconditionError(
      path + ": is in use by another process (it holds " + SnapshotClaim::LockOf(path) +
      "); stop that process, or choose another dir or dbfilename" + SeeRunbook("folder-in-use"));
}

constexpr size_t kMaxOwnerNames = 8;

constexpr char kServerMark = '/';  // No dbfilename contains it.

struct AofOwner {
  std::vector<std::string> names;  // The first is the oldest.
  std::string server;
};

AofOwner RecordedAofOwner(const DataSetOptions& options) {
  const std::string text = FileSystemOf(options)->ReadFile(LockPath(options), kMaxOwnerNames * PATH_MAX).value_or("");
  AofOwner owner{absl::StrSplit(text, '\n', absl::SkipEmpty()), ""};
  if (!owner.names.empty() && owner.names.back().starts_with(kServerMark)) {
    owner.server = owner.names.back().substr(1);
    owner.names.pop_back();
  }
  return owner;
}

// Whether the server that wrote this AOF under these names has ended without a clean stop, and has not started again.
bool IsAbandonedAof(DataSetOptions aof, const std::vector<std::string>& names) {
  const std::optional<Manifest> manifest = ReadManifest(AppendDir(aof), aof).value_or(std::nullopt);
  if (!manifest.has_value() || manifest->off != 0 || !CheckLock(aof).ok()) return false;
  bool tracked = false;
  for (const std::string& name : names) {
    aof.save.rdb_name = name;
    const SnapshotFacts facts = KnownSnapshots(aof).Find().value_or(SnapshotFacts());
    if (facts.stopped_at.has_value() || !SnapshotClaim::CheckFree(FileSystemOf(aof), JoinPath(aof.dir, name)).ok())
      return false;
    tracked |= facts.tracked;
  }
  return tracked;
}

std::string PathOfOwner(const DataSetOptions& options, std::string_view name, std::string owner,
                        const std::string& default_owner) {
  std::string plain = JoinPath(options.dir, name);
  if (owner == default_owner) return plain;
  std::ranges::replace(owner, '/', '-');
  std::string own = JoinPath(options.dir, owner + "." + std::string(name));
  const auto exists = [fs = FileSystemOf(options)](const std::string& path) { return fs->Exists(path).value_or(true); };
  // Releases before 0.6.0 always used the plain name. Such a file stays in use, unless it has a rightful owner here.
  const bool inherited =
      !exists(own) && exists(plain) && !exists(SnapshotClaim::LockOf(JoinPath(options.dir, default_owner)));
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

void RecordAofOwner(const DataSetOptions& options, const std::string& server) {
  auto [names, recorded_server] = RecordedAofOwner(options);
  const bool known = std::ranges::count(names, options.save.rdb_name) != 0;
  if (known && recorded_server == server) return;
  // The first name stays, because it is probably the one in the configuration file.
  if (!known && names.size() >= kMaxOwnerNames) names.erase(names.begin() + 1);
  if (!known) names.push_back(options.save.rdb_name);
  names.push_back(kServerMark + server);
  // The file is written in place, because a new file would not be locked.
  const absl::StatusOr<std::unique_ptr<File>> file =
      FileSystemOf(options)->Open(LockPath(options), FileSystem::Mode::kReplace);
  absl::Status status = file.ok() ? (*file)->WriteAt(0, absl::StrJoin(names, "\n")) : file.status();
  if (status.ok()) status = (*file)->Sync();
  LOG_IF(WARNING, !status.ok()) << "cannot record the owner of the AOF: " << status.message();
}

std::string LastAofServer(const DataSetOptions& options) { return RecordedAofOwner(options).server; }

absl::Status CheckNoAofLeftBehind(const DataSetOptions& options) {
  const std::vector<std::string> files = FileSystemOf(options)->List(options.dir).value_or(std::vector<std::string>());
  DataSetOptions other = options;
  for (const std::string& file : files) {
    if (file == options.append_dir || !std::ranges::binary_search(files, file + ".lock")) continue;
    other.append_dir = file;
    const std::vector<std::string> names = RecordedAofOwner(other).names;
    if (!IsAbandonedAof(other, names)) continue;
    return absl::FailedPreconditionError(
        AppendDir(other) + ": may have writes that a server with dbfilename " + names.front() +
        " has not saved; if that was this server, start and stop it with its previous file names and then rename its "
        "snapshot, and otherwise start that server first" +
        SeeRunbook("folder-in-use"));
  }
  return absl::OkStatus();
}

absl::Status CheckAofOwner(const DataSetOptions& options) {
  const std::vector<std::string> names = RecordedAofOwner(options).names;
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
