// One node's timeline, without threads, clocks or I/O.
#ifndef SKEIN_BUS_TIMELINE_TIMELINE_H_
#define SKEIN_BUS_TIMELINE_TIMELINE_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/timeline/conditions.h"
#include "bus/timeline/migrations.h"
#include "bus/timeline/replicator.h"
#include "bus/timeline/shard_events.h"
#include "bus/timeline/symptoms.h"
#include "bus/timeline/unreachable.h"

namespace skein::bus::timeline {

// A client's change of settings or users. It must contain no secret.
struct ClientChange {
  bool of_users = false;
  bool shared = false;  // the change applies to the whole cluster
  std::string user, address;
  std::string action;  // "set maxmemory to 1gb"
};

class Timeline {
 public:
  Timeline(TopologyPtr topology, Send send, uint64_t seed, Now now);

  void OnTopology(TopologyPtr topology, Now now);
  void OnFact(const Fact& fact, Now now) { shard_.OnFact(fact, now.mono_ms); }
  void OnMessage(const std::string& from, const std::string& bytes, Now now);
  void OnChange(const ClientChange& change, Now now);
  void OnMigration(const Migration& migration, Now now);
  // A warning that keys of this node are no longer served. `predicate` follows the node's name in a sentence.
  void OnLoss(const std::string& predicate, Now now);
  // This node's clients have begun or ceased to fail or wait. `predicate` follows "Clients of NODE" in a sentence.
  void OnClients(const std::string& predicate, bool warning, Now now);
  void OnBackup(Now now);
  // Ignores the file of another cluster.
  void OnLoaded(const proto::TimelineFile& file);
  void OnShutdown(Now now);
  // Call it after any of the above, and at the monotonic time that it returns.
  int64_t Tick(Now now);

  const EntrySet& entries() const { return entries_; }
  const std::string& cluster_id() const { return topology_->cluster_id; }

 private:
  // A pending entry for this node's start or join. It is recorded once the peers' clocks and this node's address are
  // known.
  struct Arrival {
    enum How : uint8_t { kStarted, kRestarted, kJoined } how;
    int64_t mono_ms;
  };

  int64_t ArrivalDue() const;
  Draft TakeArrival();
  void Record(Draft draft, Now now);
  Entry AboutMe(Section section, const char* kind, const char* predicate) const;

  TopologyPtr topology_;
  EntrySet entries_;
  ClusterClock clock_;
  Replicator replicator_;
  Conditions conditions_;
  Unreachable unreachable_;
  Symptoms symptoms_;
  ShardEvents shard_;
  KeyImports imports_;
  uint64_t next_id_;                   // consecutive, so that events of one millisecond keep their order
  std::array<Entry, kSections> last_;  // the last entry that this process has recorded in each section
  std::optional<Arrival> arrival_;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_TIMELINE_H_
