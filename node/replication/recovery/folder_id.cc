#include "node/replication/recovery/folder_id.h"

#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/util/clock.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/layout.h"

namespace skein::node {
namespace {

constexpr int64_t kLoadAgainMs = 1000;

uint64_t ReadOrCreateId(const storage::DataSetOptions& options) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  const std::string dir = storage::AppendDir(options);
  absl::StatusOr<uint64_t> id = storage::ReadCopyId(fs, dir);
  if (absl::IsNotFound(id.status())) {
    const absl::Status created = storage::CreateCopyId(fs, dir);
    id = created.ok() ? storage::ReadCopyId(fs, dir) : created;
  }
  LOG_IF_EVERY_N(WARNING, !id.ok(), 60) << id.status().message() << "; until then this node is not an in-sync copy";
  return id.value_or(0);
}

}  // namespace

void FolderId::Load(const storage::DataSetOptions& options) { id_.store(ReadOrCreateId(options)); }

bool FolderId::needs_load() {
  if (loading_.joinable()) {
    if (!loading_.finished()) return false;
    loading_.Join();
    if (!stale_) id_.store(loaded_);
  }
  return stale_ || (get() == 0 && ReadMonoMs() >= next_try_ms_);
}

void FolderId::LoadInBackground(storage::DataSetOptions options) {
  stale_ = false;
  next_try_ms_ = ReadMonoMs() + kLoadAgainMs;
  const absl::Status started =
      loading_.Start("copy-id", [this, options = std::move(options)] { loaded_ = ReadOrCreateId(options); });
  LOG_IF_EVERY_N(WARNING, !started.ok(), 60) << started.message() << "; until then this node is not an in-sync copy";
}

void FolderId::Clear() {
  id_.store(0);
  stale_ = true;
}

}  // namespace skein::node
