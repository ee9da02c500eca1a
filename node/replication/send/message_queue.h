// The Pub/Sub messages that wait for one replica outside a cluster. Each is due once the records before it have been
// sent. If the replica lags too far, further messages are dropped, and it is told so. Any loop adds messages, and the
// flow's loop takes them.
#ifndef SKEIN_NODE_REPLICATION_SEND_MESSAGE_QUEUE_H_
#define SKEIN_NODE_REPLICATION_SEND_MESSAGE_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "node/pubsub/followers.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::node {

class MessageQueue final : public Follower {
 public:
  static constexpr storage::Lsn kNever = ~storage::Lsn{0};
  // A queue that has reached this size takes no further message.
  static constexpr size_t kMaxBytes = size_t{64} << 20;

  // `loop` is woken when there is something to send.
  explicit MessageQueue(uint32_t loop) : loop_(loop) {}

  LoopSet Add(const ListedMessage& message, uint64_t number, uint64_t lsn) override;
  void SkipTo(uint64_t number) override;

  // The LSN at which the next frame is due, or kNever if the queue is empty.
  storage::Lsn due_at() const { return due_at_.load(std::memory_order_acquire); }
  // Returns the next frame. The queue must not be empty.
  std::string Pop();

 private:
  // Encoded messages that are due at the same LSN.
  struct Run {
    storage::Lsn lsn;
    std::string bytes;
  };

  void Append(storage::Lsn lsn, std::initializer_list<std::string_view> command) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AppendSkip() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint32_t loop_;
  std::atomic<storage::Lsn> due_at_{kNever};
  storage::Mutex mutex_;
  std::deque<Run> runs_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;              // of the first run
  std::optional<uint64_t> skip_ ABSL_GUARDED_BY(mutex_);  // the number that the replica has yet to be told
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_MESSAGE_QUEUE_H_
