// A loop lets go of its shards and takes others: its node's data set is another one (start.cc,
// replication/shape_change.h).
#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {

bool LoopImpl::LeaveShards() {
  commits_.ReleaseHeld();
  commits_.ReleaseDurable();
  // The log has been closed: what is not durable now will not be.
  commits_.FailAllShards(kReshaping);
  waits_.FinishAll();
  blocking_.GiveUpAll();
  return !connections_.io().has_touched();
}

void LoopImpl::TakeShards() {
  locks_.Reset();
  home_.Reset();
  executor_.Reset();
  commits_.Reset();
  migration_.Reset();
  OnConfig();
  home_.WithLocks([this] {
    for (ShardHost* host : home_.hosts()) MemoryLimit::Publish(*host);
  });
  loop_.NotifyProgress();
}

bool NodeImpl::Together(const std::function<bool(LoopImpl&)>& ready, const std::function<bool()>& change,
                        const std::function<void(LoopImpl&)>& go_on) {
  const std::lock_guard<std::mutex> one_at_a_time(together_);
  enum class Word : uint8_t { kWait, kAsBefore, kGoOn };
  struct Meeting {
    std::mutex mutex;
    std::condition_variable changed;
    uint32_t here = 0, done = 0;
    bool ready = true;
    Word word = Word::kWait;
  };
  const auto meeting = std::make_shared<Meeting>();
  const uint32_t loops = loop_count();
  for (uint32_t i = 0; i < loops; ++i) {
    OnLoop(i, [meeting, loops, ready, go_on](LoopImpl& loop) {
      const bool mine = ready(loop);
      loop.ReleaseLocks();  // a script on another loop may be waiting for one
      std::unique_lock lock(meeting->mutex);
      meeting->ready = meeting->ready && mine;
      ++meeting->here;
      meeting->changed.notify_all();
      meeting->changed.wait(lock, [&] { return meeting->word != Word::kWait; });
      if (meeting->word == Word::kAsBefore) return;
      lock.unlock();
      go_on(loop);
      lock.lock();
      ++meeting->done;
      meeting->changed.notify_all();
      meeting->changed.wait(lock, [&] { return meeting->done == loops; });
    });
  }
  std::unique_lock lock(meeting->mutex);
  meeting->changed.wait(lock, [&] { return meeting->here == loops; });
  const bool all_ready = meeting->ready;
  lock.unlock();  // `change` may take a lock that it keeps
  const bool changed = all_ready && change();
  lock.lock();
  meeting->word = changed ? Word::kGoOn : Word::kAsBefore;
  meeting->changed.notify_all();
  if (changed) meeting->changed.wait(lock, [&] { return meeting->done == loops; });
  return changed;
}

bool NodeImpl::ExchangeData(std::unique_ptr<storage::DataSet>* data) {
  // Held until every loop has its new shards, because the bus thread reads their positions.
  std::unique_lock swapping(swap_mutex_, std::defer_lock);
  return Together([](LoopImpl& loop) { return loop.LeaveShards(); },
                  [&] {
                    if (!shared_.placement.idle()) return false;
                    swapping.lock();
                    TakeData(data);
                    return true;
                  },
                  [](LoopImpl& loop) { loop.TakeShards(); });
}

}  // namespace skein::node
