// CLUSTER FORGET of a primary whose replica has not taken over.
#include <gtest/gtest.h>

#include "bus/state/limits.h"
#include "bus/tests/election_rig.h"

namespace skein::bus {
namespace {

// The parameter says whether the request arrives from another node instead of an operator.
class ForgettingAPrimary : public testing::TestWithParam<bool> {
 protected:
  ForgettingAPrimary() { ReportLoading(false); }

  void ReportLoading(bool loading) {
    proto::BusMessage m;
    m.mutable_ping()->set_seq(1);
    m.mutable_ping()->set_loading(loading);
    c_.rig.Receive(m, c_.r.in, c_.r.ip);
  }
  bool Forgets(const Peer& peer) {
    if (!GetParam()) return c_.rig.Do(ForgetCommand{peer.hex()}) == "OK";
    const size_t before = c_.rig.engine->sizes().nodes;
    proto::BusMessage m;
    m.mutable_forgotten()->set_id(peer.id());
    m.mutable_forgotten()->set_ttl_ms(kForgetMs);
    c_.rig.Receive(m, c_.b.in, c_.b.ip);
    return c_.rig.engine->sizes().nodes < before;
  }

  Cluster c_{/*owner=*/true};
};

TEST_P(ForgettingAPrimary, WaitsUntilItsReplicaHasTakenOver) {
  EXPECT_FALSE(Forgets(c_.a));
  c_.Fail(c_.a);
  EXPECT_FALSE(Forgets(c_.a));
  c_.r.record.clear_primary_id();
  c_.r.Claim(0, 4999, 9);
  c_.rig.SendRecord(c_.r, c_.r);
  EXPECT_TRUE(Forgets(c_.a));
}

TEST_P(ForgettingAPrimary, SucceedsAfterItsReplicaWasForgotten) {
  EXPECT_TRUE(Forgets(c_.r));
  EXPECT_TRUE(Forgets(c_.a));
}

TEST_P(ForgettingAPrimary, SucceedsIfItsReplicaHasIncompleteData) {
  ReportLoading(true);
  EXPECT_TRUE(Forgets(c_.a));
}

TEST_P(ForgettingAPrimary, SucceedsIfItsReplicaNeverStands) {
  c_.r.record.set_no_failover(true);
  c_.r.record.set_version(c_.r.record.version() + 1);
  c_.rig.SendRecord(c_.r, c_.r);
  EXPECT_TRUE(Forgets(c_.a));
}

INSTANTIATE_TEST_SUITE_P(ByGossip, ForgettingAPrimary, testing::Bool());

}  // namespace
}  // namespace skein::bus
