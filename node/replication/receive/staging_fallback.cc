#include "node/replication/receive/staging_fallback.h"

#include <algorithm>
#include <functional>
#include <string>

#include "node/util/available_memory.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr size_t kMinMemoryReserve = size_t{32} << 20;

// See storage::ErrnoStatus.
bool IsFileError(const absl::Status& error) {
  return absl::IsResourceExhausted(error) || absl::IsPermissionDenied(error) || absl::IsNotFound(error) ||
         absl::IsInternal(error);
}

}  // namespace

void StagingFallback::OnOffer(std::string_view run_id) {
  const size_t primary = std::hash<std::string_view>()(run_id);
  if (primary_.exchange(primary) != primary) Reset();
}

absl::Status StagingFallback::OnVerified() {
  shortage_.store(Shortage::kVerified);
  return absl::ResourceExhaustedError(
      "the snapshot is intact, but there is no room for it until the old keys are gone");
}

bool StagingFallback::WatchesMemory(Staging staging, const Config& config) const {
  return staging == Staging::kMemory && shortage() != Shortage::kNone &&
         MayFallBackToMemory(config.repl_diskless_load, config.appendonly);
}

absl::Status StagingFallback::OnFailure(const absl::Status& error, Staging staging, const Config& config) {
  const auto with = [&error](const std::string& text) {
    return absl::Status(error.code(), std::string(error.message()) + "; " + text);
  };
  if (absl::IsResourceExhausted(error) && WatchesMemory(staging, config)) {
    shortage_.store(Shortage::kMemory);
    return with("a replica now verifies a snapshot without storing it, and then deletes its keys first");
  }
  if (!IsFileError(error) || (staging != Staging::kFile && !config.appendonly)) return error;
  if (MayFallBackToMemory(config.repl_diskless_load, config.appendonly)) {
    shortage_.store(Shortage::kDisk);
    return with("falling back to loading the snapshot in memory, as with repl-diskless-load swapdb");
  }
  return with(std::string("dir must be writable and have room for the snapshot") +
              (config.appendonly ? "" : ", or set repl-diskless-load swapdb to load it into memory"));
}

MemoryWatch::MemoryWatch(bool enabled) : reserve_(enabled ? kMinMemoryReserve + AvailableMemory() / 8 : 0) {}

absl::Status MemoryWatch::Check() {
  constexpr int64_t kIntervalMs = 4;  // AvailableMemory reads several files
  if (reserve_ == 0 || ReadMonoMs() < next_ms_) return absl::OkStatus();
  if (AvailableMemory() < reserve_) {
    return absl::ResourceExhaustedError("neither dir nor memory can hold the snapshot next to the old keys");
  }
  next_ms_ = ReadMonoMs() + kIntervalMs;
  return absl::OkStatus();
}

size_t MemoryWatch::Limit(size_t size) const {
  constexpr size_t kMaxRead = size_t{64} << 10;  // decompresses to less than 6 MiB
  return reserve_ == 0 ? size : std::min(size, kMaxRead);
}

}  // namespace skein::node
