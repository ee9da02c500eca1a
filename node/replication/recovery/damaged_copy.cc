#include "node/replication/recovery/damaged_copy.h"

#include <memory>
#include <string>

#include "glog/logging.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/layout.h"
#include "storage/folder/manifest.h"

namespace skein::node {
namespace {

constexpr int kMaxDamagedCopies = 8;

}  // namespace

bool CopyIdWasDeleted(const storage::DataSetOptions& options) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  const std::string dir = storage::AppendDir(options);
  return fs->Exists(storage::JoinPath(dir, std::string(storage::kManifestName))).value_or(false) &&
         absl::IsNotFound(storage::ReadCopyId(fs, dir).status()) && !storage::IsMarkedInMemory(options);
}

bool SetDamagedCopyAside(const storage::DataSetOptions& options, const absl::Status& damage) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  const std::string dir = storage::AppendDir(options);
  // The error names the file. A damaged RDB file next to the directory says nothing against the AOF.
  if (!absl::IsDataLoss(damage) || std::string(damage.message()).find(dir) == std::string::npos) return false;
  const absl::StatusOr<std::unique_ptr<storage::FileLock>> lock = fs->Lock(storage::LockPath(options));
  if (!lock.ok()) return false;
  for (int number = 1; number <= kMaxDamagedCopies; ++number) {
    const std::string aside = dir + ".damaged-" + std::to_string(number);
    if (fs->Exists(aside).value_or(true)) continue;
    absl::Status moved = fs->Rename(dir, aside);
    if (moved.ok()) moved = fs->SyncDir(options.dir);
    if (!moved.ok()) {
      LOG(ERROR) << "cannot set the damaged AOF aside: " << moved.message();
      return false;
    }
    LOG(WARNING) << damage.message();
    LOG(WARNING) << "the damaged AOF is kept in " << aside << "; this node starts as a new copy and synchronizes with "
                 << "its shard. Delete that directory once the node is in sync";
    return true;
  }
  LOG(ERROR) << "cannot set the damaged AOF aside: check the disk, and delete " << dir << ".damaged-*";
  return false;
}

}  // namespace skein::node
