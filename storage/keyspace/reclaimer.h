// What has been taken out of the data and waits to be freed: detached databases and large values.
//
// Small things are freed at once; others on the background thread, or if there is none, or its queue is full, in steps
// on the shard's thread. Their bytes count as used until they are free: the background thread adds what it freed to a
// count that only it writes, and the shard subtracts that count from what it handed over. Thread: the shard's.
#ifndef SKEIN_STORAGE_KEYSPACE_RECLAIMER_H_
#define SKEIN_STORAGE_KEYSPACE_RECLAIMER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>

#include "storage/base/background_free.h"
#include "storage/keyspace/borrowed_values.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {

class Reclaimer {
 public:
  // Freeing values below this takes the allocator no longer than freeing small ones.
  static constexpr size_t kLargeValue = 256u << 10;

  // `background` may be null.
  explicit Reclaimer(BackgroundFree* background);
  ~Reclaimer();
  Reclaimer(const Reclaimer&) = delete;
  Reclaimer& operator=(const Reclaimer&) = delete;

  // A small database is freed at once.
  void Add(std::unique_ptr<Database> detached);
  // None is: for several in a row.
  void AddLater(std::unique_ptr<Database> detached);
  void Add(Entry* entry);
  // Frees a bounded amount of what waits on this thread; true if more is left.
  bool Step();
  uint64_t bytes() const;
  BorrowedValues& borrowed() { return borrowed_; }

  // An object is a large value, or a key of a database. Those that are freed at once are not counted.
  uint64_t pending_objects() const { return handed_objects_ - freed_->objects; }
  uint64_t freed_objects() const { return freed_->objects - objects_at_reset_; }
  void ResetStats() { objects_at_reset_ = freed_->objects; }
  // The bytes of the largest job that the calling thread has given to any reclaimer since its last call.
  static uint64_t TakeLargestJobOfThread();

 private:
  class DatabaseJob;
  class EntryJob;
  struct Freed {
    std::atomic<uint64_t> bytes{0}, objects{0};
  };

  // `bytes` and `objects` are the job's.
  void Hand(std::unique_ptr<BackgroundFree::Job> job, uint64_t bytes, uint64_t objects);
  void HandDatabase(std::unique_ptr<Database> detached, uint64_t keys);

  BackgroundFree* const background_;
  // Shared with the jobs, which may outlive the shard.
  std::shared_ptr<Freed> freed_ = std::make_shared<Freed>();
  uint64_t handed_ = 0, handed_objects_ = 0, objects_at_reset_ = 0;
  std::deque<std::unique_ptr<BackgroundFree::Job>> jobs_;  // for Step
  BorrowedValues borrowed_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_RECLAIMER_H_
