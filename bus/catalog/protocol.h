// The catalog protocol of one node (README.md). It has no thread, clock, socket or file of its own.
#ifndef SKEIN_BUS_CATALOG_PROTOCOL_H_
#define SKEIN_BUS_CATALOG_PROTOCOL_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "bus/api/topology.h"
#include "bus/catalog/acceptor.h"
#include "bus/catalog/catch_up.h"
#include "bus/catalog/electorate.h"
#include "bus/catalog/host.h"
#include "bus/catalog/peers.h"
#include "bus/catalog/proposer.h"
#include "bus/catalog/turns.h"
#include "bus/state/ids.h"

namespace skein::bus::catalog {

enum class Stage : uint8_t {
  kStarting,  // the first state has yet to be created
  kBlocked,   // the first state cannot be created, because members differ or do not take part
  kJoining,   // other members have a state, and this node is fetching it
  kActive,
};

// What a node knows about its past in this cluster, if it has no state.
enum class Past : uint8_t {
  kNone,
  kWasOff,  // it has turned sharing off, and its users may have changed since
  kLost,    // it has had a state, so its own users must not become the first one
};

class Protocol {
 public:
  static constexpr int64_t kTickMs = 100, kBusyTickMs = 5;

  // `saved` is this node's saved state for the cluster of `topology`; its token is 0 if there is none. `host` must
  // outlive this object. If the node has been restored since `saved` was written, it keeps the state but counts as a
  // new voter.
  Protocol(Saved saved, const Topology& topology, uint64_t seed, Host* host, Past past = Past::kNone);
  Protocol(const Protocol&) = delete;
  Protocol& operator=(const Protocol&) = delete;

  // The cluster ID, the node ID and the restore token must not change.
  void SetTopology(const Topology& topology) { peers_.SetTopology(topology); }
  // See Peers.
  void SetConfigured(uint64_t digest) { peers_.SetConfigured(digest); }
  bool AllConfiguredAlike() const { return peers_.AllConfiguredAlike(); }
  // Ignores a message that is invalid. Call Tick after each batch of messages: it counts the promises and votes,
  // which takes too long in a large cluster to do it for every message.
  void Receive(const std::string& from, std::string_view bytes);
  void Submit(Request request);
  // Call every kTickMs, and every kBusyTickMs while busy().
  void Tick();
  // Answers the requests that are left. Call before destroying this.
  void Stop(const std::string& why) { proposer_.FailAll(why); }

  bool busy() const { return !proposer_.idle(); }
  Stage stage() const;
  // What keeps this node from changing the catalog. Empty: nothing.
  std::string WaitingFor() const;
  // Whether this node has no state, although other members have reported one that it must adopt.
  bool LacksState() const;
  // Whether most of the slot owners have reported, and no reachable member is ahead. Otherwise the users of this node
  // may be outdated without its knowledge. A node that has a state does not wait for owners that are failing.
  bool Informed() const;
  // Whether most slot owners have removed this node, so that changes no longer reach it.
  bool Forgotten() const;
  // Whether no member has a state, and the first one cannot be created because a member has sharing turned off. It is
  // false until HeardFromAll.
  bool ClusterDeclines() const;
  // Whether every member that is not failing has reported.
  bool HeardFromAll() const;
  const Saved& saved() const { return acceptor_.saved(); }
  const std::map<std::string, Peer>& peers() const { return peers_.all(); }
  // See Peers.
  void Probe(const std::string& id, const std::set<std::string>& absent) { peers_.Probe(id, absent); }

  // Returns the reply that a node with cluster-shared-state off sends to a message, or "" if no reply is needed.
  static std::string Decline(std::string_view bytes);

 private:
  void OnNewVersion(const std::string& source, bool first);
  // Whether the state of other members may be older than this node's own users and libraries. With `certainly`, the
  // members that have not reported yet are assumed to have that state too.
  bool Distrusts(bool certainly) const;
  std::string WhyBlocked() const;
  bool AwaitsLostState() const { return past_ == Past::kLost && acceptor_.state().empty(); }
  // The members that have reported a state.
  size_t CountHolders() const;

  Host* const host_;
  const Past past_;
  bool founding_ = false;  // this node has promised to accept the first state, whose users match its own
  Random random_;
  Acceptor acceptor_;
  Peers peers_{&acceptor_, host_};
  CatchUp catch_up_{&acceptor_, &peers_, host_, &random_};
  const Electorate electorate_{&acceptor_, &peers_};
  Turns turns_{&acceptor_, &peers_, host_, &random_};
  Proposer proposer_{&acceptor_, &peers_, &electorate_, &turns_, host_, &random_};
  int64_t next_tick_ms_ = 0, next_save_ms_ = 0;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_PROTOCOL_H_
