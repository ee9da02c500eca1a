// The newest records of a shard's log, kept in memory for those who follow it.
//
// A ring of blocks, addressed by LSN. Whoever follows pins a place with a cursor, before which blocks may go: what is
// behind every cursor goes once there is more than the limit. The checksums of a record may be unset.
//
// The holder of the shard's lock appends. The shard's home loop owns the backlog and its cursors, and reads without
// that lock, so replicas are fed even while a script holds it.
#ifndef SKEIN_STORAGE_LOG_BACKLOG_H_
#define SKEIN_STORAGE_LOG_BACKLOG_H_

#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::storage {

class Backlog {
 public:
  // With the page that jemalloc adds to each, three blocks fill one of the pieces in which a loop gets its memory.
  static constexpr size_t kBlockSize = size_t{80} << 10;

  // Begins at `begin`, empty; keeps at least `limit` bytes (less than a block more) once there are so many.
  Backlog(Lsn begin, uint64_t limit) : staged_(begin), limit_(limit), begin_(begin), end_(begin) {}
  // Cursors outlive it: they have nothing to give from then on.
  ~Backlog();
  Backlog(const Backlog&) = delete;
  Backlog& operator=(const Backlog&) = delete;

  // ---- With the shard's lock
  // Adds any part of a record. Cursors see it after Expose, which must come at the end of a record. While there is no
  // cursor, only the end of a record that exceeds the limit is kept.
  void Stage(std::string_view bytes);
  // The same without a copy. The bytes must not change while they are referenced.
  void StageShared(std::shared_ptr<const char> bytes, size_t size);
  void Expose();
  void Append(std::string_view records) {
    Stage(records);
    Expose();
  }
  // Room at the end for `size` bytes in one piece, to be filled and then taken with Advance; null if the block that is
  // being filled has less.
  char* Reserve(size_t size);
  void Advance(size_t size);
  void set_limit(uint64_t bytes);

  // ---- Any thread
  // What is held: [begin, end).
  Lsn begin() const { return begin_.load(std::memory_order_acquire); }
  Lsn end() const { return end_.load(std::memory_order_acquire); }
  uint64_t bytes() const {
    const Lsn first = begin();
    return end() - first;
  }
  // Memory that it takes.
  uint64_t memory() const { return memory_.load(std::memory_order_relaxed); }
  // The part of it that is there only because a cursor lags.
  uint64_t extra_memory() const {
    const uint64_t own = (limit() / kBlockSize + 2) * kBlockSize, all = memory();
    return all > own ? all - own : 0;
  }
  uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  bool pinned() {
    const MutexLock lock(&mutex_);
    return !cursors_.empty();
  }

  class Cursor {
   public:
    ~Cursor();
    Cursor(const Cursor&) = delete;
    Cursor& operator=(const Cursor&) = delete;

    // The next byte that Peek shows.
    Lsn lsn() const { return lsn_; }
    // Whether the backlog is gone (its log keeps none any more): nothing more will come.
    bool detached() const { return backlog_ == nullptr; }
    // Bytes from here to the end: what this cursor keeps from going.
    uint64_t lag() const { return backlog_ == nullptr ? 0 : backlog_->end() - lsn_; }
    // The bytes from here on, in up to `count` pieces and up to `max_bytes`. Returns how many pieces. They stay where
    // they are until they are skipped, or the backlog goes.
    size_t Peek(iovec* pieces, size_t count, uint64_t max_bytes) const;
    // Moves on by so many bytes, which are there.
    void Skip(uint64_t bytes);
    // The backlog calls `stop` before it goes. Another thread may use the cursor if `stop` puts an end to that.
    void set_before_detach(std::function<void()> stop) { before_detach_ = std::move(stop); }

   private:
    friend class Backlog;
    Cursor(Backlog* backlog, Lsn lsn) : backlog_(backlog), lsn_(lsn) {}

    Backlog* backlog_;
    Lsn lsn_;  // changed under the backlog's mutex
    std::function<void()> before_detach_;
  };
  // A cursor at `lsn`, which is held, or the end; null if it is not. The first cursor needs the shard's lock.
  std::unique_ptr<Cursor> Pin(Lsn lsn);

 private:
  // Its bytes end where those of the next block begin.
  struct Block {
    Lsn begin;
    size_t capacity;
    std::unique_ptr<char[]> own;
    std::shared_ptr<const char> shared;  // instead of `own`

    const char* data() const { return own != nullptr ? own.get() : shared.get(); }
  };

  void AddOwnBlock();
  void Add(Block block) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Trim() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  // Guarded by the shard's lock.
  Lsn staged_;
  char* free_ = nullptr;  // of the last block
  size_t room_ = 0;

  std::atomic<uint64_t> limit_;
  std::atomic<Lsn> begin_, end_;  // blocks_.front() starts at begin_
  std::atomic<Lsn> trim_at_{0};   // an end at which a block may be dropped
  std::atomic<uint64_t> memory_{0};

  Mutex mutex_;
  std::deque<Block> blocks_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<char[]> spare_ ABSL_GUARDED_BY(mutex_);
  std::vector<Cursor*> cursors_ ABSL_GUARDED_BY(mutex_);  // as many as there are replicas: few
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_BACKLOG_H_
