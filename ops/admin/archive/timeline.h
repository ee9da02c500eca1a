// Which times the chains of a cluster can restore, and from which chain each slot comes. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "ops/admin/archive/slot_history.h"

namespace skein::admin {

// Describes which records a restore replays from one chain.
struct ChainPlan {
  const Chain* chain = nullptr;
  // By slot: effects are replayed up to this LSN, at which the slot left the shard. 0: another chain has the slot.
  std::vector<Lsn> limits;
  // By storage shard: the records before this LSN are replayed regardless of time, because they import slots or
  // precede a clock step.
  std::vector<Lsn> floors;
  // By storage shard: the records from this LSN on are never replayed, because they follow a clock step.
  std::vector<Lsn> ceilings;
  // Between a log's floor and its ceiling, replay stops before the first record that is later than this time.
  UnixMillis time = 0;
  UnixMillis segment_time = 0;  // `time`, converted by Chain::SegmentTime
};
// The plan that replays all records of all slots.
ChainPlan WholeChain(const Chain& chain);

class Timeline {
 public:
  // The chains outlive this object and its plans.
  explicit Timeline(std::span<const Chain> chains);

  // The periods up to `now` in which every slot is covered, oldest first.
  std::vector<Period> Restorable(UnixMillis now = INT64_MAX) const;
  // The time of the newest state that is covered, or 0. It does not depend on this machine's clock.
  UnixMillis Latest() const;
  Slots Uncovered(UnixMillis time) const;
  // Nothing if a slot is not covered at that time.
  std::optional<std::vector<ChainPlan>> Plan(UnixMillis time) const;

 private:
  // Slots that have always changed hands together.
  struct Group {
    std::vector<int> slots;
    std::vector<SlotHistory::Change> changes;
  };

  const std::span<const Chain> chains_;
  const std::vector<std::vector<Era>> eras_;
  std::vector<Group> groups_;
  std::vector<Period> covered_;
};

// Returns the time from which history must be kept so that `milliseconds` of restorable time remain. Returns 0 if less
// time than that is restorable.
UnixMillis RetentionCutoff(const std::vector<Period>& restorable, int64_t milliseconds);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_
