#include "storage/folder/layout_writer.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"
#include "storage/folder/recovery.h"
#include "storage/log/base_head.h"
#include "storage/rdb/encoder.h"

namespace skein::storage {
namespace {

constexpr size_t kWriteSize = 1u << 20;
constexpr size_t kScanStep = 1024;
constexpr uint64_t kFirstSequence = 1;

// Appends what an encoder makes to a file.
class Appender {
 public:
  explicit Appender(File* file) : file_(file) {}
  std::string* buffer() { return &buffer_; }
  absl::Status FlushIfFull() { return buffer_.size() < kWriteSize ? absl::OkStatus() : Flush(); }
  absl::Status Flush() {
    const absl::Status status = file_->WriteAt(offset_, buffer_);
    offset_ += buffer_.size();
    buffer_.clear();
    return status;
  }
  uint64_t offset() const { return offset_; }

 private:
  File* const file_;
  std::string buffer_;
  uint64_t offset_ = 0;
};

// How many keys have been written, told to whoever watches.
class Meter {
 public:
  Meter(const std::vector<std::unique_ptr<Shard>>& shards, const OfflineProgress& progress) : progress_(progress) {
    for (const std::unique_ptr<Shard>& shard : shards) {
      for (const uint32_t db : shard->database_ids()) total_ += shard->KeyCount(db);
    }
  }
  void Add(uint64_t keys) {
    if (!progress_) return;
    const std::lock_guard<std::mutex> lock(mutex_);
    done_ += keys;
    progress_("writing", done_, total_);
  }

 private:
  const OfflineProgress& progress_;
  std::mutex mutex_;
  uint64_t total_ = 0;
  uint64_t done_ = 0;
};

bool HasTimedFields(const Shard& shard) {
  for (const uint32_t db : shard.database_ids()) {
    if (shard.PartlyExpiringKeyCount(db) > 0) return true;
  }
  return false;
}

// `for_redis`: whole databases are written as ordinary ones.
absl::Status WriteKeys(const Shard& shard, bool for_redis, RdbEncoder* encoder, Appender* out, Meter* meter) {
  absl::Status status;
  // A large value is written as it is encoded.
  encoder->set_drain([&status, out] {
    status.Update(out->FlushIfFull());
    return status.ok();
  });
  const absl::Cleanup done = [encoder] { encoder->set_drain(nullptr); };
  for (const uint32_t db : shard.database_ids()) {
    if (shard.KeyCount(db) == 0) continue;
    uint64_t cursor = 0;
    do {
      uint64_t keys = 0;
      cursor = shard.Scan(db, cursor, kScanStep, kNoSlot, [&](const Entry& entry) {
        IntText scratch;
        encoder->Add(ItemOf(shard, for_redis ? DatabaseNumber(db) : db, entry, &scratch));
        ++keys;
      });
      meter->Add(keys);
      status.Update(out->FlushIfFull());
      if (!status.ok()) return status;
    } while (cursor != 0);
  }
  return status;
}

absl::Status WriteBase(FileSystem* fs, const std::string& path, const Shard& shard, uint32_t count,
                       const LogPosition& start, const LayoutWriterOptions& options, Meter* meter) {
  absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kCreateNew);
  if (!file.ok()) return file.status();
  Appender out(file->get());
  RdbEncoder encoder({.compress = options.compress, .checksum = true}, out.buffer());
  encoder.Begin(HasTimedFields(shard));
  WriteBaseHead(
      {.shard = shard.index(), .shard_count = count, .lsn = start.end, .time = WallClock(), .history = start.history},
      &encoder);
  encoder.AddDefinitions(shard.definitions());
  for (const uint32_t db : shard.database_ids()) {
    if (shard.KeyCount(db) > 0) encoder.SizeHint(db, shard.KeyCount(db), shard.ExpiringKeyCount(db));
  }
  if (absl::Status status = WriteKeys(shard, /*for_redis=*/false, &encoder, &out, meter); !status.ok()) return status;
  encoder.End();
  if (absl::Status status = out.Flush(); !status.ok()) return status;
  return (*file)->Sync();
}

}  // namespace

RdbItem ItemOf(const Shard& shard, uint32_t db, const Entry& entry, IntText* scratch) {
  RdbItem item;
  item.db = db;
  item.key = entry.key();
  item.expire_at = entry.expire_at();
  item.use = shard.access().UseOf(entry);
  SetValue(entry, scratch, &item);
  return item;
}

absl::StatusOr<Manifest> WriteLayout(FileSystem* fs, const std::string& dir,
                                     const std::vector<std::unique_ptr<Shard>>& shards,
                                     const LayoutWriterOptions& options) {
  const auto count = static_cast<uint32_t>(shards.size());
  Meter meter(shards, options.progress);
  Manifest manifest;
  manifest.sequence = 1;
  manifest.chosen = options.chosen;
  manifest.databases = options.databases;
  manifest.off = options.off;
  manifest.shards.resize(count);
  if (absl::Status status = fs->CreateDir(dir); !status.ok()) return status;
  absl::Status status = InParallel(count, [&](uint32_t i) -> absl::Status {
    const std::string shard_dir = JoinPath(dir, ShardDirName(i));
    if (absl::Status made = fs->CreateDir(shard_dir); !made.ok()) return made;
    const std::string base = JoinPath(dir, BaseName(i, kFirstSequence));
    const LogPosition start = options.positions.empty() ? LogPosition() : options.positions.at(i);
    if (absl::Status wrote = WriteBase(fs, base, *shards[i], count, start, options, &meter); !wrote.ok()) return wrote;
    KillPoint("layout.base-synced");
    if (absl::Status wrote = WriteFirstIncr(fs, dir, i, count, {.lsn = start.end, .history = start.history});
        !wrote.ok())
      return wrote;
    KillPoint("layout.incr-synced");
    manifest.shards[i].base = Manifest::FileRef{kFirstSequence, start.end};
    manifest.shards[i].incrs = {{kFirstSequence, start.end}};
    manifest.shards[i].durable = start.end;
    manifest.shards[i].history = start.history;
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  // The names of the shards' folders.
  if (status = fs->SyncDir(dir); !status.ok()) return status;
  KillPoint("layout.shards-synced");
  if (status = fs->ReplaceFile(JoinPath(dir, kManifestName), EncodeManifest(manifest)); !status.ok()) return status;
  KillPoint("layout.manifest-synced");
  return manifest;
}

absl::StatusOr<uint64_t> WritePlainRdb(FileSystem* fs, const std::string& path,
                                       const std::vector<std::unique_ptr<Shard>>& shards,
                                       const LayoutWriterOptions& options) {
  if (absl::Status status = SnapshotClaim::CheckFree(fs, path); !status.ok()) return status;
  const std::string aside = path + ".tmp";
  absl::StatusOr<std::unique_ptr<File>> file = fs->Open(aside, FileSystem::Mode::kReplace);
  if (!file.ok()) return file.status();
  Meter meter(shards, options.progress);
  Appender out(file->get());
  RdbEncoder encoder({.valkey = options.valkey,
                      .compress = options.compress,
                      .active_times = options.valkey,
                      .backlen = options.backlen},
                     out.buffer());
  encoder.Begin(std::ranges::any_of(shards, [](const auto& shard) { return HasTimedFields(*shard); }));
  encoder.Aux("ctime", std::to_string(WallClock() / 1000));
  for (const std::unique_ptr<Shard>& shard : shards) encoder.AddDefinitions(shard->definitions());
  for (uint32_t db = 0; db < options.databases; ++db) {
    uint64_t keys = 0;
    uint64_t expiring = 0;
    for (const std::unique_ptr<Shard>& shard : shards) {
      if (db >= shard->databases()) continue;
      keys += shard->KeyCount(db) + shard->KeyCount(WholeId(db));
      expiring += shard->ExpiringKeyCount(db) + shard->ExpiringKeyCount(WholeId(db));
    }
    if (keys > 0) encoder.SizeHint(db, keys, expiring);
  }
  absl::Status status;
  for (const std::unique_ptr<Shard>& shard : shards) {
    status.Update(WriteKeys(*shard, /*for_redis=*/true, &encoder, &out, &meter));
  }
  encoder.End();
  status.Update(out.Flush());
  const auto next = [&status](const auto& step, KillPointName done) {
    if (!status.ok()) return;
    status = step();
    if (status.ok()) KillPoint(done);
  };
  if (status.ok()) KillPoint("export.written");
  next([&] { return (*file)->Sync(); }, "export.synced");
  next([&] { return fs->Rename(aside, path); }, "export.renamed");
  next([&] { return fs->SyncDir(DirName(path)); }, "export.folder-synced");
  if (!status.ok()) {
    fs->RemoveFile(aside).IgnoreError();  // the error that matters is the first one
    return status;
  }
  return out.offset();
}

}  // namespace skein::storage
