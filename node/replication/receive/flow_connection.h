// The socket and the buffers of a replica's flow, after the handshake. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONNECTION_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONNECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/replication/receive/flow_context.h"
#include "node/replication/receive/flow_spool.h"
#include "node/replication/replication.h"
#include "node/replication/wire/flow_channel.h"
#include "node/util/buffer.h"

namespace skein::node {

class FlowConnection {
 public:
  static constexpr size_t kPieceBytes = 256u << 10;
  // The number of pieces that are read before other work has its turn.
  static constexpr int kPiecesPerTurn = 4;

  explicit FlowConnection(const FlowContext* context) : context_(*context) {}

  // `received` holds the bytes that arrived after the handshake. Returns false if the socket cannot be watched.
  bool Open(std::unique_ptr<FlowChannel> channel, std::string_view received, std::function<void(int events)> on_ready);
  void Close();
  bool open() const { return channel_ != nullptr; }
  bool tls() const { return channel_->tls() != nullptr; }
  std::optional<FlowClient> Client() const;
  // Updates the socket events to wait for. While there is a spool, the spool decides whether to read, and
  // `takes_frames` is ignored.
  void Watch(bool takes_frames);

  void Queue(std::string_view bytes) { out_ += bytes; }
  void Flush();
  bool sending() const { return !out_.empty(); }

  // Appends bytes from the spool or the socket to input(), and returns their number. After 0, the flow may have failed.
  size_t ReadPiece();
  std::string_view input() const { return in_.view().substr(in_done_); }
  // The bytes stay valid until the next ReadPiece or Close.
  void Consume(size_t bytes) { in_done_ += bytes; }
  // Whether the spool or TLS may have input that polling the socket would not show.
  bool reads_ahead() const { return spool_ != nullptr || channel_->has_pending(); }

  // The spool lasts until ReadPiece has emptied it.
  void OpenSpool();
  // This call may make the flow fail.
  void FillSpool();
  const FlowSpool* spool() const { return spool_.get(); }

 private:
  void NoteInput(size_t bytes);

  const FlowContext& context_;
  std::unique_ptr<FlowChannel> channel_;
  FlowWatch watch_;
  uint64_t client_id_ = 0;
  int64_t connected_ms_ = 0;
  std::string out_;
  size_t out_sent_ = 0;
  Buffer in_;
  size_t in_done_ = 0;
  std::unique_ptr<FlowSpool> spool_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONNECTION_H_
