// Lets the one loop that writes send records and read acknowledgements for another loop's flows. That saves a write two
// wake-ups of the storage shard's home loop. ../README.md says when it happens.
#ifndef SKEIN_NODE_REPLICATION_SEND_FLOW_DELEGATION_H_
#define SKEIN_NODE_REPLICATION_SEND_FLOW_DELEGATION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "node/runtime/event_loop.h"
#include "storage/base/mutex.h"

namespace skein::node {

class FlowSender;
class LoopReplication;

// The right of one loop, the delegate, to run the senders of another. The home loop still owns them, and either loop
// uses them only within a Hold. The delegate must not touch them once the delegation has ended. Any thread.
class Delegation {
 public:
  // Holds may be nested. Without a delegation, a hold does nothing.
  class Hold {
   public:
    explicit Hold(std::shared_ptr<Delegation> delegation) : delegation_(std::move(delegation)) {
      if (delegation_ == nullptr || delegation_->held_here()) return;
      lock_ = std::unique_lock(delegation_->mutex_);
      delegation_->holder_.store(std::this_thread::get_id(), std::memory_order_relaxed);
    }
    ~Hold() {
      if (lock_.owns_lock()) delegation_->holder_.store(std::thread::id(), std::memory_order_relaxed);
    }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

   private:
    const std::shared_ptr<Delegation> delegation_;
    std::unique_lock<storage::Mutex> lock_;  // only the outermost hold has it
  };

  Delegation(uint32_t home_loop, uint32_t delegate_loop, std::vector<FlowSender*> flows)
      : home(home_loop), delegate(delegate_loop), senders(std::move(flows)) {}

  // Waits until no other thread has a hold.
  void End() {
    std::unique_lock lock(mutex_, std::defer_lock);
    if (!held_here()) lock.lock();
    ended_.store(true);
  }
  bool ended() const { return ended_.load(); }

  const uint32_t home, delegate;
  const std::vector<FlowSender*> senders;

 private:
  bool held_here() const { return holder_.load(std::memory_order_relaxed) == std::this_thread::get_id(); }

  storage::Mutex mutex_;  // taken after the locks of storage shards, and before those of backlogs
  std::atomic<std::thread::id> holder_{std::thread::id()};
  std::atomic<bool> ended_{false};
};

// One loop's part in delegations. The loop's thread.
class FlowDelegation {
 public:
  FlowDelegation(LoopReplication* flows, EventLoop* loop);
  ~FlowDelegation();

  // ---- As the home loop. After a delegation has ended, FlowSender::Send watches the connection again.
  // Call this at each tick. Begins or ends the delegation of these senders, which are all that the loop has.
  void Review(const std::vector<std::unique_ptr<FlowSender>>& senders);
  // Ends the delegation if the delegate is no longer the only loop that is at work.
  void RecallIfShared();
  void Recall();

  // ---- As a loop that writes
  // The logs of these loops' home shards have new records. Sends them, or wakes the loops that have to.
  void Send(LoopSet homes);
  // Reads acknowledgements without the event loop.
  void Poll();
  // Ends all delegations to and from this loop.
  void Stop();

 private:
  struct Accepted;

  void Accept(const std::shared_ptr<Delegation>& delegation);
  // Runs the senders of `home`. `readable` is the index of one that may have input. Returns false if the home loop has
  // to go on with them.
  bool Run(uint32_t home, std::optional<size_t> readable);

  LoopReplication* const flows_;
  EventLoop* const loop_;
  std::atomic<LoopSet> writers_{0};  // the other loops that have written to this loop's logs since its last tick
  uint64_t commands_ = 0;            // how many commands this loop had run at its last tick
  std::shared_ptr<Delegation> given_;
  std::vector<std::unique_ptr<Accepted>> accepted_;  // by home loop
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_FLOW_DELEGATION_H_
