#include "bus/catalog/acceptor.h"

#include <cstdint>
#include <set>
#include <string>

#include "bus/catalog/host_testing.h"
#include "gtest/gtest.h"
#include "proto/catalog.pb.h"

namespace skein::bus::catalog {
namespace {

// Pushes the version with this round, which sets the key "user ROUND".
void PushRound(Acceptor* acceptor, uint64_t round) {
  proto::CatalogUpdate update;
  Ballot{round, 1}.Write(update.mutable_version());
  if (round > 1) Ballot{round - 1, 1}.Write(update.mutable_base());
  update.add_voters()->set_node(std::string(40, 'a'));
  update.mutable_voters(0)->set_token(1);
  update.add_entries()->set_key("user " + std::to_string(round));
  update.mutable_entries(0)->set_value("off");
  ASSERT_EQ(acceptor->Accept(update), absl::OkStatus());
}

TEST(CatalogAcceptorTest, AMissedVersionIsLateTogetherWithAllThatFollow) {
  MemoryHost host;
  Acceptor acceptor({}, &host);
  for (uint64_t round = 1; round <= 4; ++round) PushRound(&acceptor, round);
  EXPECT_TRUE(host.late.empty());
  acceptor.OnMissed({3, 1});
  EXPECT_EQ(host.late, (std::set<std::string>{"user 3", "user 4"}));
}

TEST(CatalogAcceptorTest, AMissedVersionIsLateAlsoAfterItHasLeftTheHistory) {
  MemoryHost host;
  Acceptor acceptor({}, &host);
  for (uint64_t round = 1; round <= 100; ++round) PushRound(&acceptor, round);
  acceptor.OnMissed({3, 1});
  EXPECT_TRUE(host.late.contains("user 3"));
}

}  // namespace
}  // namespace skein::bus::catalog
