#include "node/migration/attempts.h"

#include <algorithm>
#include <atomic>
#include <string>

#include "absl/strings/numbers.h"

namespace skein::node {

const bus::SlotMove* FindMove(const std::vector<bus::SlotMove>& moves, uint16_t slot) {
  const auto found = std::ranges::find(moves, slot, &bus::SlotMove::slot);
  return found == moves.end() ? nullptr : &*found;
}

MigrateAttempt MigrateAttempt::Next(uint64_t fence) {
  static std::atomic<uint64_t> last{0};
  return {fence, ++last};
}

std::optional<MigrateAttempt> MigrateAttempt::Parse(std::string_view fence, std::string_view number) {
  MigrateAttempt attempt;
  const bool numbers =
      absl::SimpleAtoi(std::string(fence), &attempt.fence) && absl::SimpleAtoi(std::string(number), &attempt.number);
  return numbers && attempt.fence != 0 ? std::optional(attempt) : std::nullopt;
}

absl::Status AttemptFence::Admit(const bus::Topology& topology, uint16_t slot,
                                 const std::optional<MigrateAttempt>& attempt) {
  const bus::SlotMove* const import = FindMove(topology.importing, slot);
  if (!attempt.has_value()) {
    if (import == nullptr || import->phase == bus::SlotMove::Phase::kUngoverned) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "an importing slot accepts keys only by MIGRATE without COPY, from an owner that is MIGRATING it");
  }
  if (import == nullptr || import->fence != attempt->fence) {
    return absl::FailedPreconditionError("this node does not import the slot from that primary");
  }
  const storage::MutexLock lock(&mutex_);
  MigrateAttempt& latest = latest_[slot];
  if (latest.fence == attempt->fence && latest.number > attempt->number) {
    return absl::FailedPreconditionError("the source has given up this attempt");
  }
  latest = *attempt;
  return absl::OkStatus();
}

}  // namespace skein::node
