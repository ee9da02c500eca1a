#include "node/api/confine.h"

#include <vector>

namespace skein::node {

uint16_t RoutedSlot(const Call& call) {
  if (call.first_key != nullptr) return storage::SlotIn(call.caller.db, call.first_key->slot);
  thread_local std::vector<uint32_t> positions;
  if (!FindKeys(*call.spec, call.argv, &positions) || positions.empty()) return storage::kNoSlot;
  return storage::KeySlot(call.caller.db, call.argv[positions[0]]);
}

}  // namespace skein::node
