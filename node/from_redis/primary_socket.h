// A connection to a primary with its input and output buffers, on a loop's thread.
#ifndef SKEIN_NODE_FROM_REDIS_PRIMARY_SOCKET_H_
#define SKEIN_NODE_FROM_REDIS_PRIMARY_SOCKET_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/from_redis/read_batcher.h"
#include "node/replication/loop_replication.h"
#include "node/replication/wire/flow_channel.h"
#include "node/util/buffer.h"

namespace skein::node {

class PrimarySocket {
 public:
  PrimarySocket(LoopReplication* loop, std::unique_ptr<FlowChannel> channel);

  // `on_input` is called when Read may find input, and may destroy this object. Returns false if the socket cannot be
  // watched.
  bool Watch(std::function<void()> on_input);
  // Enables or disables the calls of `on_input`. They are enabled initially.
  void set_reading(bool yes);
  // Sets whether `on_input` may be delayed by a few milliseconds, so that it is called less often.
  void set_batching(bool yes);

  // Reads a bounded number of bytes into the input, and returns that number. Fails if the connection has ended.
  absl::StatusOr<size_t> Read();
  // Whether TLS has buffered input, for which `on_input` will not be called.
  bool has_pending() const { return channel_->has_pending(); }
  // Valid until the next Read or Compact.
  std::string_view input() const { return in_.view().substr(consumed_); }
  void Consume(size_t size) { consumed_ += size; }
  // Frees the memory of the input that has been consumed.
  void Compact();

  // Errors are left for Read to report, after the input that preceded them.
  void Send(std::string_view bytes);
  bool sending() const { return !out_.empty(); }

  // CLOCK_MONOTONIC.
  int64_t received_ms() const { return received_ms_; }
  int64_t sent_ms() const { return sent_ms_; }
  FlowClient Client() const;

 private:
  void Flush();

  LoopReplication* const loop_;
  const std::unique_ptr<FlowChannel> channel_;
  std::function<void()> on_ready_;  // the watches have copies, which outlive this object
  FlowWatch watch_;
  std::optional<ReadBatcher> batcher_;
  const uint64_t client_id_;
  const int64_t created_ms_;
  int64_t received_ms_, sent_ms_;
  bool reading_ = true;
  Buffer in_;
  size_t consumed_ = 0;
  std::string out_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_PRIMARY_SOCKET_H_
