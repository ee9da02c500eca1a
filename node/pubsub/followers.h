// Passes the messages that are published on a node to the connections of its replicas. Messages are not part of the
// log, so they are numbered, and a replica can tell from the numbers that it has missed some. Thread-safe.
#ifndef SKEIN_NODE_PUBSUB_FOLLOWERS_H_
#define SKEIN_NODE_PUBSUB_FOLLOWERS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "node/pubsub/message_list.h"
#include "node/util/loop_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

// Its methods are called on any loop, one at a time, and must not block.
class Follower {
 public:
  // The message was published when the log of storage shard 0 ended at `lsn`. Returns the loops to wake.
  virtual LoopSet Add(const ListedMessage& message, uint64_t number, uint64_t lsn) = 0;
  // The next message will have this number, and those before it will not be added.
  virtual void SkipTo(uint64_t /*number*/) {}

 protected:
  ~Follower() = default;
};

class Followers {
 public:
  // The follower gets messages for as long as this exists.
  using Registration = std::unique_ptr<Follower, std::function<void(Follower*)>>;

  Registration Register(Follower* follower);
  // Call when a message is published. If it returns true, Add must follow.
  bool WantMessage() {
    if (any()) return true;
    if (!unsent_.load(std::memory_order_relaxed)) unsent_.store(true, std::memory_order_relaxed);
    return false;
  }
  bool any() const { return any_.load(std::memory_order_relaxed); }
  // See Follower::Add.
  LoopSet Add(const ListedMessage& message, uint64_t lsn);
  // This node has missed messages that it would have passed on.
  void NoteLoss();

 private:
  // `unsent_` means that messages were published while there was no follower. They share one number.
  std::atomic<bool> any_{false}, unsent_{false};
  storage::Mutex mutex_;
  std::vector<Follower*> followers_ ABSL_GUARDED_BY(mutex_);
  uint64_t next_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_PUBSUB_FOLLOWERS_H_
