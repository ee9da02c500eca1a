#include "node/replication/recovery/folder_id.h"

#include <chrono>
#include <string>
#include <utility>

#include "bus/util/quiet_signals.h"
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
  if (loading_.valid()) {
    if (loading_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return false;
    const uint64_t id = loading_.get();
    if (!stale_) id_.store(id);
  }
  return stale_ || (get() == 0 && ReadMonoMs() >= next_try_ms_);
}

void FolderId::LoadInBackground(storage::DataSetOptions options) {
  stale_ = false;
  next_try_ms_ = ReadMonoMs() + kLoadAgainMs;
  const bus::QuietSignals quiet;
  loading_ = std::async(std::launch::async, [options = std::move(options)] { return ReadOrCreateId(options); });
}

void FolderId::Clear() {
  id_.store(0);
  stale_ = true;
}

}  // namespace skein::node
