// The memory of all queries together. Any thread may use these classes.
//
// Queries share a limited amount. One that finds it used up needs the *turn*, with which it may grow to its own limit.
// If another query has the turn, it frees what it has, waits for the turn, and starts again. A query therefore never
// waits while it holds memory, and never fails because of others.
#ifndef SKEIN_NODE_SEARCH_MEMORY_POOL_H_
#define SKEIN_NODE_SEARCH_MEMORY_POOL_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "storage/base/mutex.h"
#include "storage/search/query/query_budget.h"

namespace skein::node {

class MemoryPool {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // Each kind has a turn of its own, because the entry of a cluster-wide query waits for the jobs of owners.
  enum class Kind : uint8_t { kLocal, kEntry };

  // A place in the queue for a turn. The first one has the turn until it is destroyed.
  class Turn {
   public:
    // `wake` is called when the turn has come, or the deadline has passed.
    Turn(MemoryPool* pool, Kind kind, Time deadline = Time::max(), std::function<void()> wake = {});
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    bool granted() const;

   private:
    friend class MemoryPool;

    MemoryPool& pool_;
    const Kind kind_;
    const Time deadline_;
    const std::function<void()> wake_;
    std::list<const Turn*>::iterator place_;
  };

  struct Terms {
    MemoryPool* pool = nullptr;
    Kind kind = Kind::kLocal;
    size_t shared_limit = 0;
    std::shared_ptr<Turn> turn = {};  // set if the query has waited for it
  };

  // What one query has taken. Only the thread that runs the query may use it.
  class Share final : public storage::search::MemorySource {
   public:
    // So that small queries never wait, this much is not counted.
    static constexpr size_t kUncountedBytes = 64 << 10;

    explicit Share(Terms terms) : terms_(std::move(terms)) {}
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    absl::StatusOr<size_t> Grow(size_t needed) override;
    bool has_pool() const { return terms_.pool != nullptr; }
    // Whether the query has failed only because it needs the turn.
    bool needs_turn() const { return needs_turn_; }

   private:
    Terms terms_;
    size_t granted_ = kUncountedBytes, counted_ = 0;
    bool needs_turn_ = false;
  };

  // Wakes the queries that have waited past their deadline.
  void Tick(Time now);
  // Nothing is woken afterwards.
  void Stop();

 private:
  bool TryTake(size_t bytes, size_t limit);

  mutable storage::Mutex mutex_;
  size_t used_ ABSL_GUARDED_BY(mutex_) = 0;
  std::list<const Turn*> queues_[2] ABSL_GUARDED_BY(mutex_);  // by Kind; a client has at most one place
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_MEMORY_POOL_H_
