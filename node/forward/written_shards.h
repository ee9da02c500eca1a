// The primaries that a client has written to, for WAIT and WAITAOF. Pure.
#ifndef SKEIN_NODE_FORWARD_WRITTEN_SHARDS_H_
#define SKEIN_NODE_FORWARD_WRITTEN_SHARDS_H_

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

inline constexpr char kWritesMayBeLost[] =
    "UNBLOCKED a primary failed or was replaced after the client wrote to it: those writes may be lost";

// A frozen primary cannot announce that it has been replaced, so this also checks which node owns its shard's slots.
inline bool IsCurrentPrimary(const bus::Topology& topology, const bus::TopologyNode& node) {
  const auto succeeds = [&](const bus::TopologyNode& other) {
    return other.slot_count != 0 && other.shard_id() == node.shard_id();
  };
  return node.primary && (node.slot_count != 0 || std::ranges::none_of(topology.nodes, succeeds));
}

class WrittenShards {
 public:
  struct Entry {
    std::string node_id;
    bool confirmed = false;  // a replica has all of the writes
    bool lost = false;       // the link to the node broke after a write
  };

  void Add(const std::string& node_id) {
    constexpr size_t kMaxEntries = 4096;
    const auto entry = std::ranges::find(entries_, node_id, &Entry::node_id);
    if (entry != entries_.end()) {
      entry->lost &= !std::exchange(entry->confirmed, false);
    } else if (entries_.size() < kMaxEntries) {
      entries_.push_back({node_id});
    } else {
      entries_.back() = {.node_id = node_id, .lost = true};
    }
  }
  void OnLost(std::string_view node_id) {
    for (Entry& entry : entries_) entry.lost |= entry.node_id == node_id;
  }
  void Confirm() {
    for (Entry& entry : entries_) entry.confirmed = true;
  }
  // Removes the nodes that can no longer confirm the client's writes. Returns false if any had unconfirmed writes.
  bool DropReplaced(const bus::Topology& topology) {
    bool confirmed = true;
    std::erase_if(entries_, [&](const Entry& entry) {
      const auto is_it = [&](const bus::TopologyNode& node) {
        return node.id() == entry.node_id && IsCurrentPrimary(topology, node);
      };
      const bool replaced = (entry.lost && !entry.confirmed) || std::ranges::none_of(topology.nodes, is_it);
      confirmed &= !replaced || entry.confirmed;
      return replaced;
    });
    return confirmed;
  }
  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_WRITTEN_SHARDS_H_
