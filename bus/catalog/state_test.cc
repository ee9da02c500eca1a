#include "bus/catalog/state.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "bus/catalog/host_testing.h"
#include "bus/catalog/protocol.h"

namespace skein::bus::catalog {
namespace {

proto::CatalogUpdate UpdateOf(uint64_t round, uint64_t base, const Changes& changes) {
  proto::CatalogUpdate update;
  update.mutable_version()->set_round(round);
  if (base != 0) update.mutable_base()->set_round(base);
  WriteVoters({{"a", 1}}, {}, &update);
  WriteChanges(changes, &update);
  return update;
}

TEST(CatalogState, AWholeStateYieldsOnlyItsDifferences) {
  State state;
  state.Apply(UpdateOf(1, 0, {{"changed", ValueOf("1")}, {"deleted", ValueOf("1")}, {"kept", ValueOf("1")}}));
  const Changes changes = state.Apply(UpdateOf(2, 0, {{"changed", ValueOf("2")}, {"kept", ValueOf("1")}}));
  ASSERT_EQ(changes.size(), 2u);
  EXPECT_EQ(*changes.at("changed"), "2");
  EXPECT_EQ(changes.at("deleted"), nullptr);
  state.Apply(UpdateOf(3, 2, {{"changed", nullptr}, {"kept", nullptr}, {"unknown", nullptr}}));
  EXPECT_TRUE(state.entries.empty());
  EXPECT_EQ(state.bytes, 0u);
}

TEST(CatalogState, InvalidUpdatesAreRefused) {
  State state;
  state.Apply(UpdateOf(5, 0, {}));
  const proto::CatalogUpdate valid = UpdateOf(6, 5, {{"a", ValueOf("1")}, {"b", nullptr}});
  EXPECT_TRUE(state.Check(valid).ok());
  const std::vector<std::function<void(proto::CatalogUpdate&)>> faults = {
      [](auto& update) { update.mutable_version()->set_round(5); },
      [](auto& update) { update.mutable_version()->set_round(UINT64_MAX); },
      [](auto& update) { update.mutable_base()->set_round(4); },
      [](auto& update) { update.clear_base(); },
      [](auto& update) { update.clear_voters(); },
      [](auto& update) { update.mutable_voters(0)->set_token(0); },
      [](auto& update) { update.mutable_entries(0)->set_key("b"); },
      [](auto& update) { update.mutable_entries(0)->set_key(""); },
      [](auto& update) { update.mutable_entries(0)->mutable_value()->resize(kMaxStateBytes); }};
  for (size_t i = 0; i < faults.size(); ++i) {
    proto::CatalogUpdate update = valid;
    faults[i](update);
    EXPECT_FALSE(state.Check(update).ok()) << i;
  }
}

TEST(CatalogProtocol, OnlyMembersOfTheSameClusterAreHeard) {
  MemoryHost host;
  int sent = 0;
  host.clock = [] { return 0; };
  host.send = [&](const std::string&, const std::string&) { ++sent; };
  Protocol protocol({}, TopologyOf({"a", "b"}), 1, &host);
  proto::CatalogMessage message;
  *message.mutable_update() = UpdateOf(1, 0, {{"k", ValueOf("v")}});
  message.set_wants_status(true);
  message.mutable_status()->set_token(1);
  message.mutable_status()->set_cluster("another");
  protocol.Receive("b", message.SerializeAsString());
  message.mutable_status()->set_cluster("cluster");
  protocol.Receive("stranger", message.SerializeAsString());
  protocol.Receive("b", "\xff garbage");
  EXPECT_EQ(sent, 0);
  EXPECT_TRUE(host.entries.empty());
  protocol.Receive("b", message.SerializeAsString());
  EXPECT_EQ(host.entries.size(), 1u);
}

TEST(CatalogCompactUpdateTest, CarriesOnlyTheChangesAmongTwoThousandVoters) {
  State base;
  base.version = {1, 1};
  for (uint64_t n = 1; n <= 2000; ++n) base.voters[std::string(36, 'a') + std::to_string(1000 + n)] = n;
  base.former_voters = {{"former", 1}};
  Voters next = base.voters;
  next.erase(next.begin());
  next.begin()->second = 5000;
  next["new"] = 5001;
  for (const Voters& former : {Voters(), base.voters, base.former_voters}) {
    proto::CatalogUpdate update;
    base.version.Write(update.mutable_base());
    Ballot{2, 1}.Write(update.mutable_version());
    WriteVoters(next, former, &update);
    EXPECT_EQ(base.Check(update), absl::OkStatus());
    proto::CatalogCompactUpdate compact = base.Compact(update);
    EXPECT_LT(compact.ByteSizeLong(), 200u);
    EXPECT_TRUE(base.Expand(compact).value().SerializeAsString() == update.SerializeAsString());
    compact.mutable_update()->clear_base();
    EXPECT_FALSE(base.Expand(compact).has_value());
  }
}

}  // namespace
}  // namespace skein::bus::catalog
