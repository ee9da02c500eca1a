// Which times the chains of a cluster can restore, and from which chain each slot comes. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "ops/admin/archive/chain.h"

namespace skein::admin {

// Includes both ends.
struct Period {
  UnixMillis from = 0, until = 0;
  bool operator==(const Period&) const = default;
};

// What to take from one chain.
struct ChainPlan {
  const Chain* chain = nullptr;
  // By slot: effects are replayed up to this LSN, at which the slot left the shard. 0: another chain has the slot.
  std::vector<Lsn> limits;
  // By storage shard: the records before this LSN are replayed regardless of time, because they import slots.
  std::vector<Lsn> floors;
};

class Timeline {
 public:
  // The chains outlive this object and its plans.
  explicit Timeline(std::span<const Chain> chains);

  // The periods in which every slot is covered, oldest first.
  std::vector<Period> Restorable() const;
  // Nothing if a slot is not covered at that time.
  std::optional<std::vector<ChainPlan>> Plan(UnixMillis time) const;

 private:
  // A period in which a chain has one role for a slot.
  struct Tenure {
    const Chain* chain;
    SlotRole role;
    Period period;
    Lsn first, limit;
    bool exact_gain, exact_loss;
  };
  // A period in which a slot can be restored from `owner`.
  struct Cover {
    Period period;
    const Tenure* owner;
    bool in_transit;  // the owner has lost it, and the next one has not gained it yet
  };

  void AddChain(const Chain& chain);
  std::vector<Cover> Covers(int slot) const;

  std::vector<std::vector<Tenure>> tenures_;  // by slot
};

// The time before which nothing is needed to keep `milliseconds` of restorable time. 0 if there is not that much.
UnixMillis RetentionCutoff(const std::vector<Period>& restorable, int64_t milliseconds);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_TIMELINE_H_
