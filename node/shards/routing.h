// Where a command belongs, by a topology snapshot. Pure.
// Source: redis-server 7.2, cluster.c: getNodeByQuery, clusterRedirectClient.
#ifndef SKEIN_NODE_SHARDS_ROUTING_H_
#define SKEIN_NODE_SHARDS_ROUTING_H_

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>

#include "bus/api/topology.h"
#include "node/api/call.h"
#include "node/api/command.h"
#include "node/api/database_choice.h"
#include "node/config/config.h"
#include "node/resp/reply.h"

namespace skein::node {

// What a loop knows of each slot, in one byte.
enum class SlotState : uint8_t {
  kForeign = 0,  // another node's
  kOwned,        // ours
  kMigrating,    // ours, being given away
  kGiven,        // ours in name only: an atomic migration hands it over
  kImporting,    // another node's, being taken over
  kReplica,      // our primary's: READONLY clients may read
  kNobody,       // not assigned
};

enum class Verdict : uint8_t {
  kServe,
  kMoved,
  kAsk,
  kTryAgain,
  kHandingOver,
  kCrossSlot,
  kUnbound,         // CLUSTERDOWN Hash slot not served
  kDown,            // CLUSTERDOWN The cluster is down
  kDownReadOnly,    // CLUSTERDOWN The cluster is down and only accepts read commands
  kNotPrimary,      // READONLY; only in an unsharded cluster
  kClosedDatabase,  // see ClosedDatabaseError
};

// A loop's view of the cluster: the snapshot, and what a command needs of it at hand. The loop's thread only.
class Routing {
 public:
  // Null: cluster-enabled no; every slot is served.
  void Apply(bus::TopologyPtr topology);

  const bus::Topology* topology() const { return topology_.get(); }
  const bus::TopologyPtr& topology_ptr() const { return topology_; }
  SlotState state(uint16_t slot) const { return states_[slot]; }
  bool HasSameStates(const Routing& other) const;
  // Nothing to think about: our slot, in a cluster that is well.
  bool Plain(uint16_t slot) const { return ok_ && states_[slot] == SlotState::kOwned; }
  bool ServesDatabase(uint32_t db) const {
    return has_placements_ ? IsDatabaseOpen(topology(), db) : !storage::IsWhole(db);
  }
  // It is on the move: only a look at its shard can tell what becomes of a command.
  bool Moving(uint16_t slot) const {
    const SlotState s = states_[slot];
    return s == SlotState::kMigrating || s == SlotState::kGiven || s == SlotState::kImporting;
  }
  // The slots of which an atomic migration keeps keys here that are not this group's. Null: none.
  const std::shared_ptr<const storage::SlotSet>& hidden() const { return hidden_; }
  bool IsHidden(uint16_t slot) const { return hidden_ != nullptr && (*hidden_)[slot]; }
  // Whether the slot belongs to another node, and no migration is responsible for its keys here.
  bool IsStray(uint16_t slot) const { return state(slot) == SlotState::kForeign && !IsHidden(slot); }
  // The slots in state kGiven.
  const storage::SlotSet& given() const { return given_; }
  bool is_primary() const { return primary_; }
  // cluster-sharding no: all slots have the same state, and errors are those of a standalone server.
  bool unsharded() const { return topology_ != nullptr && topology_->unsharded; }
  // The node's group is governed by write-commit quorum.
  bool governed() const { return topology_ != nullptr && topology_->quorum.governed; }
  // And the node is a primary, whether or not it is still elected.
  bool governs() const { return governs_; }

  // `missing` and `existing` count the command's keys that are (not) here; asked of `presence` only where the answer
  // depends on it.
  struct Presence {
    uint32_t missing = 0, existing = 0;
    bool one_key = false;     // all of them are the same
    bool undeclared = false;  // it also uses other keys, which may be on either node
  };
  template <typename Look>
  Verdict Decide(uint16_t slot, const CommandSpec& spec, const Caller& caller, bool multiple_keys,
                 bool allow_reads_when_down, Look&& presence) const {
    if (unsharded()) return DecideUnsharded((spec.flags & kFlagWrite) != 0, allow_reads_when_down);
    if (!ServesDatabase(caller.db)) return Verdict::kClosedDatabase;
    const SlotState s = states_[slot];
    if (s == SlotState::kNobody) return Verdict::kUnbound;
    if (!ok_) {
      if (!allow_reads_when_down || topology_->bootstrap_conflict.has_value()) return Verdict::kDown;
      if (spec.flags & kFlagWrite) return Verdict::kDownReadOnly;
    }
    switch (s) {
      case SlotState::kOwned:
        return Verdict::kServe;
      case SlotState::kReplica:
        if (!caller.readonly || (spec.flags & kFlagWrite)) return Verdict::kMoved;
        if (topology_->primary_migrating.empty() || !PrimaryMigrates(slot)) return Verdict::kServe;
        [[fallthrough]];
      case SlotState::kMigrating: {
        const Presence p = presence();
        if (p.missing == 0) return p.undeclared ? Verdict::kTryAgain : Verdict::kServe;
        return p.existing != 0 ? Verdict::kTryAgain : Verdict::kAsk;
      }
      case SlotState::kImporting:
        if ((caller.asking && ServesAsking(slot)) || (spec.flags & kFlagAsking)) {
          const Presence p = presence();
          return p.undeclared || (multiple_keys && p.missing != 0 && !p.one_key) ? Verdict::kTryAgain : Verdict::kServe;
        }
        return Verdict::kMoved;
      case SlotState::kGiven:
        return Verdict::kHandingOver;
      case SlotState::kForeign:
      case SlotState::kNobody:
        break;
    }
    return Verdict::kMoved;
  }

  // The error reply of a verdict other than kServe.
  void WriteRedirect(Verdict verdict, uint16_t slot, const Config& config, const Caller& caller,
                     ReplyWriter* reply) const;

 private:
  Verdict DecideUnsharded(bool write, bool allow_reads_when_down) const;
  void WriteUnshardedRefusal(Verdict verdict, ReplyWriter* reply) const;
  void ApplyTransfers();
  bool PrimaryMigrates(uint16_t slot) const;
  // A governed shard takes no key of an importing slot from clients while its source may still create that key.
  bool ServesAsking(uint16_t slot) const;

  bus::TopologyPtr topology_;
  std::shared_ptr<const storage::SlotSet> hidden_;
  storage::SlotSet given_;
  bool ok_ = true;
  bool primary_ = true;
  bool governs_ = false;
  bool has_placements_ = false;
  std::array<SlotState, bus::kSlots> states_ = MakeAll(SlotState::kOwned);

  static constexpr std::array<SlotState, bus::kSlots> MakeAll(SlotState s) {
    std::array<SlotState, bus::kSlots> all{};
    for (SlotState& one : all) one = s;
    return all;
  }
};

// The endpoint by which clients are told to reach a node (cluster-preferred-endpoint-type).
std::string_view PreferredEndpoint(const bus::TopologyNode& node, const Config& config, bool ipv6);

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_ROUTING_H_
