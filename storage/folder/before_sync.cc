#include "storage/folder/before_sync.h"

#include <optional>
#include <vector>

#include "storage/base/file.h"
#include "storage/folder/known_snapshots.h"
#include "storage/folder/layout.h"
#include "storage/folder/manifest.h"
#include "storage/folder/ownership.h"

namespace skein::storage {
namespace {

absl::Status RemoveKeptFiles(const DataSetOptions& options, const std::string& kept) {
  FileSystem* const fs = FileSystemOf(options);
  const absl::Status status = RemoveAside(fs, JoinPath(kept, options.append_dir));
  return status.ok() ? RemoveAside(fs, kept) : status;
}

absl::Status LinkListedFiles(FileSystem* fs, const Manifest& manifest, const std::string& from, const std::string& to) {
  if (absl::Status status = fs->CreateDir(to); !status.ok()) return status;
  for (uint32_t shard = 0; shard < manifest.shards.size(); ++shard) {
    const Manifest::Shard& listed = manifest.shards[shard];
    std::vector<std::string> names;
    names.reserve(listed.incrs.size() + 1);
    for (const Manifest::FileRef& incr : listed.incrs) names.push_back(IncrName(shard, incr.sequence));
    if (listed.base.has_value()) names.push_back(BaseName(shard, listed.base->sequence));
    const std::string shard_dir = JoinPath(to, ShardDirName(shard));
    if (absl::Status status = fs->CreateDir(shard_dir); !status.ok()) return status;
    for (const std::string& name : names) {
      if (absl::Status status = fs->Link(JoinPath(from, name), JoinPath(to, name)); !status.ok()) return status;
    }
    if (absl::Status status = fs->SyncDir(shard_dir); !status.ok()) return status;
  }
  return fs->ReplaceFile(JoinPath(to, kManifestName), EncodeManifest(manifest));
}

// Returns whether there is an AOF. Starts again if a rewrite changes the list of files meanwhile.
absl::StatusOr<bool> LinkAppendDir(const DataSetOptions& options, const std::string& to) {
  constexpr int kAttempts = 8;
  FileSystem* const fs = FileSystemOf(options);
  const std::string from = AppendDir(options);
  absl::StatusOr<std::optional<Manifest>> manifest = ReadManifest(from, options);
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (!manifest.ok()) return manifest.status();
    const std::optional<Manifest> before = *manifest;
    if (!before.has_value()) return false;
    const absl::Status linked = LinkListedFiles(fs, *before, from, to);
    manifest = ReadManifest(from, options);
    const std::optional<Manifest> after = manifest.value_or(std::nullopt);
    if (after.has_value() && after->sequence == before->sequence) {
      if (!linked.ok()) return linked;
      return true;
    }
    if (absl::Status status = RemoveAside(fs, to); !status.ok()) return status;
  }
  return absl::AbortedError(from + ": the list of files keeps changing");
}

// Returns whether there was anything to link.
absl::StatusOr<bool> LinkDataFiles(const DataSetOptions& options, const std::string& to) {
  FileSystem* const fs = FileSystemOf(options);
  if (absl::Status status = RemoveKeptFiles(options, to); !status.ok()) return status;
  if (absl::Status status = fs->CreateDir(to); !status.ok()) return status;
  const absl::StatusOr<bool> aof = LinkAppendDir(options, JoinPath(to, options.append_dir));
  if (!aof.ok()) return aof.status();
  if (absl::Status status = KnownSnapshots(options).LinkInto(JoinPath(to, options.append_dir)); !status.ok())
    return status;
  const std::string& rdb_name = options.save.rdb_name;
  const absl::Status rdb = fs->Link(JoinPath(options.dir, rdb_name), JoinPath(to, rdb_name));
  if (!rdb.ok() && !absl::IsNotFound(rdb)) return rdb;
  if (absl::Status status = fs->SyncDir(to); !status.ok()) return status;
  return *aof || rdb.ok();
}

}  // namespace

absl::StatusOr<std::string> KeepFilesBeforeSync(const DataSetOptions& options) {
  FileSystem* const fs = FileSystemOf(options);
  const std::string kept = DataFilePath(options, kBeforeSyncName);
  const std::string staging = kept + ".tmp";
  const absl::StatusOr<bool> any = LinkDataFiles(options, staging);
  if (!any.value_or(false)) {
    RemoveKeptFiles(options, staging).IgnoreError();  // the next call removes what is left
    if (!any.ok()) return any.status();
    return std::string();
  }
  if (absl::Status status = RemoveKeptFiles(options, kept); !status.ok()) return status;
  if (absl::Status status = fs->Rename(staging, kept); !status.ok()) return status;
  if (absl::Status status = fs->SyncDir(options.dir); !status.ok()) return status;
  return kept;
}

}  // namespace skein::storage
