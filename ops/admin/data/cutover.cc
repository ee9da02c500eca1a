#include "ops/admin/data/cutover.h"

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

using std::chrono::milliseconds;

// Catches up until the rest is small, so that the pause is short and not in vain.
absl::Status Approach(Mirror& mirror, Target& target, milliseconds timeout) {
  constexpr int kMaxRounds = 10;
  Clock::duration took{};
  for (int round = 0; round < kMaxRounds; ++round) {
    const Clock::time_point start = Clock::now();
    RETURN_IF_ERROR(mirror.CatchUp(/*everything=*/true));
    RETURN_IF_ERROR(target.AwaitReplicas(timeout));
    took = Clock::now() - start;
    if (took < timeout / 4) return absl::OkStatus();
  }
  if (took < timeout) return absl::OkStatus();
  return absl::UnavailableError(fmt::format("catching up takes {}", DurationText(Seconds(took))));
}

absl::Status Pause(Primaries& source, milliseconds time) {
  return source.CallAll({"CLIENT", "PAUSE", std::to_string(time.count()), "WRITE"}).status();
}

}  // namespace

absl::StatusOr<Clock::duration> CutOver(Mirror& mirror, Primaries& source, Target& target,
                                        const CutoverLimits& limits) {
  const absl::Status changed = absl::UnavailableError("a failover, slot migration or flush has intervened");
  const absl::Status late = absl::UnavailableError(fmt::format("it took more than {} ms", limits.timeout.count()));
  RETURN_IF_ERROR(Approach(mirror, target, limits.timeout));
  if (!mirror.complete()) return changed;

  // The servers time the pause by a cached clock, so it may end a little early.
  const Clock::time_point start = Clock::now();
  const Clock::time_point deadline = start + limits.timeout * 9 / 10;
  RETURN_IF_ERROR(Pause(source, limits.timeout));
  RETURN_IF_ERROR(mirror.CatchUp(/*everything=*/true));
  RETURN_IF_ERROR(target.AwaitReplicas(std::chrono::duration_cast<milliseconds>(deadline - Clock::now())));
  RETURN_IF_ERROR(mirror.Survey());
  if (!mirror.complete()) return changed;
  if (Clock::now() >= deadline) return late;

  absl::Status status = Pause(source, limits.hold);
  const Clock::time_point end = Clock::now();
  if (status.ok() && end < deadline) return end - start;
  // The first pause may have ended before the second began.
  if (const absl::Status resumed = source.CallAll({"CLIENT", "UNPAUSE"}).status(); !resumed.ok()) {
    return absl::AbortedError(
        "the cutover failed, and the source may still be paused; run CLIENT UNPAUSE on its primaries: " +
        Message(resumed));
  }
  return status.ok() ? late : status;
}

}  // namespace skein::admin
