// The other members, what they have last reported, and when to exchange a status with them.
#ifndef SKEIN_BUS_CATALOG_PEERS_H_
#define SKEIN_BUS_CATALOG_PEERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "bus/api/topology.h"
#include "bus/catalog/acceptor.h"
#include "bus/catalog/host.h"

namespace skein::bus::catalog {

struct Peer {
  bool off() const { return heard && token == 0; }
  // Whether this peer may still be the voter that `voter_token` identifies.
  bool MayBe(uint64_t voter_token) const { return !heard || token == voter_token; }
  std::string name() const;  // ip:port
  // Whether a change may have been acknowledged without it since it last had this node's version. A link that is merely
  // being replaced does not count.
  bool HasBeenAway(int64_t now_ms) const { return away || failing || (!reachable && now_ms - lost_ms >= 500); }

  std::shared_ptr<const MemberIdentity> identity;
  uint64_t hash = 0;       // of its ID
  uint64_t listed_in = 0;  // the revision of the last topology that had it
  uint16_t port = 0;
  bool reachable = false, leaving = false;
  bool failing = false;  // it is suspected or has failed
  bool forgot_us = false;
  bool owner = false;   // the peer owns slots
  bool away = true;     // see HasBeenAway
  int64_t lost_ms = 0;  // when it last became unreachable

  // Its latest CatalogStatus.
  bool heard = false, durable = false;
  uint64_t token = 0, members = 0;
  Ballot promised, version;
  Contents contents;
  uint64_t configured = 0;
  uint64_t answers = 0;      // how many messages of this node it has answered
  int64_t answered_ms = -1;  // when it last did

  // `missed` is the first version that was acknowledged to a client before this peer had reported it. It is kept until
  // the peer confirms that it knows this. `missed_next` is the next such version.
  Ballot missed, missed_next;

  int64_t probe_ms = 0;  // when to send it a status
  int64_t backoff_ms = 0;
};

class Peers {
 public:
  // The pointers must outlive this object.
  Peers(const Acceptor* acceptor, Host* host) : acceptor_(acceptor), host_(host) {}

  void SetTopology(const Topology& topology);
  // Records the status and returns its sender. Returns null if the sender is not a member, belongs to another cluster,
  // or has sent an invalid status.
  const Peer* TakeStatus(const std::string& from, const proto::CatalogMessage& message);
  // Adds this node's status.
  void Send(const std::string& to, proto::CatalogMessage message);
  // Asks for the member's status, and tells it which members are `absent`.
  void Probe(const std::string& id, const std::set<std::string>& absent = {});
  // Sends to the reachable members that may take part, or to those of them that `filter` accepts.
  using Filter = std::function<bool(const std::string& id, const Peer& peer)>;
  void SendToAll(const proto::CatalogMessage& message, const Filter& filter = nullptr);
  // Call when this node's version has changed. Members that have not reported it after `delay_ms` are probed.
  void ExpectVersion(int64_t delay_ms);
  // Like ExpectVersion, for a version that has come from `source`. Only two of the voters are probed.
  void SpotCheckVersion(const std::string& source, int64_t delay_ms);
  // This version is being acknowledged to a client. The members that have not reported it will be told so.
  void NoteAcknowledged(Ballot version);
  // While there is no state yet, reads this node's Contents again, and announces them if they have changed.
  void RefreshContents();
  // Sets the digest of the users that this node's configuration defines, and announces a change.
  void SetConfigured(uint64_t digest);
  // Whether every member has reported the same digest.
  bool AllConfiguredAlike() const;
  // Probes the members that are due. When all agree, that is one member every few seconds.
  void Probe();

  // Why the first state cannot be created until an operator acts. Empty if no such reason is known.
  std::string Difference() const;
  const Peer* Find(const std::string& id) const;
  const std::map<std::string, Peer>& all() const { return peers_; }
  const std::string& own_id() const { return own_id_; }
  const std::string& own_name() const { return own_name_; }
  bool leaving() const { return leaving_; }
  bool owner() const { return owner_; }
  uint64_t members() const { return members_; }
  const Contents& contents() const { return contents_; }
  Ballot highest_promise() const { return highest_promise_; }
  // No member has reported a version above this one.
  Ballot highest_version() const { return highest_version_; }
  // Rises with each topology and each status.
  uint64_t revision() const { return revision_; }

 private:
  std::string Serialize(proto::CatalogMessage message) const;
  void ProbeDueMembers(int64_t now);
  void ScheduleProbe(Peer* peer);
  void ExpectVersionOf(Peer* peer, int64_t delay_ms);
  // Returns the first reachable member after `cursor`, in the circular order of IDs, whose probe is due at `due_ms`,
  // and moves the cursor there. Returns null if there is none.
  Peer* NextToProbe(std::string* cursor, int64_t due_ms);

  const Acceptor* const acceptor_;
  Host* const host_;
  std::map<std::string, Peer> peers_;
  std::string own_id_, own_name_;
  bool leaving_ = false, owner_ = false;
  uint64_t members_ = 0;
  Contents contents_;
  uint64_t configured_ = 0;
  Ballot highest_promise_, highest_version_;
  uint64_t revision_ = 0;
  int64_t first_probe_ms_ = 0;  // no reachable member is due earlier
  int64_t idle_probe_ms_ = 0;
  std::string probe_cursor_, idle_cursor_;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_PEERS_H_
