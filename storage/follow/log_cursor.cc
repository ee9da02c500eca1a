#include "storage/follow/log_cursor.h"

#include <optional>
#include <utility>

#include "storage/base/address_space.h"
#include "storage/base/copy_once.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

// A cursor can live for months, so it frees the buffers that a larger record has needed.
constexpr size_t kMostKeptByCursor = size_t{2} << 20;

}  // namespace

LogCursor::LogCursor(std::shared_ptr<LogSet> logs, uint32_t shard, Lsn from)
    : logs_(std::move(logs)), shard_(shard), life_(logs_->log(shard).writer().life()), lsn_(from) {}

LogCursor::~LogCursor() = default;

absl::StatusOr<std::unique_ptr<LogCursor>> LogCursor::Open(std::shared_ptr<LogSet> logs, uint32_t shard, Lsn from) {
  std::unique_ptr<LogCursor> cursor(new LogCursor(std::move(logs), shard, from));
  // A rewrite may remove a file between two looks; the next look shows what it has left.
  constexpr int kTries = 3;
  for (int i = 0; i < kTries && cursor->held_.empty(); ++i) {
    const Manifest::Shard listed = cursor->logs_->Readable(shard);
    if (from < listed.incrs.front().lsn) {
      return absl::NotFoundError("the files of shard " + std::to_string(shard) + " begin at LSN " +
                                 std::to_string(listed.incrs.front().lsn) + ", not at " + std::to_string(from));
    }
    cursor->HoldFrom(listed);
  }
  if (cursor->held_.empty()) return absl::NotFoundError("an AOF rewrite has removed the required files");
  if (absl::Status status = cursor->OpenFirst(); !status.ok()) return status;
  AofReader& reader = *cursor->reader_;
  const PlaceIndex& places = cursor->logs_->log(shard).writer().places();
  if (const std::optional<PlaceIndex::Place> place = places.Find(reader.header().salt, from)) {
    reader.Seek(place->offset, place->lsn);
  }
  cursor->opened_at_ = reader.offset();
  return cursor;
}

void LogCursor::Cancel() {
  cancelled_.store(true, std::memory_order_release);
  logs_->log(shard_).writer().WakeWaiters();
}

void LogCursor::HoldFrom(const Manifest::Shard& listed) {
  for (size_t i = 0; i < listed.incrs.size(); ++i) {
    const Manifest::FileRef& incr = listed.incrs[i];
    if (!held_.empty() ? incr.sequence <= held_.back().hold->sequence()
                       : i + 1 < listed.incrs.size() && listed.incrs[i + 1].lsn <= lsn_) {
      continue;
    }
    std::unique_ptr<LogSet::Hold> hold = logs_->HoldIncr(shard_, incr.sequence);
    if (hold == nullptr) return;
    held_.push_back({std::move(hold), incr.lsn});
  }
}

absl::Status LogCursor::OpenFirst() {
  const std::string path = logs_->IncrPath(shard_, held_.front().hold->sequence());
  absl::StatusOr<std::unique_ptr<File>> file = logs_->fs()->Open(path, FileSystem::Mode::kRead);
  if (!file.ok()) return file.status();
  absl::StatusOr<std::unique_ptr<AofReader>> reader = AofReader::Open(*std::move(file), path);
  if (!reader.ok()) return reader.status();
  reader_ = *std::move(reader);
  const FileHeader& header = reader_->header();
  if (header.shard == shard_ && header.shard_count == logs_->shard_count() &&
      header.sequence == held_.front().hold->sequence() && header.start_lsn == held_.front().start) {
    return absl::OkStatus();
  }
  return absl::DataLossError(path + ": belongs to another storage shard or log position");
}

// What has been written before this call and stands before the end of what is asked for is there to be read.
absl::Status LogCursor::ReadOne() {
  for (bool grown = false;;) {
    absl::StatusOr<AofReader::Found> found = reader_->Next();
    if (!found.ok()) return found.status();
    if (*found == AofReader::Found::kRecord) return absl::OkStatus();
    // It may have been read while it was being written.
    if (!std::exchange(grown, true)) {
      if (absl::Status status = reader_->Grow(); !status.ok()) return status;
      continue;
    }
    if (*found == AofReader::Found::kDamage) return absl::DataLossError(reader_->Describe(reader_->damage()));
    if (held_.size() < 2) HoldFrom(logs_->Readable(shard_));
    if (held_.size() < 2 || held_[1].start != reader_->lsn()) {
      return absl::NotFoundError("rewrites have removed the file of shard " + std::to_string(shard_) +
                                 " that continues from LSN " + std::to_string(reader_->lsn()));
    }
    held_.pop_front();
    if (absl::Status status = OpenFirst(); !status.ok()) return status;
    grown = false;
  }
}

absl::StatusOr<std::string_view> LogCursor::Next(Lsn to, size_t max_bytes) {
  if (bytes_.capacity() > kMostKeptByCursor) std::string().swap(bytes_);
  bytes_.clear();
  if (cancelled_.load(std::memory_order_acquire)) return absl::CancelledError("cancelled");
  if (lsn_ >= to) return std::string_view();
  AofWriter& writer = logs_->log(shard_).writer();
  if (absl::Status status = writer.WaitWritten(to, life_, &cancelled_); !status.ok()) return status;
  // Whatever rewrites begin while this one is being read, the file behind it is kept.
  HoldNewFiles();
  while (reader_->lsn() < to && bytes_.size() < max_bytes) {
    if (cancelled_.load(std::memory_order_acquire)) return absl::CancelledError("cancelled");
    if (absl::Status status = ReadOne(); !status.ok()) return status;
    const RecordHeader& record = reader_->record();
    if (record.end() <= lsn_) continue;  // before what was asked for
    if (record.lsn != lsn_ || record.end() > to) {
      return absl::InvalidArgumentError("no record of shard " + std::to_string(shard_) + " starts at LSN " +
                                        std::to_string(record.lsn != lsn_ ? lsn_ : to));
    }
    if (absl::Status room = CheckAllocation(bytes_.size() + record.body_size); !room.ok()) return room;
    char header[kRecordHeaderSize];
    EncodeRecordHeader(record, header);
    bytes_.append(header, sizeof(header));
    lsn_ = record.end();
    const std::string_view body = reader_->body();
    if (body.size() <= kMostKeptByCursor) {
      bytes_.append(body);
      continue;
    }
    bytes_.reserve(bytes_.size() + body.size());
    CopyOnce(body, [this](std::string_view piece) { bytes_.append(piece); });
    // The reader's copy is no longer intact. This frees it.
    if (absl::Status status = reader_->Grow(); !status.ok()) return status;
  }
  return std::string_view(bytes_);
}

absl::StatusOr<std::string_view> LogCursor::NextUnverified(Lsn to, size_t max_bytes) {
  if (lsn_ < to && reader_->lsn() == lsn_ && !cancelled_.load(std::memory_order_acquire)) {
    AofWriter& writer = logs_->log(shard_).writer();
    if (absl::Status status = writer.WaitWritten(to, life_, &cancelled_); !status.ok()) return status;
    HoldNewFiles();
    if (bytes_.capacity() > kMostKeptByCursor) std::string().swap(bytes_);
    absl::StatusOr<std::string_view> records = reader_->NextUnverified(to, max_bytes, &bytes_);
    lsn_ = reader_->lsn();
    if (!records.ok() || !records->empty()) return records;
  }
  // One record: the first, a large one, one in the next file, or a damaged one.
  return Next(to, 1);
}

}  // namespace skein::storage
