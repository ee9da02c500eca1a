#include "storage/folder/unit_recovery.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "glog/logging.h"
#include "storage/folder/aof_reader.h"
#include "storage/folder/lost_file.h"

namespace skein::storage {
namespace {

// Reads the records of a log that RecoverShard has validated, across its incr files.
class RecordScan {
 public:
  RecordScan(FileSystem* fs, const std::string& dir, const Manifest& manifest, uint32_t shard, Lsn from)
      : fs_(fs), dir_(dir), incrs_(manifest.shards[shard].incrs), shard_(shard), from_(from) {}

  // False at the end, or after an error.
  bool Next() {
    while (status_.ok() && (reader_ != nullptr || OpenNext())) {
      const absl::StatusOr<AofReader::Found> found = reader_->Next();
      status_ = found.status();
      if (!found.ok() || *found != AofReader::Found::kRecord) {
        reader_.reset();
      } else if (header().lsn >= from_) {
        return true;
      }
    }
    return false;
  }
  const RecordHeader& header() const { return reader_->record(); }
  std::string_view body() const { return reader_->body(); }
  const absl::Status& status() const { return status_; }

 private:
  bool OpenNext() {
    if (next_ == incrs_.size()) return false;
    const std::string path = JoinPath(dir_, IncrName(shard_, incrs_[next_++].sequence));
    absl::StatusOr<std::unique_ptr<File>> file = fs_->Open(path, FileSystem::Mode::kRead);
    if (status_ = file.status(); !file.ok()) return false;
    absl::StatusOr<std::unique_ptr<AofReader>> reader = AofReader::Open(*std::move(file), path);
    if (status_ = reader.status(); !reader.ok()) return false;
    reader_ = *std::move(reader);
    return true;
  }

  FileSystem* const fs_;
  const std::string& dir_;
  const std::vector<Manifest::FileRef>& incrs_;
  const uint32_t shard_;
  const Lsn from_;
  size_t next_ = 0;
  std::unique_ptr<AofReader> reader_;
  absl::Status status_;
};

PartState StateIn(const std::vector<LogPosition>& logs, const UnitPart& part) {
  return StateOfPart(part, logs[part.shard].history, logs[part.shard].end);
}

bool HasReignFrom(const LogPosition& log, Lsn lsn) {
  return !log.history.empty() && log.history.back().first_lsn >= lsn;
}

// Shortens `log`, a copy of logs[shard], to its first incomplete unit.
absl::Status StopAtIncompleteUnit(RecordScan scan, const std::vector<LogPosition>& logs, uint32_t shard,
                                  LogPosition* log) {
  const auto lacks = [&](const UnitPart& part) {
    const PartState state = StateIn(logs, part);
    if (state == PartState::kPresent) return false;
    // If both logs are in other reigns, an earlier release has kept the partial unit and acknowledged later writes.
    return state == PartState::kMissing || !HasReignFrom(*log, scan.header().lsn);
  };
  while (scan.Next() && scan.header().lsn < log->end) {
    const absl::StatusOr<UnitParts> parts =
        ReadUnitParts(scan.header(), scan.body(), shard, static_cast<uint32_t>(logs.size()));
    if (!parts.ok()) return parts.status();
    if (std::ranges::any_of(*parts, lacks)) ShortenLog(scan.header().lsn, log);
  }
  return scan.status();
}

}  // namespace

void ShortenLog(Lsn end, LogPosition* log) {
  log->end = end;
  std::erase_if(log->history, [end](const Reign& reign) { return reign.first_lsn >= end; });
}

void ShortenLog(Lsn end, Manifest::Shard* entry) {
  while (entry->incrs.back().lsn > end) entry->incrs.pop_back();
  entry->durable = std::min(entry->durable, end);
  std::erase_if(entry->history, [end](const Reign& reign) { return reign.first_lsn >= end; });
}

absl::Status ExcludeIncompleteUnits(FileSystem* fs, const std::string& dir, const Manifest& manifest,
                                    std::vector<LogPosition>* logs) {
  // Shortening a log can remove parts of later units. Every round but the last shortens one.
  for (std::vector<LogPosition> before; before != *logs;) {
    before = *logs;
    absl::Status status = InParallel(static_cast<uint32_t>(before.size()), [&](uint32_t shard) {
      const auto& base = manifest.shards[shard].base;
      return StopAtIncompleteUnit({fs, dir, manifest, shard, base ? base->lsn : 0}, before, shard, &(*logs)[shard]);
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<ShardRecovery>> RecoverShards(FileSystem* fs, const std::string& dir,
                                                         const Manifest& manifest,
                                                         const std::function<RecordSink*(uint32_t shard)>& sink_of,
                                                         const std::function<void(uint64_t)>& progress) {
  const auto count = static_cast<uint32_t>(manifest.shards.size());
  std::vector<ShardRecovery> found(count);
  std::vector<LogPosition> logs(count);
  absl::Status status = InParallel(count, [&](uint32_t shard) {
    absl::StatusOr<ShardRecovery> read = RecoverShard(fs, dir, manifest, shard, sink_of(shard), progress);
    if (!read.ok()) return read.status();
    logs[shard] = {read->end, read->history};
    found[shard] = *std::move(read);
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  const auto present = [&logs](const UnitPart& part) { return StateIn(logs, part) == PartState::kPresent; };
  if (std::ranges::all_of(found, [&](const auto& log) { return std::ranges::all_of(log.dependencies, present); }))
    return found;

  if (status = ExcludeIncompleteUnits(fs, dir, manifest, &logs); !status.ok()) return status;
  Manifest shortened = manifest;
  for (uint32_t shard = 0; shard < count; ++shard) ShortenLog(logs[shard].end, &shortened.shards[shard]);
  status = InParallel(count, [&](uint32_t shard) {
    ShardRecovery& log = found[shard];
    if (logs[shard].end != log.end) {
      RecordSink* const sink = sink_of(shard);
      if (sink != nullptr) sink->Clear();
      absl::StatusOr<ShardRecovery> read = RecoverShard(fs, dir, shortened, shard, sink, nullptr, logs[shard].end);
      if (!read.ok()) return read.status();
      log = *std::move(read);
      log.ends_early = true;
    }
    // Only the base of an interrupted full synchronization can still expect its other parts.
    std::erase_if(log.dependencies, [&](const UnitPart& part) {
      return !present(part) && (StateIn(logs, part) == PartState::kLost || HasReignFrom(logs[shard], log.base_lsn));
    });
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return found;
}

absl::Status SaveExcludedRecords(FileSystem* fs, const std::string& dir, const Manifest& manifest, uint32_t shard,
                                 const ShardRecovery& found, const std::string& lost_dir) {
  constexpr size_t kPieceBytes = size_t{1} << 20;
  RecordScan scan(fs, dir, manifest, shard, found.end);
  std::string piece;
  const auto next = [&]() -> absl::StatusOr<std::string_view> {
    for (piece.clear(); piece.size() < kPieceBytes && scan.Next();) {
      char header[kRecordHeaderSize];
      EncodeRecordHeader(scan.header(), header);
      piece.append(header, sizeof(header)).append(scan.body());
    }
    if (!scan.status().ok()) return scan.status();
    return std::string_view(piece);
  };
  const FileHeader header{.shard = shard,
                          .shard_count = static_cast<uint32_t>(manifest.shards.size()),
                          .start_lsn = found.end,
                          .history = found.history};
  const absl::StatusOr<LostFile> lost = WriteLostFile(fs, lost_dir, header, next);
  if (!lost.ok()) return lost.status();
  LOG(WARNING) << "storage shard " << shard << ": truncating the log at LSN " << found.end
               << ", before a transaction that is incomplete in another storage shard; the " << lost->records
               << " removed records are kept in " << lost->path;
  return absl::OkStatus();
}

}  // namespace skein::storage
