// Loads and saves the node's state, and holds back the records, votes and replies that wait for the disk.
#ifndef SKEIN_BUS_ENGINE_PERSIST_H_
#define SKEIN_BUS_ENGINE_PERSIST_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/elections.h"
#include "bus/engine/vote_pace.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/gossip.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/set_slot_replies.h"
#include "bus/ownership/voting_right.h"
#include "bus/placement/formation.h"
#include "bus/quorum_wiring/quorum_mode.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/ids.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

struct PersistenceParts : Component {
  const EngineOptions& options_;
  const Pace& pace_;
  Electorate& electorate_;
  OwnState& own_;
  const SlotMap& slots_;
  DiskState& disk_;
  Dirty& dirty_;
  Epochs& epochs_;
  BootstrapGuard& bootstrap_;
  Promises& promises_;
  VotingRight& right_;
  Lease& lease_;
  Promotion& promotion_;
  Formation& formation_;
  Elections& elections_;
  QuorumMode& quorum_;
  RecordExchange& records_;
  SetSlotReplies& set_slot_replies_;
};

class Persistence : private PersistenceParts {
 public:
  explicit Persistence(const PersistenceParts& parts) : PersistenceParts(parts) {}

  // ---- At start, and for CLUSTER RESET
  void LoadState(const proto::NodeState& state);
  void RefreshSelf();
  void Begin() { last_persist_ms_ = now(); }
  void ForgetEpoch() { durable_epoch_ = 0; }
  // Records that are still being written will not be announced.
  void IgnorePendingWrites() { persist_floor_ = next_persist_; }

  // ---- Writing
  void On(uint64_t request, NoteSharedStateCommand c);
  // The node has left its cluster.
  void ForgetSharedState() { shared_state_round_ = 0; }
  void OnTick();
  // At the end of a step.
  void PersistIfDue();
  // Returns the state that a write with this own record would save now.
  StatePtr Build(const proto::NodeRecord& own) const;
  void OnPersisted(uint64_t id);
  void OnPersistFailed(uint64_t id, const std::string& why);
  // Makes `own` the record that other nodes see.
  void TakeDurable(std::shared_ptr<const proto::NodeRecord> own);

  uint64_t DecidedEpoch() const;  // see View.decided_epoch
  bool Calm() const;              // everything is on disk
  size_t waiting() const;         // the number of pending writes and of requests that wait for them

 private:
  struct PendingPersist {
    uint64_t id;
    std::shared_ptr<const proto::NodeRecord> own;
    std::vector<Waiting> waiting;
    Elections::Unsent unsent;
    uint64_t promote_epoch;  // of the won election that `own` announces; 0: none
    uint64_t epoch;          // the current epoch
    uint64_t ownership;      // see DiskState
    NodeId heir;             // see VotingRight
    int64_t started_ms;
  };

  void PersistNow();

  uint64_t next_persist_ = 1, persist_floor_ = 0;
  std::deque<PendingPersist> persists_;
  int64_t last_persist_ms_ = 0;
  VotePace vote_pace_;
  Tracked<uint64_t, Dirty::kSaveSoon> shared_state_round_{&dirty_};
  uint64_t promoting_on_disk_ = 0, durable_epoch_ = 0;  // as saved on disk
  bool names_checked_ = true;                           // see NodeState
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_PERSIST_H_
