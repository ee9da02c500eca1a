// What this node wants to say about itself.
//
// A change becomes true in steps: it is made here and marked with Changed; it is persisted; once durable its bytes
// become the record of the self node, and only that is ever sent or counted. A slot is open when it is in both the
// durable record and `claims`, and not in `closing`. Giving one up goes the other way: it is put into `closing`, a
// topology without it is published, the data plane answers Fenced, and then it leaves `claims`.
#ifndef SKEIN_BUS_STATE_OWN_STATE_H_
#define SKEIN_BUS_STATE_OWN_STATE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/command.h"
#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/slots.h"
#include "bus/state/table.h"
#include "bus/state/transfer.h"
#include "proto/bus.pb.h"

namespace skein::bus {

// An operator request and its reply, which is sent when something is done.
struct Waiting {
  uint64_t request;
  std::string text;
  std::optional<SetSlotCommand> set_slot = {};  // its reply also waits for the replicas
};

// Slots that the data plane has yet to let go of.
struct Closing {
  SlotSet slots;
  uint64_t version = 0;  // of the topology that closes them; 0: not yet published
  std::vector<Waiting> waiting;
};

struct OwnState {
  // The record is persisted at the end of this step.
  void Changed() { dirty = true; }
  // The same, and `request` is answered once it is durable.
  void WaitDurable(uint64_t request, std::string text = "OK") {
    waiting.push_back({request, std::move(text)});
    dirty = true;
  }
  // The same, and once the replicas have it too.
  void WaitReplicated(uint64_t request, const SetSlotCommand& command) {
    waiting.push_back({request, "OK", command});
    dirty = true;
  }
  // Nothing is sent before there is a durable record.
  bool started() const { return durable != nullptr; }
  // The primary of this replica; null if it is unknown, or if this node is a primary.
  Node* PrimaryIn(const NodeTable& table) const { return started() ? table.PrimaryOf(*table.self()) : nullptr; }

  proto::NodeRecord record;  // `claims` and `transfers` are copied into it when it is persisted
  std::shared_ptr<const proto::NodeRecord> durable;
  bool dirty = false;
  std::vector<Waiting> waiting;  // for the next persist

  SlotSet claims, closing;
  SlotSet durable_claims;
  std::deque<Closing> closings;
  Transfers transfers;
  PeersBySlot migrating, importing;  // key by key

  uint64_t primary_since = 0;  // a version of the record: confirmations of older ones do not count
  bool stand_down = false;     // when the last closing slot is gone, this node follows its new owner
  ClusterId cluster;
  bool newcomer = false;  // see NodeState
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_OWN_STATE_H_
