#include "storage/log/memory_log.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/log/effect_text.h"

namespace skein::storage {
namespace {

// Room for records that is kept.
constexpr size_t kKeep = size_t{1} << 20;

}  // namespace

MemoryLog::MemoryLog(Lsn end, std::vector<Reign> history) : data_end_(end) { SetPosition(end, std::move(history)); }

void MemoryLog::AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) {
  DCHECK(!follows());
  const size_t bound = EffectBound(effect);
  if (record_ == nullptr) {
    MakeRoom(kRecordHeaderSize + bound);
    record_size_ = kRecordHeaderSize;
    OpenHeader(record_, db, slot);
  }
  if (NoteEffect(db, slot, effect)) [[unlikely]]
    EncodeSelect(db);
  Encode(effect, bound);
}

void MemoryLog::EncodeSelect(uint32_t db) {
  const std::string number = std::to_string(db);
  const std::initializer_list<std::string_view> words = {"SELECT", number};
  Encode(words, EffectBound(words));
}

inline void MemoryLog::Encode(const LoggedEffect& effect, size_t bound) {
  if (record_size_ + bound > room_) MakeRoom(bound);
  record_size_ = static_cast<size_t>(PutEffect(record_ + record_size_, effect) - record_);
}

void MemoryLog::MakeRoom(size_t more) {
  const size_t size = record_size_ + more;
  if (backlog_ != nullptr && (record_ == nullptr || in_backlog_)) {
    if (char* const at = backlog_->Reserve(size)) {
      record_ = at;
      room_ = size;
      in_backlog_ = true;
      return;
    }
  }
  if (size > scratch_size_) {
    const size_t larger = std::max(size, 2 * scratch_size_);
    auto scratch = std::make_unique_for_overwrite<char[]>(larger);
    CopyOnce({record_, record_size_}, scratch.get());
    scratch_ = std::move(scratch);
    scratch_size_ = larger;
  } else if (in_backlog_) {
    std::memcpy(scratch_.get(), record_, record_size_);
  }
  record_ = scratch_.get();
  room_ = scratch_size_;
  in_backlog_ = false;
}

Lsn MemoryLog::EndRecord(UnixMillis time) {
  if (record_ == nullptr) return 0;
  data_end_ = CloseHeader(time, record_size_, record_);
  if (in_backlog_) {
    backlog_->Advance(record_size_);
  } else if (backlog_ != nullptr) {
    MoveToBacklog({record_, record_size_});
  }
  if (scratch_size_ > kKeep) {
    scratch_.reset();
    scratch_size_ = 0;
  }
  record_ = nullptr;
  record_size_ = room_ = 0;
  in_backlog_ = false;
  return data_end_;
}

void MemoryLog::Store(RecordKind kind, std::string_view record, bool disposable) {
  DCHECK(record_ == nullptr) << "inside a record";
  if (backlog_ != nullptr) disposable ? MoveToBacklog(record) : backlog_->Append(record);
  if (kind == RecordKind::kData) data_end_ = end() + record.size();
}

void MemoryLog::MoveToBacklog(std::string_view record) {
  CopyOnce(record, [this](std::string_view piece) { backlog_->Stage(piece); });
  backlog_->Expose();
}

void MemoryLog::KeepBacklog(uint64_t bytes) {
  DCHECK(record_ == nullptr) << "inside a record";
  if (bytes == 0) {
    backlog_.reset();
  } else if (backlog_ != nullptr) {
    backlog_->set_limit(bytes);
  } else {
    backlog_ = std::make_unique<Backlog>(end(), bytes);
  }
}

void MemoryLog::Restart(Lsn end, std::vector<Reign> history) {
  DCHECK(record_ == nullptr) << "inside a record";
  KeepBacklog(0);
  data_end_ = end;
  SetPosition(end, std::move(history));
}

LogContinuation MemoryLog::Release() {
  return {{end(), history()}, std::move(backlog_), follows(), latest(), dependencies()};
}

void MemoryLog::Continue(LogContinuation from) {
  Restart(from.position.end, std::move(from.position.history));
  backlog_ = std::move(from.backlog);
  set_follows(from.follows);
  set_latest(from.latest);
  set_dependencies(std::move(from.dependencies));
}

bool MemoryLog::Rewind(Lsn lsn) {
  const Lsn data_end = data_end_;
  if (lsn < data_end || lsn > end()) return false;
  UnitParts kept = dependencies();
  Restart(lsn, HistoryUpTo(lsn));
  set_dependencies(std::move(kept));
  data_end_ = data_end;
  return true;
}

}  // namespace skein::storage
