// Records that one thread has encoded for a log that it shares with others. They get their LSNs when they are moved to
// the log, so threads take turns only for one copy of several records.
#ifndef SKEIN_STORAGE_LOG_STAGED_LOG_H_
#define SKEIN_STORAGE_LOG_STAGED_LOG_H_

#include <cstddef>
#include <memory>

#include "storage/log/log.h"
#include "storage/log/record.h"

namespace skein::storage {

class RecordLog;

class StagedLog final : public EffectSink {
 public:
  void AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) override;
  // The result is not an LSN yet. It is 0 exactly if the record has no effects.
  Lsn EndRecord(UnixMillis time) override;

  // The size of the complete records.
  size_t bytes() const { return closed_; }
  // No record may be open.
  void MoveTo(RecordLog* log);

 private:
  void Encode(const LoggedEffect& effect);
  void Grow(size_t more);

  std::unique_ptr<char[]> buffer_;
  size_t capacity_ = 0, size_ = 0, closed_ = 0;
  RecordHeader open_;
  uint32_t current_db_ = 0;
  UnixMillis latest_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_STAGED_LOG_H_
