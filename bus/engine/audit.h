// Checks that an engine has saved and published every change, or has scheduled that. A check rebuilds the whole state
// and topology, so only tests and the simulator use it.
#ifndef SKEIN_BUS_ENGINE_AUDIT_H_
#define SKEIN_BUS_ENGINE_AUDIT_H_

#include "absl/status/status.h"
#include "bus/api/engine.h"

namespace skein::bus {

class EngineAudit {
 public:
  // Call with every effect of the engine.
  void Observe(const Effect& effect);
  // Call between steps, with an engine from Engine::Create. The error names what is outdated.
  absl::Status Check(const Engine& engine) const;

 private:
  StatePtr saved_;
  TopologyPtr published_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_AUDIT_H_
