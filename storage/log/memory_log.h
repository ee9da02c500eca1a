// A shard's log without files (appendonly no): it issues LSNs and feeds those who follow, from memory alone.
//
// Guarded by the shard's lock; end() and written() any. Nothing of it is ever durable.
#ifndef SKEIN_STORAGE_LOG_MEMORY_LOG_H_
#define SKEIN_STORAGE_LOG_MEMORY_LOG_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/types.h"
#include "storage/log/backlog.h"
#include "storage/log/history.h"
#include "storage/log/log.h"
#include "storage/log/position.h"
#include "storage/log/record.h"
#include "storage/log/record_log.h"

namespace skein::storage {

class MemoryLog final : public RecordLog {
 public:
  // Goes on where another log ends, or begins at 0 with no history.
  explicit MemoryLog(Lsn end = 0, std::vector<Reign> history = {});

  absl::Status MayWrite() const override { return absl::OkStatus(); }
  void AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) override;
  Lsn EndRecord(UnixMillis time) override;
  void Kick() override {}  // the backlog has it as soon as a record ends
  Lsn durable() const override { return 0; }
  Lsn written() const override { return end(); }
  uint64_t pending_bytes() const override { return 0; }
  void set_fsync(AppendFsync /*policy*/) override {}

  void KeepBacklog(uint64_t bytes) override;
  Backlog* backlog() override { return backlog_.get(); }

  // Goes on at another place, as the log with this history: its shard has been replaced. The backlog goes.
  void Restart(Lsn end, std::vector<Reign> history);
  // Goes back to `lsn`, where a record starts, if only times and reigns follow it. The backlog goes. False: data
  // follows it, or may, and nothing has changed.
  bool Rewind(Lsn lsn);
  // Ends this log so that another can continue it, and the reverse. Outside of any open record.
  LogContinuation Release();
  void Continue(LogContinuation from);

 private:
  void Store(RecordKind kind, std::string_view record, bool disposable) override;
  bool has_open_record() const override { return record_ != nullptr; }
  void MoveToBacklog(std::string_view record);
  // `bound` is EffectBound(effect).
  void Encode(const LoggedEffect& effect, size_t bound);
  void EncodeSelect(uint32_t db);
  // Enlarges the open record's buffer, so that `more` further bytes fit. Opens a record if there is none.
  void MakeRoom(size_t more);

  // The open record, in place at the backlog's end or, if there is no room in one piece, in scratch_.
  char* record_ = nullptr;
  size_t record_size_ = 0, room_ = 0;
  bool in_backlog_ = false;
  std::unique_ptr<char[]> scratch_;
  size_t scratch_size_ = 0;
  Lsn data_end_;  // no record of data ends behind this
  std::unique_ptr<Backlog> backlog_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_MEMORY_LOG_H_
