#include "storage/log/record_log.h"

#include <string>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/log/unit_watermark.h"

namespace skein::storage {

void RecordLog::SetPosition(Lsn end, std::vector<Reign> history) {
  end_.store(end, std::memory_order_relaxed);
  timed_ = end;
  history_.Set(std::move(history));
  set_dependencies({});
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
  // The reigns first, so that StateOf never counts their records as those of an earlier reign.
  for (const Reign& reign : begun_) history_.Add(reign);
  UnixMillis latest = 0;
  const auto is_data = [&latest](const RecordView& record) {
    latest = std::max(latest, record.header.time);
    return record.header.kind == RecordKind::kData;
  };
  if (taken_.size() > 1 && records.size() < kLeastReleased && StoresTogether(records.size()) &&
      std::ranges::all_of(taken_, is_data)) {
    Put(RecordKind::kData, latest, records);
    return absl::OkStatus();
  }
  for (const RecordView& record : taken_) Put(record.header.kind, record.header.time, record.bytes, disposable);
  return absl::OkStatus();
}

void RecordLog::AppendStaged(std::span<char> records, UnixMillis latest) {
  DCHECK(!follows_);
  const bool together = StoresTogether(records.size()), disposable = records.size() >= kLeastReleased;
  const Lsn start = end();
  for (size_t at = 0, size = 0; at < records.size(); at += size) {
    size = kRecordHeaderSize + RawBodySize(&records[at]);
    SetRawLsn(&records[at], start + at);
    if (!together) Put(RecordKind::kData, latest, {&records[at], size}, disposable);
  }
  if (together) Put(RecordKind::kData, latest, {records.data(), records.size()}, disposable);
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

// ---- Units

void RecordLog::MarkUnit(std::span<RecordLog* const> logs) {
  UnitParts parts;
  for (uint32_t shard = 0; shard < logs.size(); ++shard) {
    const RecordLog* const log = logs[shard];
    if (log == nullptr || !log->has_open_record() || log->history().empty()) continue;
    parts.push_back({shard, ReignTag(log->history().back()), log->end()});
  }
  if (parts.size() < 2) return;
  for (const UnitPart& named : parts) {
    const std::string name = std::string(kUnitEffect) + EncodeUnitPart(named);
    for (const UnitPart& part : parts) {
      RecordLog& log = *logs[part.shard];
      const std::string db = std::to_string(log.current_db_);
      const std::string_view argument = db;
      log.AppendEffect(log.current_db_, kNoSlot, LoggedEffect(name, {}, {&argument, 1}, {}, kUnitLevel));
    }
  }
  LinkUnit(logs, parts);
}

void RecordLog::LinkUnit(std::span<RecordLog* const> logs, const UnitParts& parts) {
  UnitWatermark* watermark = nullptr;
  UnitParts tracked;  // all or none, except while the AOF is being enabled
  for (const UnitPart& part : parts) {
    RecordLog& log = *logs[part.shard];
    for (const UnitPart& other : parts) {
      if (other != part) log.AddDependency(other);
    }
    if (log.watermark() == nullptr) continue;
    watermark = log.watermark();
    tracked.push_back(part);
  }
  if (watermark != nullptr) watermark->Add(tracked);
}

PartState RecordLog::StateOf(const UnitPart& part) const {
  const Lsn reached = end();
  return StateOfPart(part, HistoryUpTo(reached), reached);
}

UnitParts RecordLog::dependencies() const {
  const MutexLock lock(&dependencies_mutex_);
  return dependencies_;
}

void RecordLog::set_dependencies(UnitParts parts) {
  const MutexLock lock(&dependencies_mutex_);
  dependencies_ = std::move(parts);
}

void RecordLog::AddDependency(const UnitPart& part) {
  const MutexLock lock(&dependencies_mutex_);
  SetDependency(part, &dependencies_);
}

void RecordLog::RemoveDependency(const UnitPart& part) {
  const MutexLock lock(&dependencies_mutex_);
  std::erase(dependencies_, part);
}

}  // namespace skein::storage
