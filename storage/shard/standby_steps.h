// The argument and the reply of STANDBY APPLY, which ops/admin/standby/README.md specifies. Pure.
#ifndef SKEIN_STORAGE_SHARD_STANDBY_STEPS_H_
#define SKEIN_STORAGE_SHARD_STANDBY_STEPS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::storage {

// Takes one slot from one position to the next. It has no effect if the slot is at any other position.
struct StandbyStep {
  uint16_t slot = 0;
  bool partial = false;       // see SlotPosition
  uint64_t from = 0, to = 0;  // values of SlotPosition::id
  std::string_view effects;   // like the body of a record in database 0; may be empty
};

void AppendStandbyStep(const StandbyStep& step, std::string* out);
// Removes the first step from *bytes. Returns nothing if it is malformed.
std::optional<StandbyStep> TakeStandbyStep(std::string_view* bytes);

// `position` is the slot's position after the step, or nothing if the node has postponed the step. `to` is
// StandbyStep::to.
void AppendStepOutcome(std::optional<uint64_t> position, uint64_t to, std::string* out);
[[nodiscard]] bool TakeStepOutcome(std::string_view* bytes, uint64_t to, std::optional<uint64_t>* position);

// The sum of these values identifies the positions of a set of slots.
uint64_t PositionDigest(uint16_t slot, uint64_t id);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STANDBY_STEPS_H_
