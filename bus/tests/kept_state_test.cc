#include "bus/engine/kept_state.h"

#include <functional>

#include "bus/state/announced.h"
#include "bus/state/limits.h"
#include "bus/tests/rig.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

std::string Id(char c) { return std::string(20, c); }

proto::NodeRecord RecordOf(char id) {
  proto::NodeRecord record;
  record.set_id(Id(id));
  record.set_shard_id(Id('s'));
  record.set_version(3);
  record.set_ip("10.1.0.1");
  record.set_bus_port(17000);
  return record;
}

// A state with every part there is.
proto::NodeState Whole() {
  proto::NodeState state;
  state.set_format(1);
  proto::NodeRecord own = RecordOf('a');
  own.add_slot_ranges(5);
  own.add_slot_ranges(900);
  own.set_config_epoch(4);
  state.set_own_record(own.SerializeAsString());
  state.set_current_epoch(9);
  proto::KnownNode* known = state.add_nodes();
  known->set_record(RecordOf('b').SerializeAsString());
  known->set_ip("10.1.0.2");
  for (auto* move : {state.add_migrating(), state.add_importing()}) {
    move->set_slot(7);
    move->set_peer(Id('b'));
  }
  proto::CastVote* vote = state.add_votes();
  vote->set_epoch(8);
  vote->set_candidate(Id('b'));
  vote->set_primary(Id('c'));
  state.add_past_electorates()->add_members(Id('b'));
  state.set_predecessor(Id('c'));
  state.set_seat_to(Id('b'));
  return state;
}

EngineOptions Named(const std::string& hostname, const std::string& name = "") {
  EngineOptions options;
  options.hostname = hostname;
  options.name = name;
  return options;
}

TEST(KeptState, APartThatCannotBeReadIsNamed) {
  ASSERT_TRUE(CheckState(Whole()).ok()) << CheckState(Whole());
  const struct {
    const char* part;
    std::function<void(proto::NodeState*)> spoil;
  } kCases[] = {
      {"of format 3", [](auto* s) { s->set_format(3); }},
      {"own record", [](auto* s) { s->clear_own_record(); }},
      {"own record", [](auto* s) { s->set_own_record("\xff\xff garbage"); }},
      {"own record", [](auto* s) { s->mutable_own_record()->resize(s->own_record().size() - 1); }},
      {"record of a member", [](auto* s) { s->mutable_nodes(0)->set_record(""); }},
      {"record of a member",
       [](auto* s) {
         proto::NodeRecord other = RecordOf('b');
         other.set_hostname("b.example:7000");
         s->mutable_nodes(0)->set_record(other.SerializeAsString());
       }},
      {"current epoch", [](auto* s) { s->set_current_epoch(UINT64_MAX); }},
      {"epoch out of range",
       [](auto* s) {
         proto::NodeRecord other = RecordOf('b');
         other.set_reserved_epoch(UINT64_MAX);
         s->mutable_nodes(0)->set_record(other.SerializeAsString());
       }},
      {"malformed address", [](auto* s) { s->mutable_nodes(0)->set_ip("fe80::1%eth0"); }},
      {"is listed twice", [](auto* s) { *s->add_nodes() = s->nodes(0); }},
      {"is listed twice", [](auto* s) { s->mutable_nodes(0)->set_record(s->own_record()); }},
      {"migrate", [](auto* s) { s->mutable_migrating(0)->set_slot(kSlots); }},
      {"migrate", [](auto* s) { s->mutable_migrating(0)->set_peer("b"); }},
      {"imported", [](auto* s) { s->mutable_importing(0)->clear_peer(); }},
      {"votes", [](auto* s) { s->mutable_votes(0)->clear_candidate(); }},
      {"votes", [](auto* s) { s->mutable_votes(0)->set_primary("c"); }},
      {"votes",
       [](auto* s) {
         for (size_t i = 0; i < kMaxVotes; ++i) *s->add_votes() = s->votes(0);
       }},
      {"past electorates", [](auto* s) { s->mutable_past_electorates(0)->add_members(""); }},
      {"past electorates",
       [](auto* s) {
         for (size_t i = 0; i < kMaxPastElectorates; ++i) s->add_past_electorates();
       }},
      {"predecessor", [](auto* s) { s->set_predecessor("c"); }},
      {"voting right", [](auto* s) { s->set_seat_to(std::string(20, '\0')); }},
  };
  for (const auto& c : kCases) {
    proto::NodeState state = Whole();
    c.spoil(&state);
    const std::string said(CheckState(state).message());
    EXPECT_NE(said.find(c.part), std::string::npos) << c.part << ": " << said;
  }
}

// The first release took any name, and with one in its record began anew at the second start.
TEST(KeptState, IdentityAndSlotsOutliveANameThatNobodyCanRead) {
  for (const std::string& name :
       {std::string("n2.example:7000"), std::string("a b"), std::string("z\xc3\xbcrich"), std::string(300, 'x')}) {
    proto::NodeState state = Whole();
    proto::NodeRecord own;
    ASSERT_TRUE(own.ParseFromString(state.own_record()));
    own.set_hostname(name);
    own.set_name(name);
    state.set_own_record(own.SerializeAsString());
    ASSERT_TRUE(CheckState(state).ok()) << CheckState(state);
    Rig rig({}, std::make_shared<proto::NodeState>(state));
    rig.Tick();
    rig.PersistAll();
    rig.Tick();
    EXPECT_EQ(rig.topology().me().id(), NodeId::FromBytes(Id('a'))->Hex());
    EXPECT_EQ(rig.topology().me().hostname(), "");
    EXPECT_EQ(rig.topology().me().slot_count, 896u);
    // What peers are told now is a new version, without the name.
    const auto* persist = rig.Last<PersistEffect>();
    ASSERT_NE(persist, nullptr);
    ASSERT_TRUE(own.ParseFromString(persist->state->own_record()));
    EXPECT_EQ(own.version(), 4u);
    EXPECT_EQ(own.hostname() + own.name(), "");
  }
}

TEST(KeptState, WhatPeersWouldRefuseIsRefusedFromAnOperator) {
  Rig rig;
  rig.Tick();
  rig.PersistAll();
  const auto announce = [&](const std::string& ip, const std::string& hostname, const std::string& name) {
    AnnounceCommand c{};
    c.ip = ip;
    c.hostname = hostname;
    c.name = name;
    c.port = 7000;
    c.bus_port = 17000;
    EXPECT_EQ(rig.Do(c) == "OK", CheckAnnounced(c).ok());
    return std::string(CheckAnnounced(c).message());
  };
  EXPECT_EQ(announce("", "n2.example:7000", ""),
            "'cluster-announce-hostname n2.example:7000' has ':': a host name consists of letters, digits, '.', '-' "
            "and '_', and ports are set by separate directives");
  EXPECT_NE(announce("", "a b", "").find("has a blank"), std::string::npos);
  EXPECT_NE(announce("", "z\xc3\xbcrich", "").find("has '\xc3\xbc'"), std::string::npos);
  EXPECT_NE(announce("", std::string(300, 'x'), "").find("has 300 bytes, and at most 253"), std::string::npos);
  EXPECT_NE(announce("", "", std::string(254, 'x')).find("has 254 bytes"), std::string::npos);
  EXPECT_NE(announce("", "", "a\nb").find("has '\\n'"), std::string::npos);
  EXPECT_NE(announce("fe80::1%eth0", "", "").find("the zone after '%'"), std::string::npos);
  EXPECT_NE(announce("10.0.0.300", "", "").find("not a numeric address"), std::string::npos);
  for (const char* const any : {"0.0.0.0", "::", "0:0::0"}) {
    EXPECT_NE(announce(any, "", "").find("is a wildcard address"), std::string::npos) << any;
  }
  EXPECT_EQ(announce("fe80::1", std::string(253, 'x'), std::string(253, '~')), "");
}

// The longest that may be said still fits into a record.
TEST(KeptState, TheLongestNamesCanBeReadBack) {
  EngineOptions options = Named(std::string(kMaxHostName, 'x'), std::string(kMaxHostName, 'y'));
  options.bootstrap = true;
  Rig rig(options);
  rig.Tick();
  ASSERT_NE(rig.Last<PersistEffect>(), nullptr);
  EXPECT_TRUE(CheckState(*rig.Last<PersistEffect>()->state).ok());
}

}  // namespace
}  // namespace skein::bus
