// The bus I/O workers: threads that own nothing and run one job of one borrowed link at a time. Jobs go in through
// bounded queues and come out through another; no more jobs are in flight than the last has room for, so a worker never
// waits to give one back and nothing can deadlock.
#ifndef SKEIN_BUS_LINK_IO_POOL_H_
#define SKEIN_BUS_LINK_IO_POOL_H_

#include <semaphore.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "bus/link/ring.h"
#include "storage/base/thread.h"

namespace skein::bus {

// What a worker runs. Submitted and taken back by one thread, the owner.
class IoJob {
 public:
  virtual ~IoJob() = default;
  virtual void Run() = 0;
  int64_t worked_ns = 0;  // of a worker's CPU time, once it has run there
};

class IoPool {  // NOLINT(clang-analyzer-optin.performance.Padding): the rings' cache lines
 public:
  static constexpr size_t kMaxWorkers = 64;
  // What is to be done first. What has begun is finished before anything new: of more than can be done in time, some
  // is, where otherwise all would be late together.
  enum class Rank : uint8_t { kUrgent, kBegun, kNew };

  // `completed` is called on a worker when there is something to take back; it must not block.
  IoPool(size_t jobs, size_t completions, std::function<void()> completed);
  // Nothing may be in flight.
  ~IoPool();
  IoPool(const IoPool&) = delete;

  // ---- The owner's thread
  // Starts or dismisses workers, and waits for nobody: who is dismissed ends after the job it is at. With no worker
  // left, the jobs that wait are run here. All come out as completions. Fewer start if the system refuses threads;
  // Tidy then starts the others when it can.
  void Resize(size_t workers);
  // Dismisses all and waits until they have ended: every job is a completion then.
  void End();
  // Frees what is left of dismissed workers that have ended, and starts those that are missing. Now and then.
  void Tidy();
  size_t workers() const { return workers_.size(); }
  size_t leaving() const { return leaving_.size(); }
  // False, and the caller keeps the job, if there are no workers or a queue is full.
  bool Submit(IoJob* job, Rank rank = Rank::kUrgent);
  // A job that has run, or null.
  IoJob* Take();
  size_t in_flight() const { return in_flight_; }

 private:
  struct Worker {
    storage::Thread thread;
    std::atomic<bool> dismissed{false};  // checked by the thread itself, which is never cancelled
  };
  void Work(const Worker* self);
  IoJob* Next();
  void Finish(IoJob* job);
  void WakeAll();
  void StartMissing();

  const std::function<void()> completed_;
  const size_t limit_;
  std::array<Ring<IoJob>, 3> jobs_;  // by rank
  Ring<IoJob> completions_;
  sem_t waiting_;  // at least one a job that waits
  std::vector<std::unique_ptr<Worker>> workers_, leaving_;
  size_t wanted_ = 0;
  storage::RetryTimer start_retry_;
  size_t in_flight_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_IO_POOL_H_
