#include "storage/log/record_log.h"

namespace skein::storage {

void RecordLog::SetPosition(Lsn end, std::vector<Reign> history) {
  end_.store(end, std::memory_order_relaxed);
  timed_ = end;
  history_.Set(std::move(history));
}

void RecordLog::AppendTime(UnixMillis now) {
  if (follows_ || end() == timed_) return;
  const RecordHeader header{.kind = RecordKind::kTime, .lsn = end(), .time = std::max(latest_, now)};
  char bytes[kRecordHeaderSize];
  EncodeRecordHeaderUnsummed(header, bytes);
  Put(header.kind, header.time, {bytes, sizeof(bytes)});
  timed_ = end();
}

absl::Status RecordLog::AppendRecords(std::string_view records, bool disposable) {
  taken_.clear();
  begun_.clear();
  if (absl::Status status = TakeRecords(records, end(), &taken_, &begun_); !status.ok()) return status;
  for (const RecordView& record : taken_) Put(record.header.kind, record.header.time, record.bytes, disposable);
  for (const Reign& reign : begun_) history_.Add(reign);
  return absl::OkStatus();
}

Lsn RecordLog::BeginReign(uint64_t epoch, UnixMillis now) {
  const Reign reign = NewReign(epoch, end());
  const UnixMillis time = std::max(latest_, now);
  Put(RecordKind::kReign, time, EncodeReignRecord(reign, time));
  history_.Add(reign);
  return end();
}

void RecordLog::Put(RecordKind kind, UnixMillis time, std::string_view record, bool disposable) {
  Store(kind, record, disposable);
  Advance(time, record.size());
}

}  // namespace skein::storage
