#include "node/sentinel/sentinel_view.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"

namespace skein::node {
namespace {

bool IsFailing(const bus::TopologyNode& node) { return !node.myself && (node.pfail || node.fail); }

std::string HostOf(const bus::TopologyNode& node, const AddressChoice& choice) {
  if (choice.hostname && !node.hostname().empty()) return node.hostname();
  const std::string& ip = node.announced_ip(choice.ipv6);
  return ip.empty() && node.myself ? choice.own_ip : ip;
}

// `group` is null unless write-commit quorum is in force.
void CountVoters(const bus::Topology& topology, const bus::ShardConfiguration* group, SentinelView* view) {
  const auto named = std::ranges::find(topology.electorates, topology.owner[0], &bus::NamedElectorate::primary);
  const std::vector<bus::NodeIndex> alone{topology.owner[0]};
  const auto& voters = group != nullptr ? group->voters : named != topology.electorates.end() ? named->voters : alone;
  view->voters = static_cast<uint32_t>(voters.size());
  for (const bus::NodeIndex voter : voters) {
    if (voter >= topology.nodes.size() || IsFailing(topology.nodes[voter])) continue;
    if (group != nullptr && std::ranges::count(group->abstaining, voter) != 0) continue;
    ++view->reached_voters;
    if (!topology.nodes[voter].cannot_save) ++view->usable_voters;
  }
}

bool SameInstance(const SentinelInstance& a, const SentinelInstance& b) {
  return a.node->id() == b.node->id() && a.host == b.host && a.port == b.port;
}

void AddFlagChange(std::string_view flag, bool before, bool now, const std::string& subject,
                   std::vector<SentinelEvent>* events) {
  if (before != now) events->push_back({fmt::format("{}{}", now ? '+' : '-', flag), subject});
}

void AddMemberChanges(std::string_view type, const std::vector<SentinelInstance>& before,
                      const std::vector<SentinelInstance>& now, std::string_view primary,
                      std::vector<SentinelEvent>* events) {
  for (const SentinelInstance& one : now) {
    const auto old = std::ranges::find_if(before, [&](const auto& other) { return SameInstance(one, other); });
    const std::string subject = fmt::format("{} {} {} {} @ {}", type, type == "slave" ? one.address() : one.node->id(),
                                            one.host, one.port, primary);
    AddFlagChange(type, old != before.end(), true, subject, events);
    AddFlagChange("sdown", old != before.end() && old->down, one.down, subject, events);
  }
}

}  // namespace

std::string SentinelInstance::address() const {
  return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port) : fmt::format("[{}]:{}", host, port);
}

SentinelView MakeSentinelView(const bus::Topology* topology, bool serving, const AddressChoice& choice) {
  SentinelView view;
  if (topology == nullptr || topology->owner[0] >= topology->nodes.size()) return view;
  const bus::TopologyNode& primary = topology->nodes[topology->owner[0]];
  view.primary = {&primary, HostOf(primary, choice), primary.announced_port(choice.tls),
                  primary.myself ? !serving : IsFailing(primary) || primary.no_address};
  const auto found = std::ranges::find(topology->quorum.groups, primary.shard_id(), &bus::ShardConfiguration::shard_id);
  const bus::ShardConfiguration* const group = found == topology->quorum.groups.end() ? nullptr : &*found;
  CountVoters(*topology, group, &view);

  const auto cost = [](const bus::TopologyNode& n) { return std::pair(n.traits.order(), UINT64_MAX - n.offset); };
  for (size_t index = 0; index < topology->nodes.size(); ++index) {
    const bus::TopologyNode& node = topology->nodes[index];
    const std::string host = HostOf(node, choice);
    if (node.handshake || node.no_address || node.successor != bus::kNobody || host.empty()) continue;
    if (const uint16_t port = node.identity->client.sentinel_port; port != 0 && !node.myself)
      view.sentinels.push_back({&node, host, port, IsFailing(node)});
    if (&node == &primary || node.shard_id() != primary.shard_id()) continue;
    // A replaced primary keeps that role until it returns.
    const bool down = IsFailing(node) || node.loading || node.primary;
    view.replicas.push_back({&node, host, node.announced_port(choice.tls), down});
    if (down || !node.link_up || node.traits.link_down || node.no_failover || node.leaving) continue;
    if (group != nullptr && std::ranges::count(group->members, static_cast<bus::NodeIndex>(index)) == 0) continue;
    if (view.candidate == nullptr || cost(node) < cost(*view.candidate)) view.candidate = &node;
  }
  return view;
}

std::vector<SentinelEvent> SentinelEventsBetween(const SentinelView& before, const SentinelView& now,
                                                 std::string_view primary_name) {
  std::vector<SentinelEvent> events;
  if (!now.primary.has_value()) return events;
  const auto describe = [&](const SentinelInstance& one) {
    return fmt::format("{} {} {}", primary_name, one.host, one.port);
  };
  const std::string primary = describe(*now.primary), subject = "master " + primary;
  const bool same = before.primary.has_value() && SameInstance(*before.primary, *now.primary);
  if (!before.primary.has_value()) {
    events.push_back({"+monitor", fmt::format("{} quorum {}", subject, now.majority())});
  } else if (!same) {
    if (before.primary->node->id() != now.primary->node->id()) {
      events.push_back({"+new-epoch", std::to_string(now.primary->node->config_epoch)});
      events.push_back({"+failover-end", "master " + describe(*before.primary)});
    }
    events.push_back(
        {"+switch-master", fmt::format("{} {} {}", describe(*before.primary), now.primary->host, now.primary->port)});
  }
  AddFlagChange("sdown", same && before.primary->down, now.primary->down, subject, &events);
  const bool failed = now.primary->node->fail;
  AddFlagChange("odown", same && before.primary->node->fail, failed,
                failed ? fmt::format("{0} #quorum {1}/{1}", subject, now.majority()) : subject, &events);
  // Sentinel announces every replica again after a switch, and node-redis relies on that.
  AddMemberChanges("slave", same ? before.replicas : std::vector<SentinelInstance>(), now.replicas, primary, &events);
  AddMemberChanges("sentinel", before.sentinels, now.sentinels, primary, &events);
  return events;
}

}  // namespace skein::node
