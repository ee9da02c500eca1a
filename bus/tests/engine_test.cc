// What the engine promises its driver and its operator.
#include <gtest/gtest.h>

#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

Rig Started(EngineOptions options = {}) {
  Rig rig(options);
  rig.Tick();
  rig.PersistAll();
  return rig;
}

size_t CountSends(const Effects& effects) {
  size_t n = 0;
  for (const Effect& e : effects) n += std::holds_alternative<SendEffect>(e) || std::holds_alternative<DialEffect>(e);
  return n;
}

TEST(Engine, ANewNodeSaysNothingBeforeItsIdentityIsDurable) {
  Rig rig;
  rig.Tick();
  ASSERT_NE(rig.Last<PersistEffect>(), nullptr);
  ASSERT_NE(rig.engine->topology(), nullptr);
  std::string id = rig.topology().me().id();
  EXPECT_EQ(id.size(), 40u);
  EXPECT_EQ(id.find_first_not_of("0123456789abcdef"), std::string::npos);
  rig.Command(MeetCommand{"10.1.0.2", 7000, 0});
  Peer a(1, "10.1.0.2");
  BusMessage hello;
  hello.mutable_hello()->set_id(a.id());
  hello.mutable_hello()->set_meet(true);
  hello.mutable_hello()->set_record(a.record.SerializeAsString());
  rig.Receive(hello, 0, a.ip);
  rig.Run(300);
  EXPECT_EQ(CountSends(rig.effects), 0u);
  rig.PersistAll();
  rig.Run(300);
  EXPECT_GT(CountSends(rig.effects), 0u);
  EXPECT_EQ(rig.topology().me().id(), id);
}

TEST(Engine, IdentityComesFromTheSeedAndSurvives) {
  EngineOptions one, two;
  two.seed = 2;
  Rig a(one), b(one), c(two);
  a.Tick(), b.Tick(), c.Tick();
  EXPECT_EQ(a.topology().me().id(), b.topology().me().id());
  EXPECT_NE(a.topology().me().id(), c.topology().me().id());
  Rig again(two, a.Last<PersistEffect>()->state);
  again.Tick();
  EXPECT_EQ(again.topology().me().id(), a.topology().me().id());
  EXPECT_EQ(again.topology().me().shard_id(), a.topology().me().shard_id());
}

TEST(Engine, SlotsOpenAndAreAnsweredWhenDurable) {
  Rig rig = Started();
  uint64_t request = rig.Command(AddSlotsCommand{{{0, 16383}}});
  rig.Run(500);
  EXPECT_EQ(rig.ReplyTo(request), nullptr);
  EXPECT_FALSE(rig.topology().Owns(0));
  EXPECT_FALSE(rig.topology().ok);
  rig.PersistAll();
  EXPECT_TRUE(rig.topology().Owns(0));
  EXPECT_TRUE(rig.topology().ok);  // alone, without waiting
  ASSERT_NE(rig.ReplyTo(request), nullptr);
  EXPECT_EQ(rig.ReplyTo(request)->text, "OK");
  EXPECT_EQ(rig.Last<WritableUntilEffect>()->mono_ms, INT64_MAX);
}

TEST(Engine, AFailedPersistIsAnsweredAndTriedAgain) {
  Rig rig = Started();
  uint64_t request = rig.Command(SaveConfigCommand{});
  rig.Step(PersistFailedEvent{rig.Last<PersistEffect>()->id, "No space left on device"});
  ASSERT_NE(rig.ReplyTo(request), nullptr);
  EXPECT_EQ(rig.ReplyTo(request)->text, "ERR error saving the cluster node config: No space left on device");
  uint64_t id = rig.Last<PersistEffect>()->id;
  rig.Run(1500);
  EXPECT_GT(rig.Last<PersistEffect>()->id, id);
}

TEST(Engine, ASlotIsClosedInTheDataPlaneBeforeItIsGivenUp) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 100}}}), "OK");
  size_t before = rig.effects.size();
  uint64_t request = rig.Command(DelSlotsCommand{{{5, 5}}});
  EXPECT_FALSE(rig.topology().Owns(5));
  EXPECT_TRUE(rig.topology().Owns(6));
  uint64_t closed_in = rig.topology().version;
  rig.Run(300);
  rig.PersistAll();
  rig.Step(TopologyAppliedEvent{closed_in - 1});
  rig.PersistAll();
  EXPECT_TRUE(rig.Sent(BusMessage::kRecords, before).empty());  // not yet applied
  EXPECT_EQ(rig.ReplyTo(request), nullptr);
  rig.Step(TopologyAppliedEvent{closed_in});
  EXPECT_TRUE(rig.Sent(BusMessage::kRecords, before).empty());  // not yet durable
  EXPECT_FALSE(rig.topology().Owns(5));
  rig.PersistAll();
  EXPECT_FALSE(rig.Sent(BusMessage::kRecords, before).empty());
  EXPECT_EQ(rig.ReplyTo(request)->text, "OK");
}

// Found by the simulator: a bumped epoch took back a slot that was on its way out, and then nobody had it.
TEST(Engine, NoNewEpochForASlotThatIsBeingGivenUp) {
  Rig rig = Started();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  a.Claim(10, 10, 5);
  rig.SendRecord(a, a);
  ASSERT_FALSE(rig.topology().Owns(10));
  uint64_t request = rig.Command(BumpEpochCommand{});
  rig.PersistAll();
  EXPECT_EQ(rig.ReplyTo(request), nullptr);
  rig.ApplyTopology();
  rig.PersistAll();
  ASSERT_NE(rig.ReplyTo(request), nullptr);
  EXPECT_EQ(rig.ReplyTo(request)->text, "BUMPED 6");
  EXPECT_FALSE(rig.topology().Owns(10));
  EXPECT_EQ(rig.topology().nodes[rig.topology().owner[10]].id(), a.hex());
}

TEST(Engine, AnImportedSlotBelongsToItsOldOwnerUntilOursIsDurable) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  a.Claim(0, 16383, 1);
  rig.Join(&a);
  ASSERT_TRUE(rig.topology().ok);
  ASSERT_EQ(rig.Do(SetSlotCommand{7, SetSlotKind::kImporting, a.hex(), 0}), "OK");
  uint64_t request = rig.Command(SetSlotCommand{7, SetSlotKind::kNode, rig.topology().me().id(), 0});
  rig.Tick();
  EXPECT_EQ(rig.ReplyTo(request), nullptr);
  EXPECT_EQ(rig.topology().nodes[rig.topology().owner[7]].id(), a.hex());
  EXPECT_EQ(rig.topology().importing.size(), 1u) << "clients that follow ASK are served meanwhile";
  rig.PersistAll();
  EXPECT_EQ(rig.ReplyTo(request)->text, "OK");
  EXPECT_TRUE(rig.topology().Owns(7));
  EXPECT_EQ(rig.topology().me().config_epoch, 2u);
  EXPECT_TRUE(rig.topology().importing.empty());
}

TEST(Engine, AHigherEpochTakesSlotsAway) {
  Rig rig = Started();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  a.Claim(10, 20, 5);
  rig.SendRecord(a, a);
  EXPECT_FALSE(rig.topology().Owns(10));
  EXPECT_EQ(rig.topology().nodes[rig.topology().owner[15]].id(), a.hex());
  rig.ApplyTopology();
  rig.PersistAll();
  EXPECT_EQ(rig.topology().me().slot_count, 16384u - 11);
  // What was lost stays lost, also after a restart with the newest state.
  Rig again(EngineOptions{}, rig.Last<PersistEffect>()->state);
  again.Tick();
  again.PersistAll();
  EXPECT_EQ(again.topology().me().slot_count, 16384u - 11);
}

TEST(Engine, UnknownFieldsSurviveRelayAndRestart) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2"), b(2, "10.1.0.3");
  rig.Join(&a);
  // A field of a later version: number 1000, a string.
  std::string bytes = b.record.SerializeAsString() + std::string("\xc2\x3e\x03new");
  BusMessage m;
  m.mutable_records()->add_record(bytes);
  size_t before = rig.effects.size();
  rig.Receive(m, a.in, a.ip);
  rig.Run(200);
  bool relayed = false;
  for (const auto& sent : rig.Sent(BusMessage::kRecords, before)) {
    for (const std::string& r : sent->records().record()) relayed |= r == bytes;
  }
  EXPECT_TRUE(relayed);
  // And in our own record, as an older program would keep it.
  auto state = std::make_shared<proto::NodeState>(*rig.Last<PersistEffect>()->state);
  state->set_own_record(state->own_record() + std::string("\xc2\x3e\x03new"));
  Rig again(EngineOptions{}, state);
  again.Tick();
  ASSERT_EQ(again.Do(BumpEpochCommand{}), "BUMPED 1");
  EXPECT_NE(again.Last<PersistEffect>()->state->own_record().find("new"), std::string::npos);
  bool kept = false;
  for (const auto& node : again.Last<PersistEffect>()->state->nodes()) kept |= node.record() == bytes;
  EXPECT_TRUE(kept);
}

TEST(Engine, TheLeaseCountsFromWhenTheAnsweredPingWasSent) {
  EngineOptions options;
  options.node_timeout_ms = 1000;
  Rig rig = Started(options);
  Peer a(1, "10.1.0.2"), b(2, "10.1.0.3");
  rig.Join(&a);
  rig.Join(&b);
  a.Claim(0, 100, 1);
  b.Claim(101, 200, 2);
  rig.SendRecord(a, a);
  rig.SendRecord(b, b);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{201, 16383}}}), "OK");
  EXPECT_LE(rig.Last<WritableUntilEffect>()->mono_ms, rig.now.mono_ms);  // nobody has confirmed us yet
  int64_t sent = 0;
  uint64_t seq = 0;
  for (int i = 0; i < 10 && sent == 0; ++i) {
    size_t before = rig.effects.size();
    rig.Tick();
    for (size_t e = before; e < rig.effects.size(); ++e) {
      const auto* send = std::get_if<SendEffect>(&rig.effects[e]);
      if (send == nullptr || !send->message->has_ping() || send->link != a.out) continue;
      sent = rig.now.mono_ms;
      seq = send->message->ping().seq();
    }
  }
  ASSERT_NE(sent, 0);
  rig.Tick();
  rig.Tick();
  rig.Pong(a, seq + 1000);  // of no ping of ours
  EXPECT_LE(rig.Last<WritableUntilEffect>()->mono_ms, rig.now.mono_ms);
  rig.Pong(a, seq);
  int64_t until = rig.Last<WritableUntilEffect>()->mono_ms;
  EXPECT_LE(until, sent + 1000);
  EXPECT_GT(until, sent + 900);
}

TEST(Engine, MessagesAreThoseOfTheMemberWhoseLinkItIs) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2"), b(2, "10.1.0.3");
  rig.Join(&a);
  rig.Join(&b);
  a.record.set_version(7);
  b.record.set_version(8);
  for (const Peer* peer : {&a, &b}) rig.SendRecord(*peer, *peer);
  BusMessage hello, ping;
  hello.mutable_hello()->set_record(b.record.SerializeAsString());
  hello.mutable_hello()->set_id(b.id());
  ping.mutable_ping()->set_seq(1);
  const auto who = [&](LinkId link) -> uint64_t {
    const size_t before = rig.effects.size();
    rig.Receive(ping, link);
    const auto pongs = rig.Sent(BusMessage::kPong, before);
    return pongs.empty() ? 0 : pongs[0]->pong().your_version();
  };
  // Links whose numbers are alike in what an index might take of them.
  for (LinkId b_in = b.in + 2; b_in <= 4096; b_in += b_in < 40 ? 2 : b_in - a.in) {
    rig.Receive(hello, b_in, b.ip);
    for (int i = 0; i < 2; ++i) {
      EXPECT_EQ(who(a.in), 7u);
      EXPECT_EQ(who(b_in), 8u) << b_in;
    }
    rig.Step(LinkDownEvent{b_in});
    EXPECT_EQ(who(b_in), 0u);
    EXPECT_EQ(who(a.in), 7u);
  }
  EXPECT_EQ(who(a.out), 7u);
  EXPECT_EQ(who(b.out), 8u);
  ASSERT_EQ(rig.Do(ForgetCommand{a.hex()}), "OK");
  const uint64_t late = rig.engine->stats().late_events;
  for (LinkId link : {a.in, a.out}) EXPECT_EQ(who(link), 0u);
  EXPECT_EQ(rig.engine->stats().late_events, late + 2);
}

TEST(Engine, TimesAreShownAnewThoughNothingElseChanges) {
  EngineOptions options;
  options.small_cluster = 1;
  Rig rig = Started(options);
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  BusMessage ping;
  ping.mutable_ping()->set_seq(1);
  for (int i = 0; i < 3; ++i) {
    const int64_t before = rig.Find(a.hex())->pong_received_ms;
    rig.Receive(ping, a.in, a.ip);
    rig.Run(1200);
    EXPECT_GT(rig.Find(a.hex())->pong_received_ms, before);
  }
}

TEST(Engine, BootstrapOwnsEverything) {
  EngineOptions options;
  options.bootstrap = true;
  Rig rig = Started(options);
  EXPECT_TRUE(rig.topology().ok);
  EXPECT_EQ(rig.topology().me().slot_count, kSlots);
  // Only on an empty state.
  ASSERT_EQ(rig.Do(FlushSlotsCommand{false}), "OK");
  Rig again(options, rig.Last<PersistEffect>()->state);
  again.Tick();
  again.PersistAll();
  EXPECT_EQ(again.topology().me().slot_count, 0u);
}

TEST(Engine, OperatorsErrorsAreThoseOfRedis) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  Peer replica(2, "10.1.0.3");
  replica.record.set_primary_id(a.id());
  rig.SendRecord(a, replica);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 10}}}), "OK");
  EXPECT_EQ(rig.Do(MeetCommand{"no.such.name", 7000, 0}), "ERR Invalid node address specified: no.such.name:7000");
  EXPECT_EQ(rig.Do(MeetCommand{"10.0.0.1", 0, 0}), "ERR Invalid node address specified: 10.0.0.1:0");
  EXPECT_EQ(rig.Do(MeetCommand{"10.0.0.1", 60000, 0}), "ERR Invalid node address specified: 10.0.0.1:60000");
  EXPECT_EQ(rig.Do(MeetCommand{"::1", 7000, 0}), "OK");
  EXPECT_EQ(rig.Do(FlushSlotsCommand{true}), "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
  EXPECT_EQ(rig.Do(ResetCommand{false, true}), "ERR CLUSTER RESET can't be called with master nodes containing keys");
  EXPECT_EQ(rig.Do(AddSlotsCommand{{{11, 11}, {11, 11}}}), "ERR Slot 11 specified multiple times");
  EXPECT_EQ(rig.Do(SetSlotCommand{0, SetSlotKind::kMigrating, "nobody", 0}), "ERR I don't know about node nobody");
  EXPECT_EQ(rig.Do(SetSlotCommand{0, SetSlotKind::kMigrating, replica.hex(), 0}), "ERR Target node is not a master");
  EXPECT_EQ(rig.Do(SetSlotCommand{0, SetSlotKind::kNode, replica.hex(), 0}), "ERR Target node is not a master");
  EXPECT_EQ(rig.Do(SetSlotCommand{0, SetSlotKind::kNode, a.hex(), 3}),
            "ERR Can't assign hashslot 0 to a different node while I still hold keys for this hash slot.");
  EXPECT_EQ(rig.Do(SetConfigEpochCommand{7}),
            "ERR The user can assign a config epoch only when the node does not know any other node.");
  Rig alone = Started();
  EXPECT_EQ(alone.Do(SetConfigEpochCommand{7}), "OK");
  EXPECT_EQ(alone.topology().current_epoch, 7u);
  EXPECT_EQ(alone.Do(SetConfigEpochCommand{8}), "ERR Node config epoch is already non-zero");
  EXPECT_EQ(alone.Do(BumpEpochCommand{}), "STILL 7");
}

TEST(Engine, ResetHardMakesAnotherNodeOfIt) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  ASSERT_EQ(rig.Do(BumpEpochCommand{}), "BUMPED 1");
  std::string id = rig.topology().me().id();
  ASSERT_EQ(rig.Do(ResetCommand{false, false}), "OK");
  EXPECT_EQ(rig.topology().me().id(), id);
  EXPECT_EQ(rig.topology().current_epoch, 1u);
  EXPECT_EQ(rig.topology().nodes.size(), 1u);
  EXPECT_EQ(rig.topology().slots_assigned, 0u);
  ASSERT_EQ(rig.Do(ResetCommand{true, false}), "OK");
  EXPECT_NE(rig.topology().me().id(), id);
  EXPECT_EQ(rig.topology().current_epoch, 0u);
  EXPECT_EQ(rig.topology().me().config_epoch, 0u);
  EXPECT_EQ(rig.engine->sizes().outbound, 0u);
}

TEST(Engine, AnnouncedAddressesTravelWhenDurable) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  rig.Join(&a);
  size_t before = rig.effects.size();
  rig.Command(AnnounceCommand{"192.0.2.7", "node.example", 7777, 7778, 17777});
  EXPECT_TRUE(rig.Sent(BusMessage::kRecords, before).empty());
  rig.PersistAll();
  auto sent = rig.Sent(BusMessage::kRecords, before);
  ASSERT_FALSE(sent.empty());
  proto::NodeRecord r;
  ASSERT_TRUE(r.ParseFromString(sent[0]->records().record(0)));
  EXPECT_EQ(r.ip(), "192.0.2.7");
  EXPECT_TRUE(r.ip_fixed());
  EXPECT_EQ(r.hostname(), "node.example");
  EXPECT_EQ(r.port(), 7777u);
  EXPECT_EQ(r.tls_port(), 7778u);
  EXPECT_EQ(r.bus_port(), 17777u);
  EXPECT_EQ(rig.topology().me().ip(), "192.0.2.7");
}

}  // namespace
}  // namespace skein::bus
