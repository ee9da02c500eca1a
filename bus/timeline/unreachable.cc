#include "bus/timeline/unreachable.h"

#include <algorithm>
#include <utility>

#include "bus/timeline/conditions.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace skein::bus::timeline {
namespace {

// Time for a majority to confirm a failure, and for the other nodes of a lost host or zone to be missed.
constexpr int64_t kUnconfirmedMs = 1000;

bool IsOnlySuspected(const TopologyNode& node) { return node.pfail && !node.fail && !node.myself && !node.handshake; }

std::string UnreachableSubject(std::vector<std::string> names) {
  constexpr size_t kListed = 12;
  if (names.size() == 1) return names[0] + " is";
  std::ranges::sort(names);
  const std::string last = names.size() > kListed ? fmt::format("{} more", names.size() - kListed) : names.back();
  names.resize(std::min(names.size() - 1, kListed));
  return fmt::format("{} and {} are", fmt::join(names, ", "), last);
}

}  // namespace

void Unreachable::OnTopology(const Topology& topology, int64_t now_ms, int64_t delay_ms) {
  if (topology.ok) {
    noticed_.clear();
    return due_ms_.reset();
  }
  for (const TopologyNode& node : topology.nodes) {
    if (!IsOnlySuspected(node) || !noticed_.insert(node.id()).second) continue;
    noticed_ms_ = now_ms;
    due_ms_ = now_ms + kUnconfirmedMs + delay_ms;
  }
}

int64_t Unreachable::Tick(const Topology& topology, const EntrySet& entries, int64_t now_ms, std::vector<Draft>* out) {
  if (!due_ms_.has_value() || now_ms < *due_ms_) return due_ms_.value_or(INT64_MAX);
  due_ms_.reset();
  const EntryPtr outage = entries.Latest(static_cast<uint32_t>(Section::kOutages), OutageCondition());
  if (outage == nullptr) return INT64_MAX;
  // Observers that miss the same nodes during the same outage derive the same condition.
  uint64_t condition = outage->id();
  std::vector<std::string> names;
  for (const TopologyNode& node : topology.nodes) {
    if (!IsOnlySuspected(node)) continue;
    condition += StableHash(node.id());
    names.push_back(Named(node).name());
  }
  if (names.empty() || entries.Latest(outage->section(), condition) != nullptr) return INT64_MAX;
  const Entry::Node me = Named(topology.me());
  Entry entry =
      MakeEntry(Section::kOutages, "state", me,
                fmt::format("{} unreachable, as seen by {}.", UnreachableSubject(std::move(names)), me.name()));
  entry.set_warning(true);
  entry.set_condition(condition);
  entry.set_begins(true);
  out->push_back({std::move(entry), noticed_ms_});
  return INT64_MAX;
}

}  // namespace skein::bus::timeline
