// A loop's view of the node's role, and what that means for the shards whose home it is.
//
// The methods that change something run in control messages (MessageKind::kControl), so those shards are locked.
#ifndef SKEIN_NODE_SHARDS_HOME_SHARDS_H_
#define SKEIN_NODE_SHARDS_HOME_SHARDS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/api/node.h"
#include "node/runtime/event_loop.h"
#include "node/shards/shard_locks.h"
#include "node/shards/slot_journal.h"
#include "node/shards/write_gate.h"

namespace skein::node {

class HomeShards {
 public:
  // Notifies the other parts of the loop of role changes.
  class Observer {
   public:
    // Called before the gate changes. `primary`: the node begins to take writes; else it ceases to.
    virtual void OnLeadership(bool primary) = 0;
    // The gate has changed; `before` is the topology that it had.
    virtual void OnGateChanged(const bus::Topology* before) = 0;

   protected:
    ~Observer() = default;
  };

  // `has_lease` tells whether the node holds its write lease.
  HomeShards(EventLoop* loop, ShardLocks* locks, Observer* observer, const RoleGuard& guard,
             std::function<bool()> has_lease);
  // Call it after the data set has been replaced.
  void Reset();

  const std::vector<ShardHost*>& hosts() const { return hosts_; }
  const WriteGate& gate() const { return gate_; }
  const Routing& routing() const { return *gate_.routing; }
  const bus::Topology* topology() const { return routing().topology(); }
  const SlotJournal& slot_journal() const { return slot_journal_; }
  bool frozen() const { return frozen_until_ms_ != 0; }
  // Whether this node may add records of its own to the logs.
  bool writes_logs() const { return gate_.is_primary() && !frozen(); }
  // Whether this node is a primary from which no replica can have taken over. Background work changes keys only then,
  // because a record that the successor lacks would end the history of change feeds.
  bool LeadsShard() const;
  // See FreezeSlots. Null: none.
  const storage::SlotSet* frozen_slots() const { return frozen_slots_.get(); }

  // Runs `fn` with the locks of all home shards. Returns false if a long script holds one of them or,
  // unless the loop `waits`, if one does not become free during a spin.
  bool WithLocks(const std::function<void()>& fn, bool waits = true);
  // Calls `fn` for each home shard with its lock, also during a script. Skips those that another loop's script holds.
  void Inspect(const std::function<void(const ShardHost&)>& fn);

  // Commands do not wait for a `refresh` (bus::IsRefreshOf) to reach their storage shard.
  void ApplyTopology(bus::TopologyPtr topology, bool refresh = false);
  void ApplyGuard(const RoleGuard& guard);
  void ApplyStandby(const StandbyGate& standby);
  // Applies only the `stale` and `few_replicas` flags, which depend on directives, ahead of the rest. Needs no lock.
  void ApplyPolicy(const RoleGuard& guard);
  // Called when the node has loaded its data and joined the cluster.
  void BeginServing();
  // Blocks all appends to the logs until that time (CLOCK_MONOTONIC). 0 ends the freeze.
  void Freeze(int64_t until_mono_ms);
  // For a cutover: commands on these slots wait, and their keys are not expired or evicted. Null ends it.
  void FreezeSlots(const std::shared_ptr<const storage::SlotSet>& slots);
  // Ends a freeze whose time is over. Needs no lock.
  void Tick();

  // Sets whether the logs receive their records from another node.
  void FollowLogs(bool yes);
  void KeepBacklogs(bool yes);
  // Begins a reign in each log, and returns where each record ends. `epoch` 0: the one after the log's last, or
  // `first_epoch` for a log without any. `error` is set if a shard cannot. `restored`: see storage::IsRestored.
  std::vector<std::pair<uint32_t, storage::Lsn>> BeginReigns(uint64_t epoch, uint64_t first_epoch, bool restored,
                                                             std::string* error);
  // Called before and after the shard's content is replaced.
  void OnShardReplaced(ShardHost& host);

  // See Loop::CountToGiveAway.
  void CountAndHold(uint16_t slot, const Loop::SlotCounted& counted);
  // These need no lock.
  void ResetStats();
  std::vector<ShardFigures> Figures();

 private:
  void Distribute();

  EventLoop* const loop_;
  ShardLocks* const locks_;
  Observer* const observer_;
  const std::function<bool()> has_lease_;
  std::vector<ShardHost*> hosts_;
  WriteGate gate_;
  SlotJournal slot_journal_;
  int64_t frozen_until_ms_ = 0;  // CLOCK_MONOTONIC; 0: it is not frozen
  std::shared_ptr<const storage::SlotSet> frozen_slots_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_HOME_SHARDS_H_
