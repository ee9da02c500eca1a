// Before a node becomes a primary, it gets the best version of each log from the other copies of its shard: it asks
// them, compares the answers (bus/copies), and fetches what it lacks. No I/O; RoleMachine runs it.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_LOG_RECOVERY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_LOG_RECOVERY_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/topology.h"
#include "node/replication/role/role_messages.h"

namespace skein::node::role {

class LogRecovery {
 public:
  enum class Occasion : uint8_t {
    // The primary may have lost any amount of data. It waits a node timeout for replicas that are down, and fetches for
    // as long as that takes, because a replica can take over meanwhile.
    kRestart,
    // The shard is down until the recovery ends. The recovery waits only for running replicas, and ends after one node
    // timeout without progress, or after ten node timeouts in total.
    kFailover,
    // The elected node has every acknowledged write. It fetches the predecessor's other writes from the in-sync
    // replicas only because those replicas would have to reload all their data to remove the writes. The time limits
    // are a few quorum timeouts.
    kQuorumElection,
  };

  // `predecessor` is the ID of the replaced primary. `turn` must outlive this, and is raised for
  // each Ask.
  LogRecovery(Occasion occasion, std::string predecessor, uint64_t* turn, const Step& step);

  bool HasPeers(const bus::Topology& topology, const Step& step) const { return !PeersIn(topology, step).empty(); }
  // Call once the old flows are closed and the logs can accept records, and again if the data set is replaced.
  void Start(const bus::Topology& topology, Step& step);
  void OnAnswer(Answered answer, const bus::Topology& topology, const Step& step);
  // Call after every event once Start has been called. Returns whether the node should now become a primary.
  bool Advance(const bus::Topology& topology, Step& step);

  bool fetching() const { return fetching_; }
  // Whether records have come from a replica that has not restarted from an RDB file.
  bool had_live_source() const { return had_live_source_; }

 private:
  struct Reply {
    // kForeign: the peer has data, but has left this primary or shard.
    enum class Kind : uint8_t { kPending, kFailed, kForeign, kUsable };
    Kind kind = Kind::kPending;
    bus::copies::LogVersion log = {};
    uint64_t end = 0;
    bool from_snapshot = false;
  };

  int64_t TimeoutMs(const bus::Topology& topology, const Step& step) const;
  std::vector<Upstream> PeersIn(const bus::Topology& topology, const Step& step) const;
  void AskPeers(const bus::Topology& topology, Step& step);
  bool AwaitsReplies(const bus::Topology& topology, const std::vector<LocalLog>& logs) const;
  std::optional<Source> ChooseSource(uint32_t shard, const LocalLog& own);
  // Returns whether any log has a source.
  bool FetchMissing(const std::vector<LocalLog>& logs, Step& step);
  // Asks again if a source has stopped sending.
  void CheckProgress(const bus::Topology& topology, const std::vector<LocalLog>& logs, Step& step);

  const bool failover_;  // true for kFailover and kQuorumElection
  const bool in_sync_;   // true only for kQuorumElection
  const std::string predecessor_;
  uint64_t* const turn_;
  const int64_t began_ms_;
  std::set<uint32_t> truncatable_;  // storage shards whose logs may end in records that the predecessor did not have

  std::vector<Upstream> peers_;
  std::vector<std::vector<Reply>> replies_;  // indexed by storage shard, and then by position in `peers_`
  int64_t asked_ms_ = 0;

  bool fetching_ = false, had_live_source_ = false, asked_for_rest_ = false;
  Sources sources_;
  // The sources that have stalled, as storage shard and peer ID. They are used only if no other peer is ahead.
  std::set<std::pair<uint32_t, std::string>> stalled_;
  uint64_t progress_ = 0;
  int64_t received_ms_ = began_ms_;  // when data last arrived
  int64_t progress_ms_ = 0;          // when data last arrived, or when the current sources were chosen
};

}  // namespace skein::node::role

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_LOG_RECOVERY_H_
