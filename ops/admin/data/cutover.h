// The end of an import: pauses the source's writes and lets the target catch up.
#ifndef SKEIN_OPS_ADMIN_DATA_CUTOVER_H_
#define SKEIN_OPS_ADMIN_DATA_CUTOVER_H_

#include <chrono>

#include "ops/admin/data/mirror.h"

namespace skein::admin {

struct CutoverLimits {
  std::chrono::milliseconds timeout;  // the longest pause that a failed attempt may cause
  std::chrono::seconds hold;          // how long the source stays paused after a successful one
};

// Requires mirror.complete(). On success the target and its replicas have every write that the source has acknowledged,
// and the result is the time from the start of the pause until then. After a failure, which is temporary if it is
// Unavailable, the source accepts writes again within the timeout, even if this process dies.
absl::StatusOr<Clock::duration> CutOver(Mirror& mirror, Primaries& source, Target& target, const CutoverLimits& limits);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_CUTOVER_H_
