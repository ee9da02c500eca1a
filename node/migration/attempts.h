// Keeps a delayed request of a key-by-key migration from taking effect after a later one (KEY_BY_KEY.md).
#ifndef SKEIN_NODE_MIGRATION_ATTEMPTS_H_
#define SKEIN_NODE_MIGRATION_ATTEMPTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "storage/base/mutex.h"

namespace skein::node {

// The entry for `slot`, or null.
const bus::SlotMove* FindMove(const std::vector<bus::SlotMove>& moves, uint16_t slot);

// One try of a source to store or delete keys at the target. It is sent on a single connection.
struct MigrateAttempt {
  uint64_t fence = 0;  // see bus::SlotMove
  uint64_t number = 0;

  // Has a higher number than all earlier attempts of this process. Any thread.
  static MigrateAttempt Next(uint64_t fence);
  static std::optional<MigrateAttempt> Parse(std::string_view fence, std::string_view number);
};

// The target's side. Thread-safe.
class AttemptFence {
 public:
  // Whether a request may change keys of `slot`. Call it under the lock with which they are changed, and with the
  // node's newest topology. A request without an attempt is admitted unless a governed shard imports the slot.
  absl::Status Admit(const bus::Topology& topology, uint16_t slot, const std::optional<MigrateAttempt>& attempt);

 private:
  storage::Mutex mutex_;
  // By slot. It need not be saved, because the next primary has another fence.
  std::map<uint16_t, MigrateAttempt> latest_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_ATTEMPTS_H_
