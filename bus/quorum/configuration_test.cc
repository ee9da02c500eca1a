#include "bus/state/configuration.h"

#include <gtest/gtest.h>

#include <functional>

#include "bus/quorum/paxos.h"
#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

Configuration WithTransfer() {
  Configuration configuration = FirstConfiguration();
  configuration.transfers = {{Id(50), Transfer::Stage::kGiven, Id(201), {{0, 9}}, 1, {1, 2, 3}}};
  configuration.takeovers = 2;
  return configuration;
}

TEST(Configuration, SurvivesEncoding) {
  proto::GroupConfiguration encoded;
  Encode(WithTransfer(), &encoded);
  ASSERT_NE(Decode(encoded), nullptr);
  EXPECT_EQ(*Decode(encoded), WithTransfer());
}

TEST(Configuration, ManyVotersAreReadFromEitherFormAlone) {
  const Configuration many = FirstConfiguration(kMaxVoters);
  proto::GroupConfiguration stored, plain;
  Encode(many, &stored);
  Encode(many, &plain);
  stored.clear_all_voters();
  plain.clear_voters();
  plain.mutable_members()->DeleteSubrange(static_cast<int>(many.members.size()), kMaxVoters);
  for (const proto::GroupConfiguration& encoded : {stored, plain}) {
    ASSERT_NE(Decode(encoded), nullptr);
    EXPECT_EQ(*Decode(encoded), many);
  }
}

TEST(Configuration, ManyVotersAreEncodedWithinTheLimitsOfTheLastRelease) {
  proto::GroupConfiguration encoded;
  Encode(FirstConfiguration(kMaxVoters), &encoded);
  ASSERT_EQ(encoded.voters_size(), 1);
  EXPECT_TRUE(NodeId::FromBytes(encoded.voters(0)).has_value());
  ASSERT_NE(Decode(encoded), nullptr);
  EXPECT_EQ(*Decode(encoded), FirstConfiguration(kMaxVoters));

  encoded.mutable_members(2)->set_node(encoded.members(1).node());
  EXPECT_EQ(Decode(encoded), nullptr) << "a voter is listed twice";
  Encode(FirstConfiguration(kMaxVoters + 1), &encoded);
  EXPECT_EQ(Decode(encoded), nullptr);
}

TEST(Configuration, MalformedOnesAreRefused) {
  const std::function<void(proto::GroupConfiguration*)> spoilers[] = {
      [](auto* c) { c->set_group("short"); },
      [](auto* c) { c->set_term(0); },
      [](auto* c) { c->set_primary(Id(2).Bytes()); },
      [](auto* c) { c->mutable_version()->set_number(UINT64_MAX); },
      [](auto* c) { c->mutable_version()->set_generation(c->epoch() + 1); },
      [](auto* c) { c->mutable_members(0)->set_copy(0); },
      [](auto* c) { c->clear_voters(); },
      [](auto* c) { c->add_voters(Id(3).Bytes()); },
      [](auto* c) {
        for (const int n : {4, 5, 6}) c->add_voters(Id(n).Bytes());
      },
      [](auto* c) { c->mutable_slots()->set_slot_ranges(1, kSlots); },
      [](auto* c) { c->mutable_transfers(0)->set_stage(3); },
      [](auto* c) { c->mutable_transfers(0)->clear_slots(); },
  };
  for (const auto& spoil : spoilers) {
    proto::GroupConfiguration encoded;
    Encode(WithTransfer(), &encoded);
    spoil(&encoded);
    EXPECT_EQ(Decode(encoded), nullptr) << "case " << &spoil - spoilers;
  }
}

TEST(PaxosMessage, MalformedOnesAreRefused) {
  const ConfigurationPtr base = Shared(FirstConfiguration());
  proto::Paxos good;
  Encode(Message{proto::Paxos::ACCEPT, base, {1, 1}, {}, Elected(*base, 8)}, &good);
  ASSERT_TRUE(Decode(good).has_value());
  const std::function<void(proto::Paxos*)> spoilers[] = {
      [](auto* m) { m->clear_configuration(); },
      [](auto* m) { m->clear_value(); },
      [](auto* m) { m->clear_ballot(); },
      [](auto* m) { m->mutable_ballot()->set_round(UINT64_MAX); },
      [](auto* m) { m->set_step(proto::Paxos::PREPARE); },
      [](auto* m) { m->mutable_value()->mutable_version()->set_number(2); },
      [](auto* m) { m->mutable_value()->set_group(Id(201).Bytes()); },
      [](auto* m) { m->mutable_accepted()->set_round(2); },
      [](auto* m) { m->mutable_configuration()->set_epoch(2); },
      [](auto* m) {
        m->mutable_value()->set_primary(Id(2).Bytes());
        m->mutable_value()->mutable_members(0)->set_node(Id(2).Bytes());
      },
  };
  for (const auto& spoil : spoilers) {
    proto::Paxos encoded = good;
    spoil(&encoded);
    EXPECT_FALSE(Decode(encoded).has_value()) << "case " << &spoil - spoilers;
  }
}

}  // namespace
}  // namespace skein::bus::quorum
