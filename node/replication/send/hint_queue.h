// The LRU and LFU updates queued for one replica. A frame is due once the records before it have been sent, because
// those may create its keys. If the replica lags, the oldest frames are dropped. Thread: the storage shard's home loop.
#ifndef SKEIN_NODE_REPLICATION_SEND_HINT_QUEUE_H_
#define SKEIN_NODE_REPLICATION_SEND_HINT_QUEUE_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "storage/base/types.h"

namespace skein::node {

class HintQueue {
 public:
  // An encoded frame, which the queues of all replicas share.
  using SharedFrame = std::shared_ptr<const std::string>;

  void Push(storage::Lsn after, SharedFrame frame, size_t max_bytes) {
    bytes_ += frame->size();
    frames_.emplace_back(after, std::move(frame));
    while (bytes_ > max_bytes) Pop();
  }
  bool Due(storage::Lsn sent) const { return !frames_.empty() && frames_.front().first <= sent; }
  SharedFrame Pop() {
    SharedFrame frame = std::move(frames_.front().second);
    frames_.pop_front();
    bytes_ -= frame->size();
    return frame;
  }

 private:
  std::deque<std::pair<storage::Lsn, SharedFrame>> frames_;
  size_t bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_HINT_QUEUE_H_
