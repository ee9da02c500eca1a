// Runs one Operation atomically on the nodes that own its keys. TRANSACTIONS.md has the protocol. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_COORDINATOR_H_
#define SKEIN_NODE_FORWARD_COORDINATOR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/dispatch/part_request.h"
#include "node/forward/operation.h"
#include "node/forward/part_layout.h"
#include "node/forward/request_queue.h"

namespace skein::node {

class Coordinator {
 public:
  enum class Result : uint8_t {
    kWaiting,  // Call Advance again when the session is scheduled.
    kDone,     // All pieces have their replies.
    kInDoubt,  // All of it may have taken effect, or none.
    // The operation has had no effect.
    kChanged,  // A watched key has changed, or may have.
    kDivide,   // It is a batch, and its halves may fare better.
    kRefused,  // An owner has refused it for good.
    kTimedOut,
  };

  struct Options {
    bool watched = false;    // It includes the keys that the client watches.
    bool divisible = false;  // It is a batch, which neither waits for locks nor tries again.
  };

  // The pointers must outlive this object. The queue must be empty, and take no other request meanwhile.
  Coordinator(const ForwardContext* context, ClientSession* session, RequestQueue* queue, Operation* operation,
              Options options);

  Result Advance();
  // The client has gone, so Advance will not be called again.
  void Abandon();
  // Why it is not done, as a RESP error.
  std::string_view error() const { return error_; }
  size_t memory() const;

 private:
  enum class Stage : uint8_t { kStart, kFetchToken, kRead, kExec, kPrepare, kDecide, kAbort, kRun, kRunAgain };
  // What the replies of a step amount to, in the order in which they override each other.
  enum class Verdict : uint8_t {
    kOk,
    kOutdated,
    kBusy,
    kLocked,
    kMoving,
    kLarge,
    kRedirected,
    kUnavailable,
    kChanged,
    kRefused,
    kInDoubt
  };
  using Next = std::optional<Result>;  // nullopt: Advance continues

  // ---- Each of these sends a step, or ends the operation.
  Next Start();
  Next Prepare();
  Next Decide();
  Next Abort(Verdict why);
  Next Run();
  // Ends an attempt that has had no effect.
  Next Retry(Verdict why);
  Next Rest(Stage then);

  // ---- These handle the replies of a step.
  Next OnRead(Verdict verdict);
  Next OnExec(Verdict verdict);
  Next OnPrepare(Verdict verdict);
  Next OnDecide(Verdict verdict);
  Next OnRun(Verdict verdict);

  // Adds the request to the next step. It goes to `node_id`.
  void Add(size_t part, const std::string& node_id, PartRequest request);
  // A step `hurries` if it can be taken back, and other nodes may hold locks meanwhile. It then has a deadline.
  Next Submit(Stage stage, bool hurries = false);
  Verdict TakeReplies();
  Verdict TakeReply(NodePart& part, StepReply reply);
  // Returns false, and sets the error, if a node of the layout cannot be reached yet.
  bool AllLinked();
  bool IsWaitOver() const { return queue_.IsWaitOver(began_ms_ + queued_ms_) || queue_.MustStopWaiting(began_ms_); }
  std::string PrimaryIdOf(const NodePart& part) const;
  int64_t now_ms() const { return context_.loop->now_mono_ms(); }

  const ForwardContext& context_;
  ClientSession& s_;
  RequestQueue& queue_;
  Operation& operation_;
  const Options options_;
  const int64_t began_ms_;

  PartLayout layout_;
  Stage stage_ = Stage::kStart;
  std::vector<size_t> asked_;  // the parts of the current step
  int64_t deadline_ms_ = 0;    // at which the step is abandoned; 0: never
  int64_t resume_ms_ = 0;      // before which no step begins
  int64_t attempt_began_ms_ = 0, step_began_ms_ = 0;
  int64_t queued_ms_ = 0;  // the time spent behind other transactions, which does not count as an outage
  int64_t patience_ms_;
  std::string id_, error_;
  std::string terms_;                     // of the decision
  int64_t decide_before_ms_ = INT64_MAX;  // by the wall clock
  size_t prepared_ = 0;                   // This many parts have been asked to prepare.
  Verdict abort_reason_ = Verdict::kOk;
  uint32_t failures_ = 0, outdated_reads_ = 0;
  bool has_stamps_ = false;  // Every part of the current read has carried a stamp.
  // For a command on all keys: whether an owner has an open slot, the IDs of the primaries without slots that owners
  // have named, and those of them that are in the layout.
  bool keys_move_ = false;
  std::string named_primaries_, included_primaries_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_COORDINATOR_H_
