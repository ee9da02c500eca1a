#include "storage/folder/key_use_file.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "storage/base/wall_clock.h"
#include "storage/log/record.h"
#include "storage/shard/use_hints.h"

namespace skein::storage {
namespace {

struct UseBlockHeader {
  Lsn end;
  uint32_t size, checksum;
};
static_assert(sizeof(UseBlockHeader) == 16);

std::string KeyUsePath(const std::string& append_dir, const Shard& shard) {
  return JoinPath(append_dir, "key-use-" + std::to_string(shard.index()));
}

absl::Status WriteUseBlocks(File* file, const Shard& shard, Lsn end, std::chrono::steady_clock::time_point deadline) {
  constexpr size_t kKeysPerStep = 1024;
  UseHints hints;
  uint64_t offset = 0;
  for (const uint32_t db : shard.database_ids()) {
    uint64_t cursor = 0;
    do {
      if (std::chrono::steady_clock::now() > deadline)
        return absl::DeadlineExceededError("it would delay the shutdown");
      cursor = shard.Scan(db, cursor, kKeysPerStep, kNoSlot,
                          [&](const Entry& entry) { hints.Add(shard.access().HintOf(db, entry, /*replaces=*/true)); });
      for (std::string& batch : hints.Take()) {
        UseBlockHeader header{end, static_cast<uint32_t>(batch.size()), Crc32c(batch)};
        const std::vector<iovec> pieces{{&header, sizeof header}, {batch.data(), batch.size()}};
        if (absl::Status status = file->WriteAt(offset, pieces); !status.ok()) return status;
        offset += sizeof header + batch.size();
      }
    } while (cursor != 0);
  }
  return absl::OkStatus();
}

void ReadUseBlocks(File* file, Shard* shard, Lsn end) {
  constexpr uint32_t kMaxBlockBytes = 1u << 20;
  const UnixMillis now = WallClock();
  uint64_t offset = 0;
  const auto read = [&](void* out, size_t size) {
    return file->ReadAt(std::exchange(offset, offset + size), static_cast<char*>(out), size).value_or(0) == size;
  };
  std::string batch;
  for (UseBlockHeader header{}; read(&header, sizeof header) && header.end == end && header.size <= kMaxBlockBytes;) {
    batch.resize(header.size);
    if (!read(batch.data(), batch.size()) || Crc32c(batch) != header.checksum ||
        !shard->access().ApplyHints(batch, now))
      return;
  }
}

}  // namespace

void SaveKeyUse(FileSystem* fs, const std::string& append_dir, const Shard& shard, Lsn end,
                std::chrono::steady_clock::time_point deadline) {
  if (!shard.access().rule().evicts_by_use || shard.loading() || shard.entry_bytes() == 0) return;
  const std::string path = KeyUsePath(append_dir, shard);
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kReplace);
  const absl::Status status = file.ok() ? WriteUseBlocks(file->get(), shard, end, deadline) : file.status();
  if (status.ok()) return;
  LOG(WARNING) << path
               << ": the use of some keys is not saved, which affects only the order of eviction: " << status.message();
  // The next start needs room on the disk.
  if (!absl::IsDeadlineExceeded(status)) fs->RemoveFile(path).IgnoreError();
}

void LoadKeyUse(FileSystem* fs, const std::string& append_dir, Shard* shard, Lsn end) {
  const std::string path = KeyUsePath(append_dir, *shard);
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kRead);
  if (!file.ok()) return;
  ReadUseBlocks(file->get(), shard, end);
  fs->RemoveFile(path).IgnoreError();
}

}  // namespace skein::storage
