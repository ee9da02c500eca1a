// A loop lets go of its shards and takes others: its node's data set is another one (start.cc,
// replication/shape_change.h).
#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {

bool LoopImpl::LeaveShards() {
  KickLogs();
  ReleaseHeld();
  ReleaseDurable();
  // The log has been closed: what is not durable now will not be.
  if (!waits_.empty()) {
    for (uint32_t shard = 0; shard < failures_.size(); ++shard) FailShard(shard, kReshaping);
  }
  for (ClientSession* s : std::vector<ClientSession*>(sessions_)) {
    if (s->wait != nullptr) FinishWait(*s, {});
  }
  blocking_.GiveUpAll();
  if (!stalled_.empty()) RunStalled();
  return stalled_.empty() && touched_.empty() &&
         std::all_of(outboxes_.begin(), outboxes_.end(), [](const Outbox& box) { return box.outstanding == 0; });
}

void LoopImpl::TakeShards() {
  const uint32_t count = node_->shard_count();
  own_hosts_.clear();
  hosts_.clear();
  watched_ = WatchedKeys();  // whoever watched a key finds that it has changed
  sweeper_.Reset();
  hosts_.resize(count);
  waits_.Reset(count);
  failures_.assign(count, std::string());
  replica_commit_.Reset(count);
  log_waiters_.clear();
  ack_waiters_.clear();
  for (ClientSession* s : sessions_) {
    CHECK(s->barriers.empty());
    s->wrote.clear();
    s->gate = Gate::kNone;
    s->wait_registered = false;
  }
  for (uint32_t shard = 0; shard < count; ++shard) {
    if (node_->LoopOf(shard) == index_) Host(&node_->data().shard(shard));
  }
  saver_ = node_->data().saver();
  ApplyRole();
  ApplyGating();
  memory_.Publish();
}

void LoopImpl::Serve() {
  starting_ = false;
  ApplyGuard(guard_);
}

bool NodeImpl::Together(std::function<bool(LoopImpl&)> ready, const std::function<bool()>& change,
                        std::function<void(LoopImpl&)> go_on) {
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
    Post(i, [meeting, loops, ready, go_on](LoopImpl& loop) {
      const bool mine = ready(loop);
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
  // Held until every loop has its new shards, because the bus thread reads their positions from the loops.
  std::unique_lock swapping(swap_mutex_, std::defer_lock);
  return Together([](LoopImpl& loop) { return loop.LeaveShards(); },
                  [&] {
                    if (gathers()) return false;
                    swapping.lock();
                    TakeData(data);
                    return true;
                  },
                  [](LoopImpl& loop) { loop.TakeShards(); });
}

}  // namespace skein::node
