#include "ops/admin/archive/coverage.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/archive/timeline.h"

namespace skein::admin {

CoverageWatch::CoverageWatch(const Follower* follower, Output* output)
    : follower_(follower), output_(output), ends_(ChainEnds()), latest_(Timeline(follower->chains()).Latest()) {}

std::vector<UnixMillis> CoverageWatch::ChainEnds() const {
  std::vector<UnixMillis> ends;
  for (const Chain& chain : follower_->chains()) ends.push_back(chain.until);
  return ends;
}

std::optional<UnixMillis> CoverageWatch::Update(UnixMillis now) {
  constexpr UnixMillis kWarnAfterMs = 10'000;
  if (const std::vector<UnixMillis> before = std::exchange(ends_, ChainEnds()); before == ends_) return std::nullopt;
  const Timeline timeline(follower_->chains());
  const UnixMillis previous = std::exchange(latest_, timeline.Latest());
  if (latest_ > previous) {
    if (!std::exchange(following_, true)) output_->Say("Following; all slots are being archived.");
    warned_ = false;
  } else if (const std::vector<Chain> open = follower_->OpenChains(); !open.empty() && latest_ != 0 && !warned_) {
    const UnixMillis reached = std::ranges::min_element(open, {}, &Chain::until)->until;
    if (reached - latest_ > kWarnAfterMs) {
      output_->Warn(
          fmt::format("warning: no time after {} can be restored yet, because the archive lacks the slots {}; "
                      "check their primaries, and finish or cancel their migrations",
                      ops::TimeText(latest_), RangesText(timeline.Uncovered(reached))));
      warned_ = true;
      following_ = false;
    }
  }
  const std::vector<Period> past = timeline.Restorable(now);
  return past.empty() ? std::nullopt : std::optional(past.back().until);
}

}  // namespace skein::admin
