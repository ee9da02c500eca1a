#include "node/replication/wire/name_lookup.h"

#include <algorithm>
#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/wire/flow_dial.h"

namespace skein::node {

NameLookup::NameLookup(LoopReplication* loop)
    : resolver_(bus::SystemResolve, [node = &loop->node(), index = loop->index()](uint64_t id, bus::Resolved found) {
        node->Post(index, [id, found = std::move(found)](LoopReplication& home) { home.names().OnFound(id, found); });
      }) {}

void NameLookup::Find(const std::string& host, std::shared_ptr<FlowDial*> dial) {
  for (auto& [id, lookup] : lookups_) {
    if (lookup.host != host) continue;
    // Those that have given up meanwhile: the resolver may hang for long.
    std::erase_if(lookup.dials, [](const auto& waiting) { return *waiting == nullptr; });
    lookup.dials.push_back(std::move(dial));
    return;
  }
  const uint64_t id = next_++;
  lookups_[id] = {host, {std::move(dial)}};
  const absl::Status queued = resolver_.Resolve(id, host);
  if (!queued.ok()) OnFound(id, {{}, std::string(queued.message())});
}

void NameLookup::OnFound(uint64_t id, const bus::Resolved& found) {
  const auto node = lookups_.extract(id);
  if (node.empty()) return;
  for (const std::shared_ptr<FlowDial*>& dial : node.mapped().dials) {
    if (*dial != nullptr) (*dial)->OnResolved(found);
  }
}

}  // namespace skein::node
