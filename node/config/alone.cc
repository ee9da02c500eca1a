#include "node/config/alone.h"

#include "bus/runtime/state_file.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::node {

bool AloneWithoutSlots(const Config& config) {
  if (!config.cluster_enabled || !config.cluster_seeds.empty()) return false;
  const auto state = bus::LoadState(bus::StatePath(config.dir, config.cluster_config_file));
  if (!state.ok()) return false;  // a start refuses it with a better reason
  if (*state == nullptr) return !config.cluster_bootstrap;
  proto::NodeRecord own;
  return (*state)->nodes().empty() && own.ParseFromString((*state)->own_record()) && own.slot_ranges().empty() &&
         own.slot_bitmap().empty();
}

}  // namespace skein::node
