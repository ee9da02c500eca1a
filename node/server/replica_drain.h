// The first step of a shutdown: lets a failover of the shard end, waits for lagging replicas and, in a cluster, fails
// over to the best one that responds. Runs on the thread that stops the node.
#ifndef SKEIN_NODE_SERVER_REPLICA_DRAIN_H_
#define SKEIN_NODE_SERVER_REPLICA_DRAIN_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/replication/host.h"
#include "node/search/successors.h"
#include "node/server/shutdown_requests.h"
#include "node/server/write_pause.h"

namespace skein::node {

class ReplicaDrain {
 public:
  // Other threads may read `began_ms`, the time from which shutdown-timeout counts. It is 0 again afterwards.
  ReplicaDrain(ReplicationHost* node, const ShutdownRequests* requests, WritePause* pause,
               std::atomic<int64_t>* began_ms)
      : node_(node), requests_(requests), pause_(pause), began_ms_(*began_ms) {}
  ~ReplicaDrain() { began_ms_ = 0; }

  // False if the shutdown is aborted. Writes may still be paused afterwards.
  bool Run();

 private:
  struct Replica {
    std::string address;
    bool redis = false;  // follows through PSYNC
    bool connected = false;
    bool online = false;     // is past any full synchronization
    bool responded = false;  // since the shutdown began
    uint64_t missing_bytes = 0;
    uint64_t redis_goal = 0;  // an offset in its own stream
    // A failover to it is repeated only when fewer replicas lag, because write-commit quorum needs them all.
    size_t lagging_when_tried = SIZE_MAX;

    bool is_untried() const { return connected && lagging_when_tried == SIZE_MAX; }
    bool lags() const { return !online || missing_bytes != 0; }
  };

  // Whether a replica lacks its search indexes, and the order of its replica-priority. The lowest rank is preferred.
  using Rank = std::pair<bool, uint32_t>;
  // A replica that has just caught up is too early until the voters have added it to the in-sync copies.
  enum class Attempt : uint8_t { kDone, kFailed, kTooEarly };

  // Delays the shutdown while a new primary may need writes that only this node has, or this node is being promoted.
  void AwaitNewPrimary();
  bool FailoverRuns() const;
  // Goes on serving while every replica that could take over is building its search indexes. The wait is limited, and
  // is not taken from the time in which replicas may catch up.
  void AwaitIndexedSuccessor();
  bool HasTimeLeft(const ShutdownOptions& options) const;
  // Updates replicas_, and asks them to acknowledge.
  void Survey();
  void SurveyRedisReplicas(bool fixed_goal);
  // The connected replicas that only this node can bring up to date.
  size_t CountLagging() const;
  // Whether a replica that has not been tried could still take over, or one has yet to connect.
  bool ExpectsSuccessor() const;
  Rank RankOf(const bus::Topology& cluster, const std::string& id) const;
  // While `patient` is set, it does not pass over a better replica that has yet to respond or to catch up.
  void TryFailover(bool patient);
  Attempt FailOverTo(const std::string& id);
  // Waits, with a timeout, until the clients have left and the new primary needs no vote from this node.
  void RedirectClients() const;
  void Report() const;

  ReplicationHost* const node_;
  const ShutdownRequests* const requests_;
  WritePause* const pause_;
  std::atomic<int64_t>& began_ms_;
  std::vector<storage::Lsn> goal_;           // by storage shard
  std::map<std::string, Replica> replicas_;  // by ID, or by address for Redis
  Successors successors_;
  bool failed_over_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_REPLICA_DRAIN_H_
