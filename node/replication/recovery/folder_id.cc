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

// The mark comes first, because a voter whose ID is missing without it counts as restored.
absl::StatusOr<uint64_t> TakeIdOffDisk(const storage::DataSetOptions& options, uint64_t id) {
  absl::Status status = storage::MarkInMemory(options, true);
  if (status.ok()) status = storage::RemoveCopyId(storage::FileSystemOf(options), storage::AppendDir(options));
  if (status.ok()) status = storage::MarkUnsynced(options, storage::UnsyncedMark::kNone);
  if (!status.ok()) return status;
  return id != 0 ? id : storage::RandomCopyId();
}

// A new ID is stored at once, because the evidence against the old one is about to be overwritten.
absl::StatusOr<uint64_t> FindSurvivingId(const storage::DataSetOptions& options, bool restored) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  absl::StatusOr<uint64_t> stored = storage::ReadCopyId(fs, storage::AppendDir(options));
  if (absl::IsNotFound(stored.status())) return storage::RandomCopyId();
  const bool host_stopped = storage::MayHaveLostUnsynced(options);
  if (!stored.ok() || !(restored || host_stopped)) return stored;
  LOG_IF(WARNING, host_stopped) << "the host has restarted, or the directory has moved, without a clean shutdown of "
                                   "this node: its copy may lack the last writes, and is no longer in sync";
  const uint64_t id = storage::RandomCopyId();
  if (absl::Status status = storage::WriteCopyId(fs, storage::AppendDir(options), id); !status.ok()) return status;
  return id;
}

absl::StatusOr<uint64_t> StoreKind(const storage::DataSetOptions& options, bus::CopyKind kind, uint64_t known_id,
                                   bool restored) {
  if (kind == bus::CopyKind::kMemory) return TakeIdOffDisk(options, known_id);
  absl::StatusOr<uint64_t> id = known_id != 0 ? known_id : FindSurvivingId(options, restored);
  if (!id.ok()) return id;
  const bool syncs = kind == bus::CopyKind::kDisk;
  absl::Status status =
      storage::MarkUnsynced(options, syncs ? storage::UnsyncedMark::kNone : storage::UnsyncedMark::kOpen);
  if (status.ok()) status = storage::WriteCopyId(storage::FileSystemOf(options), storage::AppendDir(options), *id);
  if (status.ok()) status = storage::MarkInMemory(options, false);
  if (!status.ok()) return status;
  return id;
}

}  // namespace

std::optional<bus::CopyKind> FolderId::StoredKind(const storage::DataSetOptions& options) {
  if (storage::ReadCopyId(storage::FileSystemOf(options), storage::AppendDir(options)).ok()) {
    return storage::IsMarkedUnsynced(options) ? bus::CopyKind::kAof : bus::CopyKind::kDisk;
  }
  if (storage::IsMarkedInMemory(options)) return bus::CopyKind::kMemory;
  return storage::IsMarkedUnsynced(options) ? std::optional(bus::CopyKind::kAof) : std::nullopt;
}

void FolderId::Load(const storage::DataSetOptions& options, bus::CopyKind kind, bool restored) {
  options_ = options;
  next_kind_ = kind;
  Finish(StoreKind(options, kind, /*known_id=*/0, restored));
}

void FolderId::OnClosed() {
  worker_.Join();
  // Without an ID, the mark may be that of an earlier process.
  if (get() == 0 || !storage::IsMarkedUnsynced(options_)) return;
  const absl::Status marked = storage::MarkUnsynced(options_, storage::UnsyncedMark::kClosed);
  LOG_IF(WARNING, !marked.ok()) << marked.message() << "; if the host restarts, this copy will no longer be in sync";
}

bool FolderId::Poll() {
  if (worker_.joinable()) {
    if (!worker_.finished()) return false;
    worker_.Join();
    if (!stale_) Finish(result_);
  }
  return ReadMonoMs() >= next_try_ms_;
}

void FolderId::MoveTo(storage::DataSetOptions options, bus::CopyKind kind) {
  options_ = std::move(options);
  next_kind_ = kind;
  stale_ = false;
  may_confirm_unsynced_ &= kind != bus::CopyKind::kDisk;
  const absl::Status started = worker_.Start(
      "copy-id", [this, kind, id = get()] { result_ = StoreKind(options_, kind, id, /*restored=*/false); });
  if (!started.ok()) Finish(started);
}

void FolderId::Finish(const Result& result) {
  if (!result.ok()) {
    next_try_ms_ = ReadMonoMs() + kLoadAgainMs;
    LOG_EVERY_N(WARNING, 60) << result.status().message() << "; until then this node "
                             << (get() == 0 ? "is not an in-sync copy" : "keeps its kind of copy");
    return;
  }
  may_confirm_unsynced_ = next_kind_ != bus::CopyKind::kDisk;
  kind_.store(next_kind_);
  id_.store(*result);
}

void FolderId::Clear() {
  id_.store(kind() == bus::CopyKind::kMemory ? storage::RandomCopyId() : 0);
  stale_ = true;
}

}  // namespace skein::node
