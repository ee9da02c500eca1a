// A log that begins while its shards are in memory, and one that ends before them.
//
// The steps stand in storage/FORMAT.md.
#include <utility>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/base/wall_clock.h"
#include "storage/folder/flip.h"
#include "storage/folder/layout.h"
#include "storage/folder/log_set.h"

namespace skein::storage {
namespace {

// What has to be moved for the new folder: whatever stands in its place holds something else than the shards.
absl::StatusOr<std::vector<Move>> MovesFor(const DataSetOptions& options) {
  FileSystem* const fs = FileSystemOf(options);
  const absl::StatusOr<std::vector<std::string>> names = fs->List(AppendDir(options));
  if (absl::IsNotFound(names.status()) || (names.ok() && names->empty())) return std::vector<Move>();
  if (!names.ok()) return names.status();
  absl::StatusOr<std::string> free = FreeName(fs, options.dir, options.append_dir, std::string(kReplacedWord));
  if (!free.ok()) return free.status();
  return std::vector<Move>{{options.append_dir, *std::move(free)}};
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogSet>> LogSet::OpenAside(const DataSetOptions& options,
                                                          const std::vector<uint64_t>& sequences,
                                                          const AofOptions& tuning) {
  if (absl::Status status = CheckPlace(options); !status.ok()) return status;
  std::unique_ptr<LogSet> set(new LogSet(options));
  absl::StatusOr<std::unique_ptr<FileLock>> lock = LockFolder(options);
  if (!lock.ok()) return lock.status();
  set->lock_ = *std::move(lock);
  if (absl::Status status = FinishInterrupted(options); !status.ok()) return status;
  set->dir_ = AppendDir(options) + ".new";
  set->aside_ = true;
  std::vector<LogStart> starts(sequences.size());
  for (size_t i = 0; i < starts.size(); ++i) starts[i].sequence = sequences[i];
  std::vector<FileHeader>& headers = set->first_headers_;
  absl::StatusOr<Manifest> manifest = WriteEmptyLogs(options, set->dir_, starts, &headers);
  if (manifest.ok()) {
    set->store_ = std::make_unique<ManifestStore>(set->fs_, set->dir_, *std::move(manifest));
    set->MakeLogs(static_cast<uint32_t>(starts.size()), tuning);
    std::vector<ShardRecovery> found(starts.size());
    for (uint32_t shard = 0; shard < found.size(); ++shard) {
      found[shard].path = JoinPath(set->dir_, IncrName(shard, headers[shard].sequence));
      found[shard].salt = headers[shard].salt;
      found[shard].size = EncodeFileHeader(headers[shard]).size();
    }
    const absl::Status opened = set->OpenLogs(std::move(found));
    if (opened.ok()) {
      for (const std::unique_ptr<AofLog>& log : set->logs_) log->set_provisional(true);
      KillPoint("switch.opened");
      return set;
    }
    manifest = opened;
  }
  RemoveAside(set->fs_, set->dir_).IgnoreError();  // the error that matters is the first one
  return manifest.status();
}

void LogSet::Continue(uint32_t shard, LogContinuation from) {
  FileHeader& header = first_headers_[shard];
  header.start_lsn = from.position.end;
  header.history = from.position.history;
  logs_[shard]->Continue(std::move(from), EncodeFileHeader(header).size());
}

absl::StatusOr<Lsn> LogSet::ListStart(uint32_t shard) {
  const FileHeader& header = first_headers_[shard];
  const auto file = fs_->Open(IncrPath(shard, header.sequence), FileSystem::Mode::kWrite);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->WriteAt(0, EncodeFileHeader(header)); !status.ok()) return status;
  if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
  const absl::Status listed = store_->Edit([&](Manifest* next) {
    Manifest::Shard& entry = next->shards[shard];
    entry.incrs.front().lsn = entry.durable = header.start_lsn;
    entry.history = header.history;
    return absl::OkStatus();
  });
  if (!listed.ok()) return listed;
  return header.start_lsn;
}

absl::Status LogSet::TakePlace() {
  CHECK(aside());
  KillPoint("switch.bases-listed");
  // The bases began at different times, so one may hold a unit whose other parts are only in the logs.
  for (uint32_t shard = 0; shard < shard_count(); ++shard) {
    const Lsn end = logs_[shard]->end();
    if (absl::Status status = WaitDurable(shard, end); !status.ok()) return status;
    if (absl::Status status = watermark_->Sync(shard, end); !status.ok()) return status;
  }
  const std::string place = AppendDir(options_);
  const absl::StatusOr<std::vector<Move>> moves = MovesFor(options_);
  if (!moves.ok()) return moves.status();
  if (absl::Status status = WriteMoves(fs_, options_.dir, options_.append_dir, *moves); !status.ok()) return status;
  KillPoint("switch.moves-listed");
  if (absl::Status status = Flip(fs_, options_.dir, options_.append_dir); !status.ok()) {
    GiveUpPlace(*moves);
    return status;
  }
  KillPoint("switch.in-place");
  MoveTo(place);
  aside_ = false;
  for (const std::unique_ptr<AofLog>& log : logs_) log->set_provisional(false);
  for (const Move& move : *moves) {
    LOG(WARNING) << place << ": contained a different data set: kept as " << JoinPath(options_.dir, move.to)
                 << ", which you can delete if it is not needed";
  }
  LOG(INFO) << place << ": is now the active AOF directory";
  return absl::OkStatus();
}

// Nobody knows how far the flip has come, or which names a start would find.
void LogSet::GiveUpPlace(const std::vector<Move>& moves) {
  const std::string place = AppendDir(options_);
  const std::string aside = dir();
  const absl::StatusOr<bool> still_aside = fs_->Exists(JoinPath(aside, kManifestName));
  const bool taken = still_aside.ok() && !*still_aside;
  if (taken) MoveTo(place);
  // A start that finds this log must not take it for more than it is.
  if (absl::Status marked = MarkOff(); !marked.ok()) LOG(ERROR) << place << ": " << marked.message();
  if (taken && fs_->Rename(place, aside).ok()) MoveTo(aside);
  for (const Move& move : moves) {
    const absl::StatusOr<bool> moved = fs_->Exists(JoinPath(options_.dir, move.to));
    if (moved.ok() && !*moved) continue;
    // If that fails, the next start finishes the flip: then this log is all there is.
    left_ = left_ || dir() == place || !fs_->Rename(JoinPath(options_.dir, move.to), place).ok();
  }
}

LogStart LogSet::Retire(uint32_t shard) {
  store_->End();
  return {.lsn = logs_[shard]->end(), .sequence = store_->NextSequence(shard)};
}

absl::Status LogSet::MarkOff() {
  absl::Status status = store_->Edit([](Manifest* next) {
    next->off = static_cast<uint64_t>(WallClock());
    return absl::OkStatus();
  });
  if (status.ok()) KillPoint("switch.marked-off");
  return status;
}

}  // namespace skein::storage
