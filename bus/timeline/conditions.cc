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

void Conditions::OnTopology(const Topology& topology, int64_t now_ms, int64_t unix_ms) {
  ++topologies_;
  delay_ms_ = RecordingDelay(topology);
  // Topologies list the other members in the order of their IDs, so the hint saves each search.
  auto hint = members_.begin();
  for (const TopologyNode& node : topology.nodes) {
    if (node.myself || node.handshake) continue;
    if (hint == members_.end() || hint->second.identity != node.identity) hint = members_.try_emplace(hint, node.id());
    WatchMember(node, &hint++->second, now_ms);
  }
  std::erase_if(members_, [&](const auto& listed) {
    const Member& member = listed.second;
    if (member.listed_in == topologies_) return false;
    const Entry::Node named = member.Describe();
    const std::string text = named.name() + " was removed from the cluster.";
    auto entry = std::make_shared<const Entry>(MakeEntry(Section::kMembers, "leave", named, text));
    Note(AbsenceOf(listed.first), {std::move(entry), {}, /*begins=*/true}, now_ms);
    return true;
  });
  WatchSlots(topology, now_ms, unix_ms);
  WatchCluster(topology, now_ms);
}

Entry::Node Conditions::Member::Describe() const {
  TopologyNode node;
  node.identity = identity;
  node.port = port;
  return Named(node);
}

Entry Conditions::Member::DescribeHealth() const {
  const bool down = health == Health::kDown;
  const Entry::Node named = Describe();
  const std::string text = fmt::format("{}{}{} {}.", named.name(), identity->zone.empty() ? "" : " in zone ",
                                       identity->zone, down ? "was marked as failed" : "is back");
  Entry entry = MakeEntry(Section::kFailures, down ? "fail" : "return", named, text);
  entry.set_warning(down);
  return entry;
}

void Conditions::WatchMember(const TopologyNode& node, Member* member, int64_t now_ms) {
  member->listed_in = topologies_;
  if (member->identity != node.identity) member->identity = node.identity;
  member->port = node.client_port(/*tls=*/false);
  const Health health = node.fail ? Health::kDown : node.reachable() ? Health::kUp : member->health;
  if (std::exchange(member->health, health) == health) return;
  Note(StableHash("failed " + node.id()), {nullptr, *member, /*begins=*/node.fail}, now_ms);
}

void Conditions::WatchCluster(const Topology& topology, int64_t now_ms) {
  if (cluster_ == Health::kUnknown && !topology.ok) return;  // this node is starting
  if (cluster_ == Health::kDown && slots_.awaits_copy()) return;
  const Health health = topology.ok ? Health::kUp : Health::kDown;
  if (std::exchange(cluster_, health) == health) return;
  const Entry::Node me = Named(topology.me());
  const std::string text = topology.ok ? fmt::format("The cluster is up again, as seen by {}.", me.name())
                                       : fmt::format("The cluster is down, as seen by {}: {}.", me.name(),
                                                     WithNames(topology, topology.why_not_ok));
  Entry entry = MakeEntry(Section::kOutages, "state", me, text);
  entry.set_warning(!topology.ok);
  Note(OutageCondition(), {std::make_shared<const Entry>(std::move(entry)), {}, /*begins=*/!topology.ok}, now_ms);
}

void Conditions::WatchSlots(const Topology& topology, int64_t now_ms, int64_t unix_ms) {
  std::vector<Draft> drafts;
  slots_.OnTopology(topology, now_ms, unix_ms, &drafts);
  for (Draft& draft : drafts) {
    const auto entry = std::make_shared<const Entry>(std::move(draft.entry));
    Note(entry->condition(), {entry, {}, entry->begins()}, now_ms + (entry->begins() ? SlotOutages::kShortestMs : 0));
    changes_[entry->condition()].noticed_ms = draft.mono_ms;
  }
}

void Conditions::Note(uint64_t condition, Change change, int64_t now_ms) {
  change.noticed_ms = now_ms;
  change.due_ms = now_ms + delay_ms_;
  changes_[condition] = std::move(change);
  first_due_ms_ = std::min(first_due_ms_, now_ms + delay_ms_);
  compared_.reset();
}

void Conditions::DropRecorded(const EntrySet& entries) {
  for (const auto& [condition, begins] : entries.Conditions()) {
    const auto change = changes_.find(condition);
    if (change != changes_.end() && change->second.begins == begins) changes_.erase(change);
  }
}

int64_t Conditions::Tick(const EntrySet& entries, int64_t now_ms, std::vector<Draft>* out) {
  if (!changes_.empty() && std::exchange(compared_, entries.digest()) != entries.digest()) DropRecorded(entries);
  if (!changes_.empty() && now_ms < first_due_ms_) return first_due_ms_;
  first_due_ms_ = INT64_MAX;
  std::erase_if(changes_, [&](const auto& noted) {
    const Change& change = noted.second;
    // Without any entry, the beginning may still be on its way from the file or a peer.
    if (now_ms < change.due_ms) {
      first_due_ms_ = std::min(first_due_ms_, change.due_ms);
      return false;
    }
    const uint32_t section =
        change.entry != nullptr ? change.entry->section() : static_cast<uint32_t>(Section::kFailures);
    if (!change.begins && entries.Latest(section, noted.first) == nullptr) return true;
    Entry entry = change.entry != nullptr ? *change.entry : change.member.DescribeHealth();
    entry.set_condition(noted.first);
    entry.set_begins(change.begins);
    out->push_back({std::move(entry), change.noticed_ms});
    return true;
  });
  return first_due_ms_;
}

}  // namespace skein::bus::timeline
