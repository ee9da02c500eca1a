// Applies CONFIG SET to the engine's options and to this node's record.
#ifndef SKEIN_BUS_ENGINE_SETTINGS_H_
#define SKEIN_BUS_ENGINE_SETTINGS_H_

#include <cstdint>

#include "bus/api/engine.h"
#include "bus/gossip/heartbeat.h"
#include "bus/gossip/pinger.h"
#include "bus/ownership/lease.h"
#include "bus/state/component.h"
#include "bus/state/own_state.h"

namespace skein::bus {

struct EngineSettingsParts : Component {
  EngineOptions& options_;
  const Pace& pace_;
  OwnState& own_;
  Dirty& dirty_;
  Lease& lease_;
  Pinger& pinger_;
  Heartbeats& heartbeats_;
};

class EngineSettings : private EngineSettingsParts {
 public:
  explicit EngineSettings(const EngineSettingsParts& parts) : EngineSettingsParts(parts) {}

  // If the record changes, the reply waits until it is on disk.
  void On(uint64_t request, const AnnounceCommand& c);
  void On(uint64_t request, const PlaceDatabasesCommand& c);
  void On(uint64_t request, const SettingsCommand& c);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_SETTINGS_H_
