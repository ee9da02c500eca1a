#include "node/migration/lost_keys.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/timeline/service.h"
#include "fmt/format.h"
#include "glog/logging.h"
#include "node/config/check.h"
#include "node/migration/step.h"
#include "node/util/clock.h"
#include "node/util/random_id.h"
#include "storage/base/runbook.h"
#include "storage/base/wall_clock.h"
#include "storage/save/lost_keys_file.h"
#include "storage/shard/snapshot_chunk.h"

namespace skein::node {
namespace {

std::string LostKeysDir(const Config& config) { return DirMoved(config) ? config.home : config.dir; }

struct SlotScan {
  uint16_t slot;
  uint32_t db = 0;
  uint64_t cursor = 0;
  bool done = false;
};

// Copies about `count` further keys of the slot. Large values are shared with the chunk.
std::unique_ptr<storage::PackedChunk> CopyNextKeys(const storage::Shard& shard, size_t count, SlotScan* scan) {
  const auto skip_empty_databases = [&] {
    for (; scan->db != shard.databases() && shard.KeyCountInSlot(scan->db, scan->slot) == 0;
         scan->db = storage::NextDatabase(scan->db))
      scan->cursor = 0;
    scan->done = scan->db == shard.databases();
  };
  skip_empty_databases();
  if (scan->done) return nullptr;
  std::vector<const storage::Entry*> entries;
  size_t bytes = 0;
  const uint64_t from = scan->cursor;
  scan->cursor = shard.Scan(scan->db, from, count, scan->slot, [&](const storage::Entry& entry) {
    // A table that has shrunk repeats keys, which would make the file invalid.
    if (storage::Database::ScanHasPassed(from, storage::Key(entry.key(), scan->slot).hash)) return;
    entries.push_back(&entry);
    bytes += storage::EntryOps::PackedSize(&entry);
  });
  auto chunk = std::make_unique<storage::PackedChunk>(bytes);
  for (const storage::Entry* const entry : entries) CHECK(chunk->Add(scan->db, entry));
  if (scan->cursor == 0) scan->db = storage::NextDatabase(scan->db);
  skip_empty_databases();
  return chunk;
}

absl::Status ReadAsPrimary(MigrationWorker& worker, uint32_t shard,
                           const std::function<void(const storage::Shard&)>& read) {
  if (worker.task()->cancelled().load()) return absl::CancelledError("this node is shutting down");
  return worker.OnShard(shard, [&](const MigrationParts& parts, ShardHost& host) {
    if (!parts.home->gate().is_primary() || host.loading()) return absl::AbortedError("this node is synchronizing");
    read(*host.shard());
    return absl::OkStatus();
  });
}

absl::Status WriteKeysOfSlot(MigrationWorker& worker, uint16_t slot, storage::LostKeysFile* file) {
  for (SlotScan scan{slot}; !scan.done; worker.Rest()) {
    std::unique_ptr<storage::PackedChunk> chunk;
    SKEIN_STEP(ReadAsPrimary(worker, slot % worker.shards(),
                             [&](const storage::Shard& shard) { chunk = CopyNextKeys(shard, worker.slice(), &scan); }));
    if (chunk != nullptr) SKEIN_STEP(file->Add(*chunk));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status WriteLostKeys(MigrationWorker& worker, const bus::SlotSet& slots) {
  bool timed_fields = false;
  for (uint32_t index = 0; index < worker.shards(); ++index) {
    SKEIN_STEP(ReadAsPrimary(worker, index, [&](const storage::Shard& shard) {
      for (const uint32_t db : shard.database_ids()) timed_fields |= shard.PartlyExpiringKeyCount(db) != 0;
    }));
  }
  const ConfigPtr config = worker.node().config();
  storage::LostKeysFile file(storage::RealFileSystem(), LostKeysDir(*config),
                             fmt::format("{}-{:.8}", storage::WallClock() / 1000, RandomId()));
  SKEIN_STEP(file.Open(timed_fields));
  for (uint16_t slot = 0; slot < bus::kSlots; ++slot) {
    if (slots[slot]) SKEIN_STEP(WriteKeysOfSlot(worker, slot, &file));
  }
  if (file.keys() == 0) return absl::OkStatus();
  SKEIN_STEP(file.Finish());
  const std::string event =
      absl::StrCat("saved ", file.keys(), " keys in ", file.name(),
                   ", because another shard has taken their slots without them", storage::SeeRunbook("lost-keys"));
  LOG(WARNING) << event;
  if (bus::timeline::Service* const timeline = worker.node().bus()->timeline()) timeline->RecordLoss(event);
  return absl::OkStatus();
}

absl::StatusOr<size_t> CountLostKeysFiles(const Config& config) {
  const absl::StatusOr<std::vector<std::string>> names = storage::RealFileSystem()->List(LostKeysDir(config));
  if (!names.ok()) return names.status();
  return static_cast<size_t>(std::ranges::count_if(
      *names, [](const std::string& name) { return name.starts_with("lost-keys-") && name.ends_with(".rdb"); }));
}

bool LostKeysFileCount::BeginIfDue() {
  // An operator who deletes the files expects the doctor to notice at once. Only the node itself usually adds one.
  constexpr int64_t kWithFilesMs = 500, kWithoutFilesMs = 30'000;
  int64_t ended_ms = ended_ms_.load();
  return ended_ms != kListing && ReadMonoMs() - ended_ms >= (value() != 0 ? kWithFilesMs : kWithoutFilesMs) &&
         ended_ms_.compare_exchange_strong(ended_ms, kListing);
}

void LostKeysFileCount::End() { ended_ms_.store(ReadMonoMs()); }

void LostKeysFileCount::Update(const Config& config) {
  const absl::StatusOr<size_t> files = CountLostKeysFiles(config);
  if (files.ok()) value_.store(*files, std::memory_order_relaxed);
}

}  // namespace skein::node
