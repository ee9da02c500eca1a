#include "storage/offline/offline.h"

#include <mutex>
#include <utility>

#include "storage/base/runbook.h"
#include "storage/folder/layout.h"
#include "storage/folder/options.h"
#include "storage/folder/unit_recovery.h"

namespace skein::storage {

absl::StatusOr<OfflineData> LoadOffline(const OfflinePlace& place, const OfflineProgress& progress) {
  DataSetOptions options;
  options.dir = place.dir;
  options.append_dir = place.append_dir;
  options.fs = place.fs;
  options.databases = kMaxDatabases;  // as many as the manifest says
  if (absl::Status status = CheckPlace(options); !status.ok()) return status;
  OfflineData data;
  absl::StatusOr<std::unique_ptr<FileLock>> lock = LockFolder(options);
  if (!lock.ok()) return lock.status();
  data.lock = *std::move(lock);
  if (absl::Status status = FinishInterrupted(options); !status.ok()) return status;
  absl::StatusOr<std::optional<Manifest>> manifest = LoadManifest(options);
  if (!manifest.ok()) return manifest.status();
  if (!manifest->has_value()) {
    return absl::NotFoundError(AppendDir(options) + ": no data set found; specify a directory that contains one" +
                               SeeRunbook("missing-file"));
  }
  data.manifest = **std::move(manifest);
  const auto count = static_cast<uint32_t>(data.manifest.shards.size());
  ShardOptions shard_options;
  shard_options.count = count;
  shard_options.databases = data.manifest.databases;
  for (uint32_t i = 0; i < count; ++i) {
    shard_options.index = i;
    data.shards.push_back(std::make_unique<Shard>(shard_options, nullptr));
  }
  FileSystem* const fs = FileSystemOf(options);
  const uint64_t total = progress ? SizeOfListed(fs, AppendDir(options), data.manifest) : 0;
  uint64_t done = 0;
  std::mutex mutex;
  const auto count_bytes = [&](uint64_t bytes) {
    const std::lock_guard<std::mutex> guard(mutex);
    done += bytes;
    progress("reading", done, total);
  };
  std::vector<ShardSink> sinks = SinksOf(data.shards);
  const auto sink_of = [&sinks](uint32_t i) { return &sinks[i]; };
  absl::StatusOr<std::vector<ShardRecovery>> found = RecoverShards(
      fs, AppendDir(options), data.manifest, sink_of, progress ? count_bytes : std::function<void(uint64_t)>());
  if (!found.ok()) return found.status();
  data.found = *std::move(found);
  return data;
}

}  // namespace skein::storage
