#include "storage/log/backlog.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "glog/logging.h"

namespace skein::storage {

Backlog::~Backlog() {
  for (Cursor* const cursor : cursors_) {
    if (cursor->before_detach_) cursor->before_detach_();
    cursor->backlog_ = nullptr;
  }
}

void Backlog::Add(Block block) {
  if (cursors_.empty() && staged_ - end() > limit() + kBlockSize) {
    end_.store(staged_, std::memory_order_release);
    Trim();
  }
  memory_.fetch_add(block.capacity, std::memory_order_relaxed);
  blocks_.push_back(std::move(block));
}

void Backlog::AddOwnBlock() {
  const MutexLock lock(&mutex_);
  std::unique_ptr<char[]> own =
      spare_ != nullptr ? std::move(spare_) : std::make_unique_for_overwrite<char[]>(kBlockSize);
  free_ = own.get();
  room_ = kBlockSize;
  Add({staged_, kBlockSize, std::move(own), nullptr});
}

void Backlog::StageShared(std::shared_ptr<const char> bytes, size_t size) {
  const MutexLock lock(&mutex_);
  Add({staged_, size, nullptr, std::move(bytes)});
  room_ = 0;
  staged_ += size;
}

void Backlog::Stage(std::string_view bytes) {
  while (!bytes.empty()) {
    if (room_ == 0) AddOwnBlock();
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
  if (room_ == 0) AddOwnBlock();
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
  while (blocks_.size() > 1 && blocks_[1].begin <= keep) {
    memory_.fetch_sub(blocks_.front().capacity, std::memory_order_relaxed);
    if (blocks_.front().own != nullptr) spare_ = std::move(blocks_.front().own);
    blocks_.pop_front();
    first = blocks_.front().begin;
  }
  begin_.store(first, std::memory_order_release);
  // A cursor that holds blocks back trims when it moves.
  const Lsn due = (blocks_.size() > 1 ? blocks_[1].begin : first + kBlockSize) + limit();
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
  const auto last = backlog_->blocks_.end();
  auto next = std::ranges::upper_bound(backlog_->blocks_.begin(), last, lsn_, {}, &Block::begin);
  size_t used = 0;
  for (Lsn at = lsn_; used < count && left > 0;) {
    const Block& block = next[-1];
    const size_t n = next == last ? left : std::min(left, next++->begin - at);
    pieces[used++] = {const_cast<char*>(block.data()) + (at - block.begin), n};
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
