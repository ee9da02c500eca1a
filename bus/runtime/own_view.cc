#include "bus/runtime/own_view.h"

#include <algorithm>
#include <cstddef>

#include "proto/bus.pb.h"

namespace skein::bus {
namespace {
constexpr ptrdiff_t kMostEvents = 64;
}  // namespace

std::string OwnView(const Topology& topology, const ClusterEvents& events, bool details) {
  proto::NodeStatus account;
  account.set_cluster_ok(topology.ok);
  account.set_fail_reason(topology.why_not_ok);
  account.set_why_not_candidate(topology.why_not_candidate);
  if (!topology.state_file_error.empty()) account.set_state_file_error(topology.state_file_error);
  account.set_readmission_waits_for(topology.readmission_waits_for);
  for (const std::string& id : topology.quorum.slow) account.add_slow_replica(id);
  account.set_unreachable_primary(topology.quorum.unreachable);
  account.set_placed_snapshot(static_cast<uint32_t>(topology.quorum.placed_snapshot));
  for (const auto& [id, handicaps] : topology.quorum.unfit) {
    proto::NodeStatus::UnfitReplica* const replica = account.add_unfit_replica();
    replica->set_id(id);
    replica->set_handicaps(handicaps);
  }
  uint32_t members = 0, linked = 0;
  for (const TopologyNode& node : topology.nodes) {
    if (node.handshake || node.fail) continue;
    ++members;
    linked += node.link_up && !node.myself;
  }
  account.set_slots_assigned(topology.slots_assigned);
  account.set_second_cluster_node(topology.second_cluster_node);
  account.set_members(members);
  account.set_linked(linked);
  if (details) {
    const auto& all = events.events();
    for (auto event = all.end() - std::min(kMostEvents, std::ssize(all)); event != all.end(); ++event) {
      proto::RecentEvent* const recent = account.add_event();
      recent->set_unix_ms(event->unix_ms);
      recent->set_kind(EventKindName(event->kind));
      recent->set_times(event->times);
      recent->set_text(event->text);
    }
  }
  return account.SerializeAsString();
}

}  // namespace skein::bus
