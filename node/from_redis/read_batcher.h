// While it lives, a socket reports input only in large amounts, and a timer picks up the rest. Redis sends its RDB file
// a few KiB at a time, and waking up for each piece costs both servers more than transferring it. On a loop's thread.
#ifndef SKEIN_NODE_FROM_REDIS_READ_BATCHER_H_
#define SKEIN_NODE_FROM_REDIS_READ_BATCHER_H_

#include <uv.h>

#include <functional>

#include "node/replication/wire/flow_channel.h"

namespace skein::node {

class ReadBatcher {
 public:
  // The socket must outlive this. `read` may destroy this. If no timer can be created, reads are not batched.
  ReadBatcher(uv_loop_t* loop, int socket, std::function<void()> read);
  ~ReadBatcher();
  ReadBatcher(const ReadBatcher&) = delete;
  ReadBatcher& operator=(const ReadBatcher&) = delete;

 private:
  const int socket_, timer_;
  FlowWatch watch_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_READ_BATCHER_H_
