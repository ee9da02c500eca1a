// For tests of elections: a node among owners of slots and a replica that the test plays.
#ifndef SKEIN_BUS_TESTS_ELECTION_RIG_H_
#define SKEIN_BUS_TESTS_ELECTION_RIG_H_

#include <gtest/gtest.h>

#include <string>

#include "bus/tests/group_rig.h"
#include "bus/tests/rig.h"

namespace skein::bus {

// This node, two more owners of slots, and a replica of the first of them.
struct Cluster {
  explicit Cluster(bool owner, StatePtr state = nullptr) : rig(WithTimeout(kTimeout), std::move(state)) {
    rig.Tick();
    rig.PersistAll();
    rig.Run(kTimeout);  // a node that has just started does not vote: what it granted before is not known
    if (owner) rig.Do(AddSlotsCommand{{{10000, 16383}}});
    for (Peer* peer : {&a, &b, &c, &r}) rig.Join(peer);
    a.Claim(0, 4999, 1);
    b.Claim(5000, 9999, 2);
    if (!owner) c.Claim(10000, 16383, 3);
    r.record.set_primary_id(a.id());
    r.record.set_shard_id(a.record.shard_id());
    r.record.set_version(2);
    for (Peer* peer : {&a, &b, &c, &r}) rig.SendRecord(b, *peer);
    Settle();
  }
  void Settle() {
    rig.PersistAll();
    rig.Tick(1);
    rig.PersistAll();
  }
  void Fail(const Peer& peer) {
    proto::BusMessage m;
    m.mutable_failed()->add_id(peer.id());
    const Peer& by = &peer == &b ? c : b;
    rig.Receive(m, by.in, by.ip);
  }
  proto::BusMessage Request(uint64_t epoch, const Peer& primary) {
    proto::BusMessage m;
    proto::VoteRequest* v = m.mutable_vote_request();
    v->set_epoch(epoch);
    v->set_primary(primary.record.SerializeAsString());
    *v->mutable_claim()->mutable_slot_ranges() = primary.record.slot_ranges();
    v->set_valid_ms(500);
    v->add_positions(7);
    return m;
  }
  // What the last answer to a request was, or "".
  std::string Answer(size_t from) {
    auto sent = rig.Sent(proto::BusMessage::kVoteReply, from);
    if (sent.empty()) return "";
    const proto::VoteReply& reply = sent.back()->vote_reply();
    return reply.granted() ? "granted" : proto::VoteRefusal_Name(reply.refusal()).substr(13);
  }
  std::string Ask(const proto::BusMessage& m, const Peer& from) {
    size_t before = rig.effects.size();
    rig.Receive(m, from.in, from.ip);
    rig.PersistAll();
    return Answer(before);
  }
  uint64_t Refused(proto::VoteRefusal why) { return rig.engine->stats().votes_refused[why]; }

  Rig rig;
  Peer a{1, "10.1.0.2"}, b{2, "10.1.0.3"}, c{4, "10.1.0.5"}, r{3, "10.1.0.4"};
};
// This node is the replica of a.
struct Candidate : Cluster {
  explicit Candidate(bool synced = true) : Cluster(false) {
    EXPECT_EQ(rig.Do(ReplicateCommand{a.hex(), false}), "OK");
    rig.Step(DataPlaneEvent{{100}, true, synced ? 0 : -1});
    Settle();
  }
  // The epoch that it has asked votes for, or 0.
  uint64_t Asked(size_t from) {
    auto sent = rig.Sent(proto::BusMessage::kVoteRequest, from);
    return sent.empty() ? 0 : sent.back()->vote_request().epoch();
  }
  uint64_t Stand() {
    size_t before = rig.effects.size();
    Fail(a);
    rig.Run(300);
    rig.PersistAll();
    return Asked(before);
  }
  void Vote(LinkId link, uint64_t epoch, const std::string& ip) {
    proto::BusMessage m;
    m.mutable_vote_reply()->set_epoch(epoch);
    m.mutable_vote_reply()->set_granted(true);
    rig.Receive(m, link, ip);
  }
  bool Won() { return rig.engine->stats().elections_won != 0; }
};
}  // namespace skein::bus

#endif  // SKEIN_BUS_TESTS_ELECTION_RIG_H_
