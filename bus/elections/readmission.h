// Keeps a node whose state file was restored out of elections until it knows again what it may have voted for
// (bus/ELECTIONS.md, "Restored voters"). Shards under write-commit quorum admit their voters themselves.
#ifndef SKEIN_BUS_ELECTIONS_READMISSION_H_
#define SKEIN_BUS_ELECTIONS_READMISSION_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "bus/gossip/pinger.h"
#include "bus/ownership/promises.h"
#include "bus/state/component.h"
#include "bus/state/configurations.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/shared_state.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

struct ReadmissionParts : Component {
  const Electorate& electorate_;
  const Configurations& groups_;
  const Epochs& epochs_;
  Dirty& dirty_;
  Promises& promises_;
  Pinger& pinger_;
};

class Readmission : private ReadmissionParts {
 public:
  explicit Readmission(const ReadmissionParts& parts) : ReadmissionParts(parts) {}

  void Load(const proto::NodeState& state) { pending_ = state.restored() || state.awaits_readmission(); }
  void Save(proto::NodeState* state) const { state->set_awaits_readmission(*pending_); }
  // Call in the first step.
  void Begin();
  // A peer has shown that the state file was outdated.
  void OnRestored();
  void OnTick();

  bool pending() const { return *pending_; }
  // Whether this node neither confirms `primary`, which may be itself, nor votes on its replacement.
  bool Abstains(const Node& primary) const { return *pending_ && HasElections(primary); }
  // Names the nodes that this node must still hear from, once it has abstained for longer than a lease. Otherwise the
  // string is empty.
  const std::string& waiting_for() const { return *waiting_for_; }

 private:
  bool HasElections(const Node& primary) const;
  // Whether `node` has this node's present view, according to its reply to a ping that was sent at `since_ms` or later.
  bool Agrees(const Node& node, int64_t since_ms) const;
  size_t CountAgreeing(int64_t since_ms) const;
  // Returns the time at which every lease and election that could rely on a forgotten promise has ended.
  int64_t PromisesExpireAt() const;
  // Both name the nodes that this node must still hear from, or return "". FindUnheard covers all primaries.
  std::string FindUnheard(int64_t since_ms) const;
  std::string FindUnheardOf(const Node& primary, int64_t since_ms) const;
  void AskMembers(int64_t since_ms);
  void Admit();

  Tracked<bool, Dirty::kSaveLater | Dirty::kLease | Dirty::kCheckState> pending_{&dirty_};
  int64_t started_ms_ = 0;  // of this process
  int64_t since_ms_ = 0;    // when the restore was noticed
  int64_t next_ask_ms_ = 0;
  size_t agreeing_ = 0;       // the number of members that agreed at the last tick
  int fruitless_rounds_ = 0;  // the rounds of pings since `agreeing_` last changed
  Tracked<std::string, Dirty::kPublish> waiting_for_{&dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_READMISSION_H_
