#include "bus/timeline/conditions.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "fmt/format.h"

namespace skein::bus::timeline {
namespace {

// A node that wakes from a pause has outdated beliefs for a moment.
constexpr int64_t kSettleMs = 200;
constexpr int64_t kTurnMs = 500;

// The node with the lowest ID has the first turn, and each later turn is for twice as many nodes.
int64_t RecordingDelay(const Topology& topology) {
  const auto before = std::ranges::count_if(topology.nodes, [&](const TopologyNode& node) {
    return IsPeer(node) && node.reachable() && node.id() < topology.me().id();
  });
  return kSettleMs + kTurnMs * static_cast<int64_t>(std::bit_width(static_cast<uint64_t>(before)));
}

}  // namespace

uint64_t AbsenceOf(const std::string& id) { return StableHash("absent " + id); }

void Conditions::OnTopology(const Topology& topology, int64_t now_ms) {
  ++topologies_;
  delay_ms_ = RecordingDelay(topology);
  for (const TopologyNode& node : topology.nodes) {
    if (!node.myself && !node.handshake) WatchMember(node, now_ms);
  }
  std::erase_if(members_, [&](const auto& listed) {
    const Member& member = listed.second;
    if (member.listed_in == topologies_) return false;
    const std::string text = member.node.name() + " was removed from the cluster.";
    Note(AbsenceOf(listed.first), /*begins=*/true, MakeEntry(Section::kMembers, "leave", member.node, text), now_ms);
    return true;
  });
  WatchCluster(topology, now_ms);
}

void Conditions::WatchMember(const TopologyNode& node, int64_t now_ms) {
  Member& member = members_[node.id()];
  member.listed_in = topologies_;
  member.node = Named(node);
  const Health health = node.fail ? Health::kDown : node.reachable() ? Health::kUp : member.health;
  if (std::exchange(member.health, health) == health) return;
  const std::string text = fmt::format("{}{}{} {}.", member.node.name(), node.zone().empty() ? "" : " in zone ",
                                       node.zone(), node.fail ? "was marked as failed" : "is back");
  Entry entry = MakeEntry(Section::kFailures, node.fail ? "fail" : "return", member.node, text);
  entry.set_warning(node.fail);
  Note(StableHash("failed " + node.id()), node.fail, std::move(entry), now_ms);
}

void Conditions::WatchCluster(const Topology& topology, int64_t now_ms) {
  if (cluster_ == Health::kUnknown && !topology.ok) return;  // this node is starting
  const Health health = topology.ok ? Health::kUp : Health::kDown;
  if (std::exchange(cluster_, health) == health) return;
  const Entry::Node me = Named(topology.me());
  const std::string text = topology.ok ? fmt::format("The cluster is up again, as seen by {}.", me.name())
                                       : fmt::format("The cluster is down, as seen by {}: {}.", me.name(),
                                                     WithNames(topology, topology.why_not_ok));
  Entry entry = MakeEntry(Section::kOutages, "state", me, text);
  entry.set_warning(!topology.ok);
  Note(OutageCondition(), !topology.ok, std::move(entry), now_ms);
}

void Conditions::Note(uint64_t condition, bool begins, Entry entry, int64_t now_ms) {
  entry.set_condition(condition);
  entry.set_begins(begins);
  changes_[condition] = {{std::move(entry), now_ms}, now_ms + delay_ms_};
}

int64_t Conditions::Tick(const EntrySet& entries, int64_t now_ms, std::vector<Draft>* out) {
  int64_t next_ms = INT64_MAX;
  std::erase_if(changes_, [&](const auto& noted) {
    const Change& change = noted.second;
    const bool begins = change.draft.entry.begins();
    const EntryPtr latest = entries.Latest(change.draft.entry.section(), noted.first);
    if (latest != nullptr && latest->begins() == begins) return true;
    // Without any entry, the beginning may still be on its way from the file or a peer.
    if (now_ms < change.due_ms) {
      next_ms = std::min(next_ms, change.due_ms);
      return false;
    }
    if (begins || latest != nullptr) out->push_back(change.draft);
    return true;
  });
  return next_ms;
}

}  // namespace skein::bus::timeline
