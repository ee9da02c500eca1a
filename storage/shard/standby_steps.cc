#include "storage/shard/standby_steps.h"

#include <cstring>

#include "storage/base/murmur.h"
#include "storage/base/slot.h"

namespace skein::storage {
namespace {

void AppendStepNumber(uint64_t number, size_t size, std::string* out) {
  out->append(reinterpret_cast<const char*>(&number), size);
}

bool TakeStepNumber(std::string_view* bytes, size_t size, uint64_t* number) {
  if (bytes->size() < size) return false;
  *number = 0;
  std::memcpy(number, bytes->data(), size);
  bytes->remove_prefix(size);
  return true;
}

}  // namespace

void AppendStandbyStep(const StandbyStep& step, std::string* out) {
  AppendStepNumber(step.slot, 2, out);
  AppendStepNumber(step.from, 8, out);
  AppendStepNumber(step.to, 8, out);
  AppendStepNumber(step.effects.size(), 8, out);
  AppendStepNumber(step.partial ? 1 : 0, 1, out);
  out->append(step.effects);
}

std::optional<StandbyStep> TakeStandbyStep(std::string_view* bytes) {
  uint64_t slot = 0, from = 0, to = 0, size = 0, partial = 0;
  const bool whole = TakeStepNumber(bytes, 2, &slot) && TakeStepNumber(bytes, 8, &from) &&
                     TakeStepNumber(bytes, 8, &to) && TakeStepNumber(bytes, 8, &size) &&
                     TakeStepNumber(bytes, 1, &partial) && size <= bytes->size();
  if (!whole || slot >= kSlots || to == 0 || to == from || partial > 1) return std::nullopt;
  const StandbyStep step{static_cast<uint16_t>(slot), partial == 1, from, to, bytes->substr(0, size)};
  bytes->remove_prefix(size);
  return step;
}

void AppendStepOutcome(std::optional<uint64_t> position, uint64_t to, std::string* out) {
  out->push_back(!position ? '-' : *position == to ? '+' : '=');
  if (position && *position != to) AppendStepNumber(*position, 8, out);
}

bool TakeStepOutcome(std::string_view* bytes, uint64_t to, std::optional<uint64_t>* position) {
  uint64_t kind = 0;
  if (!TakeStepNumber(bytes, 1, &kind)) return false;
  position->reset();
  if (kind == '+') *position = to;
  return kind == '+' || kind == '-' || (kind == '=' && TakeStepNumber(bytes, 8, &position->emplace()));
}

uint64_t PositionDigest(uint16_t slot, uint64_t id) {
  return MurmurHash64A({reinterpret_cast<const char*>(&id), sizeof(id)}, slot);
}

}  // namespace skein::storage
