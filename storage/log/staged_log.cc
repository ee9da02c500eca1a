#include "storage/log/staged_log.h"

#include <algorithm>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/log/effect_text.h"
#include "storage/log/record_log.h"

namespace skein::storage {

void StagedLog::AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) {
  if (size_ == closed_) {
    if (capacity_ - size_ < kRecordHeaderSize) Grow(kRecordHeaderSize);
    size_ += kRecordHeaderSize;
    open_.db = static_cast<uint16_t>(current_db_ = db);
    open_.slot = slot;
    open_.level = 0;
  }
  if (slot != open_.slot) open_.slot = kNoSlot;
  open_.level = std::max(open_.level, effect.level);
  if (std::exchange(current_db_, db) != db) [[unlikely]]
    Encode({"SELECT", std::to_string(db)});
  Encode(effect);
}

void StagedLog::Encode(const LoggedEffect& effect) {
  if (const size_t bound = EffectBound(effect); capacity_ - size_ < bound) Grow(bound);
  size_ = static_cast<size_t>(PutEffect(buffer_.get() + size_, effect) - buffer_.get());
}

void StagedLog::Grow(size_t more) {
  capacity_ = std::max(size_ + more, 2 * capacity_);
  auto larger = std::make_unique_for_overwrite<char[]>(capacity_);
  if (size_ != 0) CopyOnce({buffer_.get(), size_}, larger.get());
  buffer_ = std::move(larger);
}

Lsn StagedLog::EndRecord(UnixMillis time) {
  if (size_ == closed_) return 0;
  open_.time = time;
  open_.body_size = size_ - closed_ - kRecordHeaderSize;
  EncodeRecordHeaderUnsummed(open_, buffer_.get() + closed_);
  latest_ = std::max(latest_, time);
  return closed_ = size_;
}

void StagedLog::MoveTo(RecordLog* log) {
  constexpr size_t kKeptCapacity = size_t{128} << 10;
  DCHECK_EQ(size_, closed_);
  log->AppendStaged({buffer_.get(), closed_}, std::exchange(latest_, 0));
  size_ = closed_ = 0;
  if (capacity_ <= kKeptCapacity) return;
  buffer_.reset();
  capacity_ = 0;
}

}  // namespace skein::storage
