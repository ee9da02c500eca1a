#include "node/migration/member_memory.h"

#include <algorithm>
#include <memory>

#include "bus/state/limits.h"
#include "gtest/gtest.h"
#include "proto/bus.pb.h"

namespace skein::node {
namespace {

TEST(MemberMemory, AsksEachOf2000NodesOnceWithinTheLimitOfTheBus) {
  constexpr size_t kGroups = 1000;
  const auto topology = std::make_unique<bus::Topology>();
  for (size_t i = 0; i < 2 * kGroups; ++i) {
    bus::TopologyNode& node = topology->nodes.emplace_back();
    node.SetIdentity({.id = std::to_string(i)});
    node.link_up = true;
    node.primary = i < kGroups;
    if (!node.primary) node.primary_index = static_cast<bus::NodeIndex>(i - kGroups);
  }
  std::map<std::string, std::function<void(const bus::OperatorReply&)>> open;
  MemberMemory members([&](const std::string& id, auto done) { open[id] = std::move(done); });
  size_t asked = 0;
  while (!std::ranges::all_of(members.OfAllGroups(*topology), &MemoryReport::current)) {
    ASSERT_FALSE(open.empty());
    ASSERT_LT(open.size(), bus::kMaxInquiries);
    asked += open.size();
    ASSERT_LE(asked, 2 * kGroups);
    for (const auto& [id, done] : std::exchange(open, {})) {
      proto::NodeStatus status;
      status.set_max_memory(std::stoul(id));
      done({bus::OperatorReply::Kind::kStatus, status.SerializeAsString(), 0});
    }
  }
  const GroupMemory last = members.OfAllGroups(*topology)[kGroups - 1].memory.value_or(GroupMemory());
  EXPECT_EQ(last.maxmemory, kGroups - 1);
  EXPECT_EQ(last.replica_maxmemory, 2 * kGroups - 1);
}

}  // namespace
}  // namespace skein::node
