// A replaced primary that has raised its epoch above that of its successor, as a voter sees it.
#include <gtest/gtest.h>

#include "bus/tests/group_rig.h"

namespace skein::bus {
namespace {

// `r` has replaced `a` in epoch 10. Then `a` has gained slot 5000 with epoch 11.
void ReplaceAndRaise(Group* group) {
  group->r.record.clear_primary_id();
  group->r.Claim(0, 4999, 10);
  group->r.record.set_elected_epoch(10);
  group->r.record.set_lease_ms(kTimeout);
  group->a.Claim(0, 5000, 11);
  group->a.record.set_lease_ms(kTimeout);
  for (const Peer* peer : {&group->r, &group->a}) group->rig.SendRecord(group->b, *peer);
  group->RunConfirmed(2 * kTimeout);
}

const std::string& OwnerOf(const Group& group, uint16_t slot) {
  const Topology& topology = group.rig.topology();
  return topology.nodes[topology.owner[slot]].id();
}

TEST(VoidClaims, ARaisedEpochWinsOnlyTheNewSlot) {
  Group group(Group::kOwner);
  ReplaceAndRaise(&group);
  EXPECT_EQ(OwnerOf(group, 0), group.r.hex());
  EXPECT_EQ(OwnerOf(group, 5000), group.a.hex());
}

TEST(VoidClaims, AReplicaOfTheReplacedPrimaryGetsNoVoteForThem) {
  Group group(Group::kOwner);
  ReplaceAndRaise(&group);
  group.Fail(group.a, group.b);
  EXPECT_EQ(group.Ask(group.Request(20), group.s), "STALE");
}

}  // namespace
}  // namespace skein::bus
