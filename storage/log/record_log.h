// What the logs with and without a file have in common: LSNs, record headers and the history of reigns. A subclass
// stores the bytes. Guarded by the shard's lock; end() may be called from any thread.
#ifndef SKEIN_STORAGE_LOG_RECORD_LOG_H_
#define SKEIN_STORAGE_LOG_RECORD_LOG_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/base/prefetch.h"
#include "storage/base/types.h"
#include "storage/log/history.h"
#include "storage/log/log.h"
#include "storage/log/record.h"
#include "storage/log/records.h"
#include "storage/log/unit.h"

namespace skein::storage {

class UnitWatermark;

class RecordLog : public Log {
 public:
  Lsn end() const final { return end_.load(std::memory_order_relaxed); }
  void AppendTime(UnixMillis now) override;
  absl::Status AppendRecords(std::string_view records, bool disposable) final;
  Lsn BeginReign(uint64_t epoch, UnixMillis now) final;
  void set_follows(bool yes) final { follows_ = yes; }
  const std::vector<Reign>& history() const final { return history_.all(); }
  // Gives LSNs to whole data records (staged_log.h), and appends them. `latest` is the latest of their times. The
  // content of `records` is undefined afterwards.
  void AppendStaged(std::span<char> records, UnixMillis latest);

  // The reigns that began before `lsn`. Any thread.
  std::vector<Reign> HistoryUpTo(Lsn lsn) const { return history_.UpTo(lsn); }
  // Sets an upper bound for the times of a reopened log's records. Call it before the shard uses the log.
  void set_latest(UnixMillis time) { latest_ = time; }

  bool follows() const { return follows_; }

  // ---- Units (unit.h)
  // Null if there is no log.
  static RecordLog* Of(Log* log) { return dynamic_cast<RecordLog*>(log); }
  // Makes one unit of the open records, if there are several. `logs` is indexed by storage shard, and may hold nulls.
  static void MarkUnit(std::span<RecordLog* const> logs);
  // Notes that the next records of these logs are the parts of a unit.
  static void LinkUnit(std::span<RecordLog* const> logs, const UnitParts& parts);
  // Any thread.
  PartState StateOf(const UnitPart& part) const;
  UnitParts dependencies() const;
  void set_dependencies(UnitParts parts);
  void AddDependency(const UnitPart& part);
  void RemoveDependency(const UnitPart& part);

 protected:
  UnixMillis latest() const { return latest_; }
  // Also clears the dependencies.
  void SetPosition(Lsn end, std::vector<Reign> history);

  // Begins a data record, which is being written at `at`.
  void OpenHeader(const char* at, uint32_t db, uint16_t slot) {
    constexpr size_t kAhead = 256, kLine = 64;  // the memory of the next records
    for (size_t line = 0; line < 2; ++line) PrefetchToWrite(at + kAhead + line * kLine);
    open_.db = static_cast<uint16_t>(current_db_ = db);
    open_.slot = slot;
    open_.level = 0;
  }
  // Accounts for an effect of that record. True: a SELECT must precede it.
  bool NoteEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) {
    if (slot != open_.slot) open_.slot = kNoSlot;
    open_.level = std::max(open_.level, effect.level);
    return std::exchange(current_db_, db) != db;
  }
  // Ends that record, which has `size` bytes in all, and writes its header to `out`. Returns the new end.
  Lsn CloseHeader(UnixMillis time, uint64_t size, char* out) {
    open_.lsn = end();
    open_.time = time;
    open_.body_size = size - kRecordHeaderSize;
    EncodeRecordHeaderUnsummed(open_, out);
    return Advance(time, size);
  }

 private:
  // Stores a whole record, which starts at end().
  virtual void Store(RecordKind kind, std::string_view record, bool disposable) = 0;
  // Whether one call of Store may take several data records of this total size.
  virtual bool StoresTogether(size_t /*bytes*/) const { return true; }
  virtual bool has_open_record() const = 0;
  virtual UnitWatermark* watermark() const { return nullptr; }

  void Put(RecordKind kind, UnixMillis time, std::string_view record, bool disposable = false);
  Lsn Advance(UnixMillis time, uint64_t size) {
    const Lsn next = end() + size;
    latest_ = std::max(latest_, time);
    end_.store(next, std::memory_order_relaxed);
    return next;
  }

  std::atomic<Lsn> end_{0};
  Lsn timed_ = 0;          // end of the last time record, or where the log was opened
  UnixMillis latest_ = 0;  // the latest record time, which keeps time records monotonic
  RecordHeader open_;
  uint32_t current_db_ = 0;
  bool follows_ = false;
  ReignList history_;
  std::vector<RecordView> taken_;  // of AppendRecords, kept for its capacity
  std::vector<Reign> begun_;       // likewise
  mutable Mutex dependencies_mutex_;
  UnitParts dependencies_ ABSL_GUARDED_BY(dependencies_mutex_);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_RECORD_LOG_H_
