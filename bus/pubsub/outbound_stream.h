// Sends this node's messages to one peer. They are filtered, sent in order, and resent after a link breaks. Used only
// on the bus thread.
#ifndef SKEIN_BUS_PUBSUB_OUTBOUND_STREAM_H_
#define SKEIN_BUS_PUBSUB_OUTBOUND_STREAM_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "bus/api/topology.h"
#include "bus/pubsub/backlog.h"
#include "bus/pubsub/deferred_parcels.h"
#include "bus/pubsub/filter_savings.h"
#include "bus/pubsub/framer.h"
#include "bus/pubsub/interest.h"
#include "bus/pubsub/relay_parts.h"

namespace skein::proto {
class PublishReply;
}

namespace skein::bus {

// Tracks whether a peer accepts messages fast enough for publishers to wait for it. Time is counted in ticks, so that a
// pause of this node does not make the peer look slow.
class DrainRate {
 public:
  static constexpr size_t kLeastBytes = 1u << 20;
  static constexpr int kTicks = 20;

  bool too_slow() const { return too_slow_; }
  void OnDrained(size_t bytes) {
    const size_t repeated = std::min(bytes, to_repeat_);
    to_repeat_ -= repeated;
    bytes_ += bytes - repeated;
    if (bytes_ >= kLeastBytes) *this = {};
  }
  // Resent bytes do not count as progress, because a new socket buffers some megabytes even if the peer does not read.
  void OnLinkLost(size_t unacknowledged) { to_repeat_ += unacknowledged; }
  void OnTick(bool waiting) {
    if (!waiting) *this = {};
    if (!waiting || ++ticks_ < kTicks) return;
    bytes_ = 0;
    ticks_ = 0;
    too_slow_ = true;
  }

 private:
  size_t bytes_ = 0, to_repeat_ = 0;
  int ticks_ = 0;
  bool too_slow_ = false;
};

class OutboundStream {
 public:
  // `parts` must outlive this. `id` must differ from that of every earlier stream to the node, and from 0.
  OutboundStream(RelayParts* parts, uint64_t id) : parts_(parts), id_(id), savings_(parts->options.lease_rate) {}

  // Returns false if the link leads to an outdated address.
  bool SetNode(const TopologyNode& node, bool same_shard);

  // ---- Messages. `budget` is reduced by the work that was done, in bytes.
  void Offer(const Parcel& parcel, int64_t now_ms, int64_t* budget);
  // Sends as much as possible. Returns true if sending stopped only because the budget was used up.
  bool Pump(int64_t now_ms, int64_t* budget);
  // Call it every 100 ms while needs_ticks(), and otherwise a few times within RelayOptions::idle_ms.
  void Tick(int64_t now_ms);
  bool needs_ticks() const;
  // Asks for an acknowledgement of all that has been sent, and whether the node needs what has been deferred.
  void Settle(int64_t now_ms);
  // Requests an acknowledgement if the peer may lack a parcel up to `number`. Returns the parcel number up to which the
  // caller need not wait for this peer.
  uint64_t AwaitDelivery(uint64_t number, int64_t now_ms);

  // Messages that are published before this time need not be offered, unless a reply arrives or the link is lost.
  int64_t uninterested_until_ms() const;
  bool same_shard() const { return same_shard_; }
  bool waiting() const { return !backlog_.empty() || !framer_.done(); }
  bool holds_publishers() const { return backlog_.bytes() > parts_->options.peer_limit && keeps_up(); }
  // Whether no remaining parcel is likely to be accepted by the peer soon.
  bool settled() const;
  bool idle(int64_t now_ms) const;
  size_t memory() const { return backlog_.bytes() + deferred_.bytes() + sent_bytes_; }

  // ---- The link, which the Relay opens and closes
  LinkId link() const { return link_; }
  bool connecting() const { return state_ == State::kConnecting; }
  bool wants_link(int64_t now_ms) const;
  void Dial(LinkId link);
  void OnLinkUp(int64_t now_ms);
  void OnLinkDown(int64_t now_ms);
  // Returns false if the reply is invalid.
  bool OnReply(const proto::PublishReply& reply, int64_t now_ms);

 private:
  enum class State : uint8_t { kDown, kConnecting, kUp, kOpening, kOpen };
  // A check is a lease for the parcels that have been offered so far. No subscription waits for it.
  enum class Ask : uint8_t { kAcknowledgement, kCheck, kLease };
  enum class Step : uint8_t { kSend, kDefer, kAsk };
  enum class Watch : uint8_t { kNone, kActive, kInDoubt };

  bool watching() const { return watch_ == Watch::kActive; }
  bool has_parcels() const { return waiting() || !deferred_.empty() || !sent_.empty(); }
  bool wants_lease(int64_t now_ms) const { return savings_.busy(now_ms) && savings_.positive(); }
  bool worth_a_poll() const;
  bool keeps_up() const { return retry_delay_ms_ == 0 && !rate_.too_slow(); }
  size_t window() const;
  // The messages that the node may need.
  Batch Filter(const Batch& batch, bool same_shard, bool by_interest, int64_t* budget) const;
  // Moves the next parcel to the framer, defers it or discards it. Returns false if it has to wait.
  bool TakeNext(int64_t now_ms, int64_t* budget);
  // Decides what to do with a parcel that no lease covers, when the peer is not known to want all of its messages.
  Step StepWithoutLease(const Parcel& parcel, bool partly_wanted, int64_t now_ms) const;
  void BeginSending(Parcel parcel, int64_t now_ms);
  void Request(Ask ask, int64_t now_ms);
  // Asks for a lease or a check, and counts that as a cost of filtering.
  void RequestToFilter(int64_t now_ms);
  void Poll(int64_t now_ms);
  void OnGrant(bool watch);
  void Trim(int64_t now_ms);
  void RequeueSent();

  RelayParts* const parts_;
  const uint64_t id_;

  std::string ip_;
  uint16_t port_ = 0;
  bool same_shard_ = false, failed_ = false, reachable_ = false;

  State state_ = State::kDown;
  LinkId link_ = 0;
  int64_t used_ms_ = 0, retry_ms_ = 0;
  int64_t retry_delay_ms_ = 0;  // not 0: the last attempt to connect has failed

  PeerInterest interest_;
  uint64_t interest_version_ = 0;
  int64_t lease_until_ms_ = 0;  // messages that were published earlier may be filtered
  int64_t asked_ms_ = 0;        // when the pending lease was requested; 0 if none is pending
  Ask asked_ = Ask::kLease;
  // The number of the last parcel that was offered, and the value of that number at the last request and at the last
  // request that was granted.
  uint64_t offered_ = 0, asked_number_ = 0, granted_number_ = 0;
  Watch watch_ = Watch::kNone;  // whether the node announces changes of its interest on this link
  FilterSavings savings_;

  DeferredParcels deferred_;
  Backlog backlog_;
  Framer framer_;
  std::deque<Parcel> sent_;  // not acknowledged; the last may still be in the framer
  uint64_t first_sent_ = 0;  // the sequence number of the first parcel in `sent_`
  size_t sent_bytes_ = 0, unpolled_bytes_ = 0;
  int64_t unpolled_since_ms_ = 0;
  int awaited_ticks_ = 0;  // the ticks, counted from 1, since AwaitDelivery began to wait for the next acknowledgement
  DrainRate rate_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_OUTBOUND_STREAM_H_
