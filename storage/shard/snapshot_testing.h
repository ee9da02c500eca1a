// For tests of snapshots: sinks that read what they get, at once or later.
#ifndef SKEIN_STORAGE_SHARD_SNAPSHOT_TESTING_H_
#define SKEIN_STORAGE_SHARD_SNAPSHOT_TESTING_H_

#include <condition_variable>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "storage/shard/shard.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/snapshot.h"

namespace skein::storage {

// Value and expiry of each key of each database.
using ShardContents = std::map<std::pair<uint32_t, std::string>, std::pair<std::string, UnixMillis>>;

inline ShardContents ContentsOf(const Shard& shard) {
  ShardContents contents;
  for (auto& [where, held] : PictureOf(shard)) contents[where] = {held.value, held.expire_at};
  return contents;
}

// What chunks have brought together.
class Collected {
 public:
  // Every other one as whoever writes files reads them: for the last time.
  void Add(SnapshotChunk* chunk) {
    uint64_t keys = 0;
    const auto add = [&](const RdbItem& item) {
      ++keys;
      std::string value = item.entry == nullptr ? std::string(item.string) : ValueOf(*item.entry);
      repeated_ += !contents_.insert({{item.db, std::string(item.key)}, {std::move(value), item.expire_at}}).second;
    };
    if (++chunks_ % 2 == 0) {
      chunk->ForEachOnce(add);
    } else {
      chunk->ForEach(add);
    }
    miscounted_ += keys != chunk->keys();
  }
  const ShardContents& contents() const { return contents_; }
  // Keys that came twice, and chunks that held another number of keys than they said.
  uint64_t repeated() const { return repeated_; }
  uint64_t miscounted() const { return miscounted_; }

 private:
  ShardContents contents_;
  uint64_t repeated_ = 0, miscounted_ = 0, chunks_ = 0;
};

// Keeps chunks until Read, on the shard's thread.
class HoldingSink final : public SnapshotSink {
 public:
  void Take(uint32_t /*shard*/, std::unique_ptr<SnapshotChunk> chunk) override { chunks_.push_back(std::move(chunk)); }
  void End(uint32_t /*shard*/, absl::Status status) override {
    ++ends_;
    end_ = std::move(status);
  }
  // Reads and destroys the oldest ones.
  void Read(size_t chunks) {
    for (; chunks > 0 && !chunks_.empty(); --chunks) {
      collected_.Add(chunks_.front().get());
      chunks_.pop_front();
    }
  }
  void ReadAll() { Read(chunks_.size()); }
  size_t waiting() const { return chunks_.size(); }
  const Collected& collected() const { return collected_; }
  int ends() const { return ends_; }
  const std::optional<absl::Status>& end() const { return end_; }

 private:
  std::deque<std::unique_ptr<SnapshotChunk>> chunks_;
  Collected collected_;
  std::optional<absl::Status> end_;
  int ends_ = 0;
};

// Reads chunks on a thread of its own.
class ThreadSink final : public SnapshotSink {
 public:
  ThreadSink() : thread_([this] { Run(); }) {}
  ~ThreadSink() override { Join(); }
  void Take(uint32_t /*shard*/, std::unique_ptr<SnapshotChunk> chunk) override {
    {
      const std::lock_guard lock(mutex_);
      chunks_.push_back(std::move(chunk));
    }
    wake_.notify_one();
  }
  void End(uint32_t /*shard*/, absl::Status status) override {
    {
      const std::lock_guard lock(mutex_);
      end_ = std::move(status);
    }
    wake_.notify_one();
  }
  // After End: waits until all has been read.
  const Collected& Join() {
    if (thread_.joinable()) {
      End(0, absl::OkStatus());
      thread_.join();
    }
    return collected_;
  }

 private:
  void Run() {
    std::unique_lock lock(mutex_);
    while (true) {
      wake_.wait(lock, [this] { return end_.has_value() || !chunks_.empty(); });
      if (chunks_.empty()) return;
      std::unique_ptr<SnapshotChunk> chunk = std::move(chunks_.front());
      chunks_.pop_front();
      lock.unlock();
      collected_.Add(chunk.get());
      chunk.reset();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<std::unique_ptr<SnapshotChunk>> chunks_;
  std::optional<absl::Status> end_;
  Collected collected_;
  std::thread thread_;
};

// Keeps chunks back until it is opened, then reads each at once; any thread.
class GateSink final : public SnapshotSink {
 public:
  void Take(uint32_t /*shard*/, std::unique_ptr<SnapshotChunk> chunk) override {
    const std::lock_guard lock(mutex_);
    if (open_) {
      collected_.Add(chunk.get());
    } else {
      held_.push_back(std::move(chunk));
    }
  }
  void End(uint32_t /*shard*/, absl::Status status) override {
    const std::lock_guard lock(mutex_);
    ++ends_;
    end_ = std::move(status);
  }
  void Open() {
    std::deque<std::unique_ptr<SnapshotChunk>> held;
    {
      const std::lock_guard lock(mutex_);
      open_ = true;
      held.swap(held_);
      for (const auto& chunk : held) collected_.Add(chunk.get());
    }
  }
  int ends() const {
    const std::lock_guard lock(mutex_);
    return ends_;
  }
  // After the end.
  absl::Status end() const {
    const std::lock_guard lock(mutex_);
    return *end_;
  }
  const Collected& collected() const { return collected_; }

 private:
  mutable std::mutex mutex_;
  bool open_ = false;
  std::deque<std::unique_ptr<SnapshotChunk>> held_;
  Collected collected_;
  std::optional<absl::Status> end_;
  int ends_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SNAPSHOT_TESTING_H_
