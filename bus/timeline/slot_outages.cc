#include "bus/timeline/slot_outages.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "bus/state/slots.h"
#include "fmt/format.h"

namespace skein::bus::timeline {
namespace {

// Takes the place of a first slot for the outage that a minority sees. One entry covers all its shards, because the
// observer may be the one that is cut off.
constexpr uint16_t kMinority = kSlots;

bool IsAlive(const TopologyNode& node) { return node.myself ? !node.fail : node.reachable(); }

const ShardConfiguration* ConfigurationOf(const Topology& topology, const TopologyNode& node) {
  const auto found = std::ranges::find(topology.quorum.groups, node.shard_id(), &ShardConfiguration::shard_id);
  return found == topology.quorum.groups.end() ? nullptr : &*found;
}

bool LacksCopy(const Topology& topology, const ShardConfiguration* configuration) {
  const auto lost = [&](NodeIndex node) { return node != kNobody && !IsAlive(topology.nodes[node]); };
  return configuration != nullptr && std::ranges::any_of(configuration->members, lost);
}

// A primary that returns without one of its in-sync copies serves only under a new configuration.
bool AwaitsCopy(const Topology& topology, const TopologyNode& owner, std::optional<uint64_t> number_at_loss) {
  const ShardConfiguration* const now = ConfigurationOf(topology, owner);
  return LacksCopy(topology, now) && now->number == number_at_loss;
}

Draft OutageDraft(uint16_t first_slot, const TopologyNode& owner, bool begins, const std::string& text, int64_t ms) {
  Entry entry = MakeEntry(Section::kOutages, "state", Named(owner), text);
  entry.set_warning(begins);
  entry.set_begins(begins);
  entry.set_condition(StableHash("slots", first_slot));
  return {std::move(entry), ms};
}

Draft EndOfOutage(uint16_t first_slot, const TopologyNode& owner, const std::vector<SlotRange>& slots, int64_t ms) {
  return OutageDraft(first_slot, owner, /*begins=*/false,
                     fmt::format("{} serves {} again.", Named(owner).name(), SlotList(slots)), ms);
}

int64_t UnansweredMs(const TopologyNode& node, int64_t unix_ms) {
  return node.ping_sent_ms == 0 ? 0 : std::max<int64_t>(0, unix_ms - node.ping_sent_ms);
}

int64_t SinceLatestLossMs(const Topology& topology, int64_t unix_ms) {
  std::optional<int64_t> ms;
  for (const TopologyNode& node : topology.nodes) {
    if (!IsAlive(node) && !node.handshake) ms = std::min(ms.value_or(INT64_MAX), UnansweredMs(node, unix_ms));
  }
  return ms.value_or(0);
}

// Those of the primaries that are lost, or that lack an in-sync copy and the majority that could remove it.
std::vector<SlotRange> UnservedSlots(const Topology& topology) {
  const auto alive = [&](NodeIndex node) { return node != kNobody && IsAlive(topology.nodes[node]); };
  SlotSet slots;
  for (const TopologyNode& node : topology.nodes) {
    if (!IsAlive(node)) slots |= ToSet(node.slots);
  }
  for (const ShardConfiguration& group : topology.quorum.groups) {
    if (alive(group.primary) && !std::ranges::all_of(group.members, alive) &&
        2 * std::ranges::count_if(group.voters, alive) <= std::ssize(group.voters)) {
      slots |= ToSet(topology.nodes[group.primary].slots);
    }
  }
  return ToRanges(slots);
}

Draft StartOfMinority(const Topology& topology, const std::vector<SlotRange>& slots, int64_t ms) {
  const std::string text = fmt::format(
      "No node serves {}, as seen by {}: it reaches only a minority of the nodes. If it is cut off, the others may "
      "still serve them.",
      SlotList(slots), Named(topology.me()).name());
  return OutageDraft(kMinority, topology.me(), /*begins=*/true, text, ms);
}

Draft EndOfMinority(const Topology& topology, int64_t ms) {
  const std::string text = fmt::format("A majority of the nodes is back, as seen by {}.", Named(topology.me()).name());
  return OutageDraft(kMinority, topology.me(), /*begins=*/false, text, ms);
}

}  // namespace

bool IsInMinority(const Topology& topology) {
  int64_t balance = 0;
  for (const TopologyNode& node : topology.nodes) {
    if (!node.handshake) balance += node.myself || (node.link_up && !node.pfail) ? 1 : -1;
  }
  return balance < 0;
}

void SlotOutages::OnTopology(const Topology& topology, int64_t now_ms, int64_t unix_ms, std::vector<Draft>* out) {
  const bool minority = IsInMinority(topology);
  if (const auto watched = shards_.find(kMinority); minority && watched != shards_.end()) {
    Shard& all = watched->second;
    if (!all.since_ms.has_value()) all.since_ms = now_ms - SinceLatestLossMs(topology, unix_ms);
    if (std::vector<SlotRange> lost = UnservedSlots(topology); !lost.empty() && lost != all.lost) {
      all.lost = std::move(lost);
      out->push_back(StartOfMinority(topology, all.lost, *all.since_ms));
    }
  } else if (!minority && topology.ok) {
    if (watched == shards_.end() || !watched->second.lost.empty()) out->push_back(EndOfMinority(topology, now_ms));
    shards_[kMinority] = {};
  }
  awaits_copy_ = false;
  // A primary that returns to a minority does not serve yet.
  for (auto it = shards_.begin(); !minority && it != shards_.end() && it->first != kMinority;) {
    auto& [slot, shard] = *it;
    const TopologyNode* const owner = topology.owner[slot] == kNobody ? nullptr : &topology.nodes[topology.owner[slot]];
    // The cluster's state is ok as soon as the primary no longer counts as failed, which may precede its link.
    if (owner != nullptr && !owner->fail && !shard.lost.empty() && AwaitsCopy(topology, *owner, shard.configuration)) {
      awaits_copy_ = true;
    } else if (owner != nullptr && IsAlive(*owner)) {
      if (!shard.lost.empty()) out->push_back(EndOfOutage(slot, *owner, shard.lost, now_ms));
      shard = {};
    }
    const bool first = owner != nullptr && !owner->slots.empty() && owner->slots.front().first == slot;
    it = first || !shard.lost.empty() ? std::next(it) : shards_.erase(it);
  }
  std::optional<absl::flat_hash_set<std::string_view>> answering;  // the IDs of shards; computed only if it is needed
  for (const TopologyNode& owner : topology.nodes) {
    if (owner.slots.empty()) continue;
    const uint16_t slot = owner.slots.front().first;
    if (IsAlive(owner)) {
      // The nodes that saw an outage begin may all have restarted since.
      if (minority || shards_.contains(slot) || LacksCopy(topology, ConfigurationOf(topology, owner))) continue;
      shards_.try_emplace(slot);
      if (!owner.myself) out->push_back(EndOfOutage(slot, owner, owner.slots, now_ms));
      continue;
    }
    const auto watched = shards_.find(slot);
    if (watched == shards_.end() || !watched->second.lost.empty()) continue;
    Shard& shard = watched->second;
    if (!shard.since_ms.has_value()) shard.since_ms = now_ms - UnansweredMs(owner, unix_ms);
    if (!answering.has_value()) {
      answering.emplace();
      for (const TopologyNode& node : topology.nodes) {
        if (IsAlive(node)) answering->insert(node.shard_id());
      }
    }
    // While another copy answers, only this node's link may be at fault, or a failover may be under way.
    if (minority || (!owner.fail && answering->contains(owner.shard_id()))) continue;
    shard.lost = owner.slots;
    if (const auto* const configuration = ConfigurationOf(topology, owner)) shard.configuration = configuration->number;
    const std::string text =
        fmt::format("No node serves {}, as seen by {}: their primary {} {}.", SlotList(owner.slots),
                    Named(topology.me()).name(), Named(owner).name(), owner.fail ? "has failed" : "is unreachable");
    out->push_back(OutageDraft(slot, owner, /*begins=*/true, text, *shard.since_ms));
  }
}

}  // namespace skein::bus::timeline
