// A shard's log with an append-only file behind it.
#ifndef SKEIN_STORAGE_LOG_AOF_LOG_H_
#define SKEIN_STORAGE_LOG_AOF_LOG_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/types.h"
#include "storage/log/aof_writer.h"
#include "storage/log/backlog.h"
#include "storage/log/history.h"
#include "storage/log/log.h"
#include "storage/log/log_tail.h"
#include "storage/log/position.h"
#include "storage/log/record_log.h"
#include "storage/log/unit_watermark.h"

namespace skein::storage {

class AofLog final : public RecordLog {
 public:
  // A log that is not open yet: nothing but ReserveThreads and Start may be called. `watermark` outlives it.
  AofLog(const AofOptions& options, UnitWatermark* watermark) : options_(options), watermark_(watermark) {}
  ~AofLog() override = default;

  // Must succeed before Start.
  absl::Status ReserveThreads() { return reserved_threads_.Reserve(options_.shard); }
  // Opens it at file.end, the end of what recovery found and of the new reign's record. Starts the writer. Once.
  void Start(AofFile file);
  bool started() const { return writer_ != nullptr; }

  // Its shard, which is detached from it, has been replaced: goes on at `lsn` as the log with this history, in the file
  // that `change` makes. Waits for the disk. After an error it is where it was.
  absl::Status Restart(Lsn lsn, std::vector<Reign> history, UnixMillis latest, FileChange change);

  // With the shard's lock, outside of any open record. Ends this log so that another can continue it.
  LogContinuation Release();
  // Likewise. Makes an empty log continue another, at `offset` of its file. No I/O.
  void Continue(LogContinuation from, uint64_t offset);
  // Whether it has ever kept a backlog.
  bool replicated() const { return replicated_; }

  // While it is provisional, nobody relies on it yet: that it cannot be written is no reason to refuse writes. Any
  // thread.
  void set_provisional(bool yes) { provisional_.store(yes, std::memory_order_relaxed); }

  absl::Status MayWrite() const override;
  void AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) override;
  Lsn EndRecord(UnixMillis time) override;
  void AppendTime(UnixMillis now) override;
  void Kick() override;
  void Publish() override;
  void Recycle() override;
  void Write(BlockingSection blocking) override;
  Lsn durable() const override {
    return watermark_->Limit(UnitWatermark::kDurable, options_.shard, writer_->durable());
  }
  Lsn written() const override {
    return watermark_->Limit(UnitWatermark::kWritten, options_.shard, writer_->written());
  }
  int64_t DiskBusyMs() const override { return writer_->DiskBusyMs(); }
  uint64_t pending_bytes() const override {
    // The end is read last: it is never behind what is written, unless the log is being restarted.
    const Lsn written = writer_->written();
    const Lsn end = this->end();
    return end > written ? end - written : 0;
  }
  void AskSync(Lsn lsn) override {
    writer_->AskSync(lsn);
    watermark_->AskSync(options_.shard, lsn);
  }
  void set_fsync(AppendFsync policy) override { writer_->set_fsync(policy); }

  void KeepBacklog(uint64_t bytes) override;
  Backlog* backlog() override { return backlog_.get(); }

  AofWriter& writer() { return *writer_; }
  const AofWriter& writer() const { return *writer_; }

 private:
  void Encode(const LoggedEffect& effect);
  absl::Status WhyNot() const;
  void Store(RecordKind kind, std::string_view record, bool disposable) override;
  bool StoresTogether(size_t bytes) const override { return bytes <= tail_.room(); }
  bool has_open_record() const override { return header_ != nullptr; }
  UnitWatermark* watermark() const override { return watermark_; }
  void CopyToBacklog();
  // Call at the end of a record. The backlog shares a large body with the tail instead of copying it.
  void ShareLargeRecord(Lsn start) {
    if (tail_.position() - start >= kLeastShared && backlog_ != nullptr) [[unlikely]]
      ShareWithBacklog(start + kRecordHeaderSize);
  }
  void ShareWithBacklog(Lsn body);

  // Shared chunks are not reused, which would cost more than the copy of a smaller record.
  static constexpr uint64_t kLeastShared = uint64_t{4} << 20;

  const AofOptions options_;
  UnitWatermark* const watermark_;
  std::atomic<bool> provisional_{false};
  // Guarded by the shard's lock.
  Lsn kicked_ = 0;
  char* header_ = nullptr;  // of the open record; null: none is open
  LogTail tail_;
  bool replicated_ = false;
  std::unique_ptr<Backlog> backlog_;
  LogTail::Mark copied_;                 // how far the tail is in the backlog
  AofWriter::Threads reserved_threads_;  // until Start
  std::unique_ptr<AofWriter> writer_;    // ends before the tail goes
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_AOF_LOG_H_
