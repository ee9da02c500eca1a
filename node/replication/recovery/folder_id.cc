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

absl::StatusOr<uint64_t> StoreIdOnDisk(const storage::DataSetOptions& options, uint64_t id) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  absl::Status status = storage::WriteCopyId(fs, storage::AppendDir(options), id);
  if (status.ok()) status = storage::MarkInMemory(options, false);
  if (!status.ok()) return status;
  return id;
}

absl::StatusOr<uint64_t> ReadOrCreateId(const storage::DataSetOptions& options) {
  const absl::StatusOr<uint64_t> id = storage::ReadCopyId(storage::FileSystemOf(options), storage::AppendDir(options));
  return absl::IsNotFound(id.status()) ? StoreIdOnDisk(options, storage::RandomCopyId()) : id;
}

// The mark comes first, because a voter whose ID is missing without it counts as restored.
absl::StatusOr<uint64_t> TakeIdOffDisk(const storage::DataSetOptions& options, uint64_t id) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  absl::Status status = storage::MarkInMemory(options, true);
  if (status.ok()) status = storage::RemoveCopyId(fs, storage::AppendDir(options));
  if (!status.ok()) return status;
  return id != 0 ? id : storage::RandomCopyId();
}

}  // namespace

void FolderId::Load(const storage::DataSetOptions& options) { Finish(/*to_memory=*/false, ReadOrCreateId(options)); }

void FolderId::CreateInMemory(const storage::DataSetOptions& options) {
  Finish(/*to_memory=*/true, TakeIdOffDisk(options, 0));
}

bool FolderId::Poll() {
  if (worker_.joinable()) {
    if (!worker_.finished()) return false;
    worker_.Join();
    if (!stale_) Finish(to_memory_, result_);
  }
  return ReadMonoMs() >= next_try_ms_;
}

void FolderId::LoadInBackground(storage::DataSetOptions options) {
  Start(/*to_memory=*/false, [options = std::move(options)] { return ReadOrCreateId(options); });
}

void FolderId::MoveToMemory(storage::DataSetOptions options) {
  Start(/*to_memory=*/true, [options = std::move(options), id = get()] { return TakeIdOffDisk(options, id); });
}

void FolderId::MoveToDisk(storage::DataSetOptions options) {
  only_in_memory_ = false;
  Start(/*to_memory=*/false, [options = std::move(options), id = get()] { return StoreIdOnDisk(options, id); });
}

void FolderId::Start(bool to_memory, std::function<Result()> work) {
  to_memory_ = to_memory;
  stale_ = false;
  const absl::Status started = worker_.Start("copy-id", [this, work = std::move(work)] { result_ = work(); });
  if (!started.ok()) Finish(to_memory, started);
}

void FolderId::Finish(bool to_memory, const Result& result) {
  if (!result.ok()) {
    next_try_ms_ = ReadMonoMs() + kLoadAgainMs;
    LOG_EVERY_N(WARNING, 60) << result.status().message() << "; until then this node "
                             << (get() == 0 ? "is not an in-sync copy" : "keeps its kind of copy");
    return;
  }
  only_in_memory_ = to_memory;
  in_memory_.store(to_memory);
  id_.store(*result);
}

void FolderId::Clear() {
  id_.store(in_memory() ? storage::RandomCopyId() : 0);
  stale_ = true;
}

}  // namespace skein::node
