// What one mode of `write-commit` requires beyond the local log. Policies have no clock and do no I/O.
#ifndef SKEIN_NODE_SHARDS_COMMIT_POLICY_H_
#define SKEIN_NODE_SHARDS_COMMIT_POLICY_H_

#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"

namespace skein::node {

class AckBoard;

struct CommitInputs {
  const AckBoard* acks;
  int64_t now_ms;  // CLOCK_MONOTONIC
  int64_t node_timeout_ms;
  uint32_t min_replicas;  // min-replicas-to-write
  bool has_lease;         // no other node can have replaced this primary
  bool is_replica;
  // Whether a governed shard with too few in-sync copies for `min_replicas` waits for its other replicas.
  bool awaits_outsiders = true;
};

// Why waiting replies fail. Without an error, they keep waiting.
struct CommitFailure {
  std::string_view error = {};
  bool retryable = false;  // the error makes clients look for another primary
  explicit operator bool() const { return !error.empty(); }
};

// The base class is the policy of `memory` and `disk`, which require nothing more.
class CommitPolicy {
 public:
  // Whether any reply has waited for more than so many milliseconds.
  using HasWaited = absl::FunctionRef<bool(int64_t)>;

  virtual ~CommitPolicy() = default;
  // The LSN, at most `local`, up to which the log has all the confirmations that it needs from other nodes.
  virtual storage::Lsn Confirmed(const CommitInputs&, uint32_t /*shard*/, storage::Lsn local) { return local; }
  // Whether a confirmed write may still have reached fewer than `min_replicas` replicas, and then fails.
  virtual bool CountsReplicas(const CommitInputs&) const { return false; }
  virtual CommitFailure OnTick(const CommitInputs&, HasWaited) { return {}; }
  // The node has stopped taking writes.
  virtual CommitFailure OnDemotion() const { return {}; }
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_COMMIT_POLICY_H_
