// A node's side of the protocol, in memory.
#ifndef SKEIN_BUS_CATALOG_HOST_TESTING_H_
#define SKEIN_BUS_CATALOG_HOST_TESTING_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/topology.h"
#include "bus/catalog/host.h"
#include "glog/logging.h"

namespace skein::bus::catalog {

inline std::shared_ptr<const std::string> ValueOf(std::string text) {
  return std::make_shared<const std::string>(std::move(text));
}

class MemoryHost final : public Host {
 public:
  int64_t NowMs() override { return std::max(clock ? clock() : 0, blocked_until_ms); }
  void Send(const std::string& node_id, std::string message) override { send(node_id, std::move(message)); }
  absl::Status Save(const Saved& saved, const proto::CatalogRecord* added) override {
    if (disk_full) return absl::ResourceExhaustedError("the disk is full");
    blocked_until_ms = save_ms == 0 ? 0 : NowMs() + save_ms;
    if (added == nullptr) disk.clear();
    disk.push_back(added != nullptr ? *added : saved.Whole());
    return absl::OkStatus();
  }
  void Apply(const State& state, const Changes& changes, bool first) override {
    if (first) entries.clear();
    for (const auto& [key, value] : changes) {
      entries[key] = value;
      if (value == nullptr) entries.erase(key);
    }
    CHECK_EQ(entries.size(), state.entries.size());
    if (on_apply) on_apply(state);
  }
  void OnLate(const std::vector<std::string>& keys) override { late.insert(keys.begin(), keys.end()); }
  Contents OwnContents() override {
    Contents contents{.libraries = 1};
    for (const auto& [key, value] : entries) contents.users += std::hash<std::string>()(key + *value);
    return contents;
  }
  Entries OwnEntries() override { return entries; }

  // Returns the state that a restarted node would read from disk.
  Saved Load() const {
    Saved saved;
    for (const proto::CatalogRecord& record : disk) CHECK(saved.Replay(record).ok());
    return saved;
  }

  std::function<int64_t()> clock;
  std::function<void(const std::string&, std::string)> send;
  std::function<void(const State&)> on_apply;
  Entries entries;  // in effect
  std::set<std::string> late;
  std::vector<proto::CatalogRecord> disk;
  bool disk_full = false;
  int64_t save_ms = 0, blocked_until_ms = 0;  // Each save blocks the protocol's thread for `save_ms`.
};

// The first node's view of a cluster in which all are reachable.
inline Topology TopologyOf(const std::vector<std::string>& ids) {
  Topology topology;
  topology.cluster_id = "cluster";
  for (const std::string& id : ids) {
    TopologyNode& node = topology.nodes.emplace_back();
    node.SetIdentity({.id = id, .ip = id});
    node.link_up = true;
  }
  return topology;
}

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_HOST_TESTING_H_
