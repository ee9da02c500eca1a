// Accepts, relays and compares the records of members.
#ifndef SKEIN_BUS_GOSSIP_GOSSIP_H_
#define SKEIN_BUS_GOSSIP_GOSSIP_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "bus/api/engine.h"
#include "bus/gossip/gossip_host.h"
#include "bus/state/component.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/limits.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class ClusterIdentity;
class Pinger;
class PeerLinks;

struct RecordExchangeParts : Component {
  const EngineOptions& options_;
  Random& random_;
  EngineStats& stats_;
  const Pace& pace_;
  OwnState& own_;
  const SlotMap& slots_;
  DiskState& disk_;
  Dirty& dirty_;
  Epochs& epochs_;
  PeerLinks& links_;
  Pinger& pinger_;
  ClusterIdentity& identity_;
  MemberEvents& events_;
};

class RecordExchange final : public Gossip, private RecordExchangeParts {
 public:
  explicit RecordExchange(const RecordExchangeParts& parts) : RecordExchangeParts(parts) {}

  // ---- Gossip
  void Ping(Node* node, Tell tell) override;
  void SendRecords(const Node& peer, const std::vector<const Node*>& nodes) override;
  void SendOwnRecord(const Node& peer) override { SendRecords(peer, TakersAndSelf()); }
  void LearnRecord(std::string_view bytes, Node* from) override { TakeRecord(bytes, from); }

  // ---- Receiving
  // ReadRecord, through the record pool if there is one.
  absl::StatusOr<RecordPtr> Read(std::string_view bytes);
  enum class Taken : uint8_t { kRefused, kOld, kNew };
  Taken TakeRecord(std::string_view bytes, Node* from);
  // Whether this version of the record, or a later one, is known. It reads only a prefix, and returns false if unsure.
  bool Known(std::string_view bytes) const;
  void OnSync(Node* from, const proto::Sync& sync);
  void OnRecords(Node* from, const proto::Records& records);

  // ---- Sending
  // Begins to compare all records with those of `peer`.
  void StartSync(Node* peer);
  // Clears Dirty::push_own.
  void PushOwnRecord();
  void AddNews(const NodeId& id) { news_.push_back(id); }
  void RelayNews();
  void ForgetNews() { news_.clear(); }
  size_t news() const { return news_.size(); }

 private:
  void SawOwnRecord(const Record& record);
  std::vector<const Node*> TakersAndSelf() const;
  std::vector<Node*> PickPeers(size_t n);

  std::vector<NodeId> news_;  // members whose new records are to be relayed
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_GOSSIP_H_
