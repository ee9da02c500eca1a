// Keeps this node from getting data automatically while its access rules are weaker than a primary's.
#ifndef SKEIN_BUS_PLACEMENT_ACCESS_CHECK_H_
#define SKEIN_BUS_PLACEMENT_ACCESS_CHECK_H_

#include <cstdint>
#include <optional>
#include <string>

#include "bus/api/engine.h"
#include "bus/gossip/inquiries.h"
#include "bus/state/component.h"
#include "bus/state/own_state.h"

namespace skein::bus {

struct AccessCheckParts : Component {
  const EngineOptions& options_;
  OwnState& own_;
  Inquiries& inquiries_;
};

class AccessCheck : private AccessCheckParts {
 public:
  explicit AccessCheck(const AccessCheckParts& parts) : AccessCheckParts(parts) {}

  // False until both nodes have reported their rules, so call it repeatedly.
  bool MayCopyFrom(const Node& primary);
  // The same for slots without keys, by comparing with any reachable owner.
  bool MayTakeSlots();
  // Call on every tick. A node that has been refused keeps comparing, and leaves the place to other spare nodes
  // meanwhile.
  void Tend();

 private:
  void Ask();
  void Compare();
  void SetRefusal(std::string why);

  NodeId source_;
  int unanswered_ = 0;
  std::optional<std::string> own_status_, source_status_;
  int64_t next_ask_ms_ = 0, allowed_until_ms_ = 0;
  std::string refusal_;
  int64_t refused_since_ms_ = 0;
  bool withdrawn_ = false;  // this has cleared NodeRecord::may_form
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_ACCESS_CHECK_H_
