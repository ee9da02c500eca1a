#include "node/replication/recovery/synced_offsets.h"

#include <sys/uio.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

constexpr size_t kOffsetDigits = 22, kOffsetEntryBytes = 32;

std::string EncodeOffsetEntry(uint64_t folder, storage::Lsn lsn) {
  return fmt::format("{:022} {:08x}\n", lsn, storage::Crc32c(fmt::format("{} {}", folder, lsn)));
}

// 0 if it is missing, damaged or of another copy.
storage::Lsn DecodeOffsetEntry(uint64_t folder, std::string_view file, size_t shard) {
  if (file.size() < (shard + 1) * kOffsetEntryBytes) return 0;
  const std::string_view entry = file.substr(shard * kOffsetEntryBytes, kOffsetEntryBytes);
  storage::Lsn lsn = 0;
  std::from_chars(entry.data(), entry.data() + kOffsetDigits, lsn);
  return entry == EncodeOffsetEntry(folder, lsn) ? lsn : 0;
}

}  // namespace

void SyncedOffsets::Load(const storage::DataSetOptions& options, uint64_t folder,
                         const std::vector<storage::Lsn>& durable) {
  fs_ = storage::FileSystemOf(options);
  path_ = storage::NodeFilePath(options, "synced-offsets");
  if (folder == 0) return;
  const std::string file = fs_->ReadFile(path_, kMaxLogs * kOffsetEntryBytes).value_or("");
  std::vector<storage::Lsn> offsets = durable;
  missing_.resize(durable.size());
  for (size_t i = 0; i < durable.size(); ++i) {
    const storage::Lsn synced = DecodeOffsetEntry(folder, file, i);
    if (synced <= durable[i]) continue;
    LOG(WARNING) << "storage shard " << i << ": the log ends at LSN " << durable[i] << " but was synced up to LSN "
                 << synced << "; this copy cannot be elected until it has been repaired from another";
    offsets[i] = missing_[i] = synced;
    shortened_.store(true);
  }
  Rewrite(folder, offsets);
}

void SyncedOffsets::OnDurable(uint32_t shard, storage::Lsn lsn) {
  if (folder_.load() == 0) return;
  const storage::MutexLock lock(&mutex_);
  if (file_ == nullptr || lsn <= offsets_.at(shard).load()) return;
  std::string entry = EncodeOffsetEntry(folder_.load(), lsn);
  // After a failure the entry is still a lower bound, or invalid.
  if (file_->WriteAt(shard * kOffsetEntryBytes, {iovec{entry.data(), entry.size()}}).ok()) offsets_[shard].store(lsn);
}

void SyncedOffsets::Tend(uint64_t folder, const std::vector<storage::Lsn>& durable,
                         const std::vector<storage::Lsn>& ends, bool forgive) {
  if (rewriting_.joinable() && !rewriting_.finished()) return;
  rewriting_.Join();
  missing_.resize(durable.size());
  previous_.resize(durable.size());
  std::vector<storage::Lsn> offsets(durable.size());
  bool outdated = folder != folder_.load();
  for (size_t i = 0; i < durable.size(); ++i) {
    if (forgive || durable[i] >= missing_[i]) missing_[i] = 0;
    offsets[i] = std::max(durable[i], missing_[i]);
    // A writer may have raised the entry since `ends` was read, and may be about to record `durable`.
    const storage::Lsn entry = offsets_.at(i).load();
    const bool settled = std::exchange(previous_[i], entry) == entry;
    outdated |= folder != 0 && settled && missing_[i] == 0 && (entry > ends[i] || entry < durable[i]);
  }
  shortened_.store(std::ranges::any_of(missing_, [](storage::Lsn lsn) { return lsn != 0; }));
  if (!outdated || !start_retry_.Due()) return;
  const absl::Status started =
      rewriting_.Start("synced-offsets", [this, folder, offsets = std::move(offsets)] { Rewrite(folder, offsets); });
  if (started.ok()) return start_retry_.Reset();
  LOG(WARNING) << started.message() << "; until then, damage to the end of a log may go unnoticed";
  start_retry_.OnFailure(storage::kThreadRetry);
}

void SyncedOffsets::Rewrite(uint64_t folder, const std::vector<storage::Lsn>& offsets) {
  const storage::MutexLock lock(&mutex_);
  std::string entries;
  for (size_t i = 0; i < offsets.size(); ++i) {
    offsets_.at(i).store(offsets[i]);
    entries += EncodeOffsetEntry(folder, offsets[i]);
  }
  const absl::Status written = WriteEntries(std::move(entries));
  LOG_IF_EVERY_N(WARNING, !written.ok(), 600) << written.message() << "; damage to the end of a log may go unnoticed";
  folder_.store(written.ok() ? folder : 0);
}

absl::Status SyncedOffsets::WriteEntries(std::string entries) {
  if (file_ == nullptr) {
    absl::StatusOr<std::unique_ptr<storage::File>> file = fs_->Open(path_, storage::FileSystem::Mode::kWrite);
    if (absl::IsNotFound(file.status())) file = fs_->Open(path_, storage::FileSystem::Mode::kCreateNew);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
  }
  const absl::Status written = file_->WriteAt(0, {iovec{entries.data(), entries.size()}});
  return written.ok() ? file_->Sync() : written;
}

}  // namespace skein::node
