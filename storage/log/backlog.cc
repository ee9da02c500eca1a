#include "storage/log/backlog.h"

#include <algorithm>
#include <cstring>

#include "glog/logging.h"

namespace skein::storage {

Backlog::~Backlog() {
  for (Cursor* const cursor : cursors_) cursor->backlog_ = nullptr;
}

void Backlog::AddBlock() {
  const MutexLock lock(&mutex_);
  if (cursors_.empty() && staged_ - end() > limit() + kBlockSize) {
    end_.store(staged_, std::memory_order_release);
    Trim();
  }
  blocks_.push_back(spare_ != nullptr ? std::move(spare_) : std::make_unique_for_overwrite<Block>());
  block_count_.store(blocks_.size(), std::memory_order_relaxed);
  free_ = blocks_.back()->data;
  room_ = kBlockSize;
}

void Backlog::Stage(std::string_view bytes) {
  while (!bytes.empty()) {
    if (room_ == 0) AddBlock();
    const size_t n = std::min(bytes.size(), room_);
    std::memcpy(free_, bytes.data(), n);
    free_ += n;
    room_ -= n;
    staged_ += n;
    bytes.remove_prefix(n);
  }
}

void Backlog::Expose() {
  end_.store(staged_, std::memory_order_release);
  if (staged_ < trim_at_.load(std::memory_order_relaxed)) return;
  const MutexLock lock(&mutex_);
  Trim();
}

char* Backlog::Reserve(size_t size) {
  if (size > kBlockSize) return nullptr;
  if (room_ == 0) AddBlock();
  return size <= room_ ? free_ : nullptr;
}

void Backlog::Advance(size_t size) {
  DCHECK_LE(size, room_);
  free_ += size;
  room_ -= size;
  staged_ += size;
  Expose();
}

void Backlog::set_limit(uint64_t bytes) {
  const MutexLock lock(&mutex_);
  limit_.store(bytes, std::memory_order_relaxed);
  Trim();
}

void Backlog::Trim() {
  const Lsn last = end();
  Lsn first = begin();
  Lsn keep = last - std::min(limit(), last - first);
  for (const Cursor* const cursor : cursors_) keep = std::min(keep, cursor->lsn_);
  // The last block stays: it is being filled.
  for (; blocks_.size() > 1 && first + kBlockSize <= keep; first += kBlockSize) {
    spare_ = std::move(blocks_.front());
    blocks_.pop_front();
  }
  begin_.store(first, std::memory_order_release);
  block_count_.store(blocks_.size(), std::memory_order_relaxed);
  // A cursor that holds blocks back trims when it moves.
  const Lsn due = first + kBlockSize + limit();
  trim_at_.store(due > last ? due : last + kBlockSize, std::memory_order_relaxed);
}

std::unique_ptr<Backlog::Cursor> Backlog::Pin(Lsn lsn) {
  const MutexLock lock(&mutex_);
  if (lsn < begin() || lsn > end()) return nullptr;
  std::unique_ptr<Cursor> cursor(new Cursor(this, lsn));
  cursors_.push_back(cursor.get());
  return cursor;
}

Backlog::Cursor::~Cursor() {
  if (backlog_ == nullptr) return;
  const MutexLock lock(&backlog_->mutex_);
  std::erase(backlog_->cursors_, this);
  backlog_->Trim();
}

size_t Backlog::Cursor::Peek(iovec* pieces, size_t count, uint64_t max_bytes) const {
  uint64_t left = std::min(lag(), max_bytes);
  if (left == 0) return 0;
  const MutexLock lock(&backlog_->mutex_);
  uint64_t at = lsn_ - backlog_->begin();
  size_t used = 0;
  while (used < count && left > 0) {
    const size_t offset = at % kBlockSize;
    const size_t n = std::min<uint64_t>(left, kBlockSize - offset);
    pieces[used++] = {backlog_->blocks_[at / kBlockSize]->data + offset, n};
    at += n;
    left -= n;
  }
  return used;
}

void Backlog::Cursor::Skip(uint64_t bytes) {
  CHECK_LE(bytes, lag());
  if (backlog_ == nullptr) return;
  const MutexLock lock(&backlog_->mutex_);
  lsn_ += bytes;
  backlog_->Trim();
}

}  // namespace skein::storage
