// One engine, and a shard that it belongs to or votes on. The test simulates the other nodes.
#ifndef SKEIN_BUS_TESTS_GROUP_RIG_H_
#define SKEIN_BUS_TESTS_GROUP_RIG_H_

#include <gtest/gtest.h>

#include <string>

#include "bus/tests/rig.h"

namespace skein::bus {

using proto::BusMessage;

inline constexpr int64_t kTimeout = 1000;

// Answers the pending pings to `peer` with a confirmation of this node.
inline void Confirm(Rig* rig, const Peer& peer, bool withheld = false, bool durable = true, uint64_t version = 99,
                    bool lasting = false) {
  BusMessage pong;
  pong.mutable_pong()->set_withheld(withheld);
  pong.mutable_pong()->set_your_version(version);
  pong.mutable_pong()->set_durable(durable);
  pong.mutable_pong()->set_lasting(lasting);
  auto pings = rig->Sent(BusMessage::kPing);
  const uint64_t last = pings.empty() ? 0 : pings.back()->ping().seq();
  for (uint64_t seq = last > 40 ? last - 40 : 1; seq <= last; ++seq) {
    pong.mutable_pong()->set_seq(seq);
    rig->Receive(pong, peer.out, peer.ip);
  }
}

// This node; a, b and c own the slots; r and s are replicas of a.
struct Group {
  enum Me { kOwner, kReplica };
  explicit Group(Me me, bool few = false) : rig(WithTimeout(kTimeout)), few(few) {
    rig.Tick();
    rig.PersistAll();
    rig.Run(kTimeout);
    if (me == kOwner) {
      EXPECT_EQ(rig.Do(AddSlotsCommand{{{16000, 16383}}}), "OK");
    }
    for (Peer* peer : {&a, &b, &c, &r, &s}) {
      rig.Join(peer);
      for (Peer* other : {&a, &b, &c}) {  // or its links would be closed
        if (other->out != 0) Confirm(&rig, *other);
      }
    }
    a.Claim(0, few ? 16383 : 4999, 1);
    if (!few) b.Claim(5000, 9999, 2), c.Claim(10000, 15999, 3);
    if (few) {
      a.record.set_own_electorate(true);
      a.record.add_witnesses(Id());
      a.record.add_witnesses(r.id());
    }
    for (Peer* peer : {&r, &s}) {
      peer->record.set_primary_id(a.id());
      peer->record.set_shard_id(a.record.shard_id());
      peer->record.set_version(2);
    }
    for (Peer* peer : {&a, &b, &c, &r, &s}) rig.SendRecord(b, *peer);
    if (me == kReplica) {
      EXPECT_EQ(rig.Do(ReplicateCommand{a.hex(), false}), "OK");
      rig.Step(DataPlaneEvent{{100}, true, 0});
    }
    rig.PersistAll();
    rig.Tick(1);
    rig.PersistAll();
    if (me == kOwner) {
      for (int i = 0; i < 30; ++i) {  // until they decide about it
        rig.Tick();
        for (Peer* peer : {&a, &b, &c}) Confirm(&rig, *peer);
        rig.PersistAll();
      }
    }
  }
  std::string Id() { return NodeId::FromHex(rig.topology().me().id())->Bytes(); }
  void Fail(const Peer& peer, const Peer& by) {
    BusMessage m;
    m.mutable_failed()->add_id(peer.id());
    rig.Receive(m, by.in, by.ip);
  }
  BusMessage Request(uint64_t epoch, uint64_t position = 700) {
    BusMessage m;
    proto::VoteRequest* v = m.mutable_vote_request();
    v->set_epoch(epoch);
    v->set_primary(a.record.SerializeAsString());
    *v->mutable_claim()->mutable_slot_ranges() = a.record.slot_ranges();
    v->set_valid_ms(500);
    v->add_positions(position);
    return m;
  }
  std::string Answer(size_t from) {
    auto sent = rig.Sent(BusMessage::kVoteReply, from);
    if (sent.empty()) return "";
    const proto::VoteReply& reply = sent.back()->vote_reply();
    return reply.granted() ? "granted" : proto::VoteRefusal_Name(reply.refusal()).substr(13);
  }
  std::string Ask(const BusMessage& m, const Peer& from) {
    size_t before = rig.effects.size();
    rig.Receive(m, from.in, from.ip);
    rig.PersistAll();
    return Answer(before);
  }
  proto::Heartbeat Ping(const Peer& from) { return rig.Ping(from); }
  uint64_t Decided() {
    BusMessage ping;
    ping.mutable_ping()->mutable_view();
    size_t before = rig.effects.size();
    rig.Receive(ping, c.in, c.ip);
    return rig.Sent(BusMessage::kPong, before).at(0)->pong().view().decided_epoch();
  }
  uint64_t Asked(size_t from) {
    auto sent = rig.Sent(BusMessage::kVoteRequest, from);
    return sent.empty() ? 0 : sent.back()->vote_request().epoch();
  }
  // How long after the failure of its primary this replica asks for votes, in steps of 20 ms; -1: not in 3 s.
  int64_t StandsAfter() {
    size_t before = rig.effects.size();
    int64_t begin = rig.now.mono_ms;
    for (Fail(a, b); Asked(before) == 0; rig.PersistAll()) {
      rig.Tick(20);
      if (rig.now.mono_ms - begin > 3000) return -1;
    }
    return rig.now.mono_ms - begin;
  }
  void Vote(const Peer& peer, uint64_t epoch) {
    BusMessage m;
    m.mutable_vote_reply()->set_epoch(epoch);
    m.mutable_vote_reply()->set_granted(true);
    rig.Receive(m, peer.in, peer.ip);
  }
  bool Won() { return rig.engine->stats().elections_won != 0; }
  // Runs with confirmations that keep this node's voting lease valid, while node a is silent.
  void RunConfirmed(int64_t ms, bool withheld = false) {
    for (; ms > 0; ms -= 100) {
      rig.Tick();
      for (Peer* peer : {&b, &c}) Confirm(&rig, *peer, withheld);
      rig.PersistAll();
    }
  }

  Rig rig;
  bool few;
  Peer a{1, "10.1.0.2"}, b{2, "10.1.0.3"}, c{4, "10.1.0.5"}, r{3, "10.1.0.4"}, s{5, "10.1.0.6"};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_TESTS_GROUP_RIG_H_
