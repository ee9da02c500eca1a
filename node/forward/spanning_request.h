// The commands of a client that need a Coordinator: a transaction or a command on several slots, which is one atomic
// operation, or a batch of a pipeline, which may be divided into several. Writes their replies. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_SPANNING_REQUEST_H_
#define SKEIN_NODE_FORWARD_SPANNING_REQUEST_H_

#include <cstddef>
#include <cstdint>
#include <future>
#include <optional>
#include <span>

#include "absl/status/status.h"
#include "node/forward/command_list.h"
#include "node/forward/coordinator.h"
#include "node/forward/operation.h"
#include "node/forward/request_queue.h"

namespace skein::node {

class SpanningRequest {
 public:
  enum class Kind : uint8_t { kBatch, kTransaction, kWatchedTransaction };
  static constexpr size_t kMostBatched = 128;

  // It begins when the queue is empty. The queue takes no other request until this object has been destroyed.
  SpanningRequest(const ForwardContext* context, ClientSession* session, RequestQueue* queue, Kind kind,
                  CommandList commands);
  ~SpanningRequest();
  SpanningRequest(const SpanningRequest&) = delete;
  SpanningRequest& operator=(const SpanningRequest&) = delete;

  // Whether it is a batch that can take another command of this size.
  bool HasRoom(size_t bytes) const;
  CommandList& list() { return list_; }
  size_t memory() const;

  // Call whenever the session is scheduled. Returns true once all commands have been answered or forwarded.
  bool Advance();
  // The client has gone.
  void Abandon() {
    if (coordinator_.has_value()) coordinator_->Abandon();
  }

 private:
  // Answers a write that the queue refuses.
  void RefuseNext();
  // Chooses the next commands of a batch, and starts them.
  void BeginRange();
  // Sends commands on one node in the ordinary way.
  void Stream(std::span<const ListedCommand> commands);
  // Call when the operation is done. Returns true while a flush still waits for its indexes to be dropped.
  bool AwaitsIndexDrop();
  void Finish(Coordinator::Result result);
  void WriteFailure(Coordinator::Result result, ReplyWriter& writer);
  std::span<const ListedCommand> range() const { return list_.commands().subspan(next_, operation_->size()); }

  const ForwardContext& context_;
  ClientSession& s_;
  RequestQueue& queue_;
  const Kind kind_;
  CommandList list_;
  const bool muted_;
  bool begun_ = false;
  size_t next_ = 0;             // the first command that has not been answered or forwarded
  size_t most_ = kMostBatched;  // It halves when a range fails, and doubles when one succeeds.
  std::optional<Operation> operation_;
  std::optional<Coordinator> coordinator_;
  std::future<absl::Status> index_drop_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_SPANNING_REQUEST_H_
