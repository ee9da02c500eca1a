// The links to other nodes: dialling, Hello and Welcome, and what they reveal about this node's own address.
#ifndef SKEIN_BUS_GOSSIP_LINKS_H_
#define SKEIN_BUS_GOSSIP_LINKS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/api/engine.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/duplicate_guard.h"
#include "bus/gossip/failure_detector.h"
#include "bus/gossip/gossip_host.h"
#include "bus/gossip/handshake.h"
#include "bus/gossip/seed_search.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/gone.h"
#include "bus/state/ids.h"
#include "bus/state/limits.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class ClusterIdentity;
class RecordExchange;

struct PeerLinksParts : Component {
  const EngineOptions& options_;
  Random& random_;
  EngineStats& stats_;
  const Pace& pace_;
  Electorate& electorate_;
  OwnState& own_;
  DiskState& disk_;
  Dirty& dirty_;
  Epochs& epochs_;
  FailureDetector& failures_;
  SeedSearch& seeds_;
  BootstrapGuard& bootstrap_;
  Pinger& pinger_;
  RecordExchange& records_;
  ClusterIdentity& identity_;
  MemberEvents& events_;
};

class PeerLinks : private PeerLinksParts {
 public:
  explicit PeerLinks(const PeerLinksParts& parts) : PeerLinksParts(parts) {}

  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  void OnRefused(LinkId link);
  void ReachedSelf(LinkId link);
  // Closes the link and returns true if `record`, from a Hello or Welcome, is that of a release that is not supported.
  bool RefuseUnsupported(const MessageEvent& event, const std::string& record);
  void OnHello(const MessageEvent& event, const proto::Hello& hello);
  void OnWelcome(const MessageEvent& event, const proto::Welcome& welcome);
  void OnPong(const Node& from, LinkId link, uint64_t seq) { duplicates_.OnPong(from, link, seq); }
  // Null if no member has completed the handshake on this link.
  Node* Sender(LinkId link);
  bool IsGone(LinkId link) const { return gone_links_.Has(link, now()); }
  void Close(LinkId link, const char* reason);
  // An unused ID for an outbound link.
  LinkId NewLinkId() { return std::exchange(next_link_, next_link_ + 2); }

  void On(uint64_t request, const MeetCommand& c);
  // False if the address is invalid or too many handshakes are in progress.
  bool StartHandshake(const std::string& ip, uint16_t port, uint16_t bus_port, const NodeId& id, Greeting as);
  void DropHandshakes(const char* reason);
  // Whether a handshake is in progress that no seed has caused.
  bool Meeting() const;
  const std::vector<std::unique_ptr<Handshake>>& handshakes() const { return handshakes_; }

  // Call both on every tick.
  void RenewDialBudget();
  void TendHandshakes();

  void TendLink(Node* node);
  // Pinger::Probe. Without a link, this dials as soon as it may.
  void Probe(Node* node);
  // Replaces the link on which `node` owes an answer, in case only that connection is dead.
  void Renew(Node* node);
  // Closes its links and removes it from the table.
  void DropNode(Node* node, const char* reason);
  void AddSizes(EngineSizes* sizes) const;

 private:
  // The member or handshake that owns an outbound link.
  struct Outbound {
    Node* node = nullptr;
    Handshake* handshake = nullptr;
  };

  void Dial(OutLink* out, Outbound whom, Text ip, uint16_t bus_port);
  void Greet(OutLink* out, const NodeId& expected, Greeting as);
  void LostOut(OutLink* out);
  void TakeGreetingRecord(Node* from, std::string_view record, bool knows_us);
  void WelcomeFromHandshake(Handshake* handshake, const NodeId& id, const proto::Welcome& welcome);
  void WelcomeFromNode(Node* node, const NodeId& id, const proto::Welcome& welcome);
  void Bound(Node* node);
  void DropHandshake(Handshake* handshake, const char* reason);
  void LearnOwnIp(const std::string& ip, const char* how);
  void Observe(Node* from, const std::string& ip);
  void Refuse(LinkId link, const char* why);  // counts the message and closes the link

  DuplicateGuard duplicates_{*this, &pinger_, options_.seed};
  std::vector<std::unique_ptr<Handshake>> handshakes_;
  absl::flat_hash_map<LinkId, Outbound> outbound_;
  absl::flat_hash_map<LinkId, Node*> inbound_;
  // Sender's cache of both maps, indexed by the low bits of the link ID and validated against the member's links. A hit
  // touches one cache line instead of several. Every entry is also in a map.
  std::vector<Node*> recent_ = std::vector<Node*>(64);
  LinkId next_link_ = 1;
  GoneMemory<LinkId> gone_links_{kMaxGoneLinks};
  GoneMemory<NodeId> unsupported_{kMaxNodes};  // the nodes whose refusal has recently been logged
  // The connection attempts left in this tick: in total, and to failed members.
  uint32_t dials_left_ = 0, dead_dials_left_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_LINKS_H_
