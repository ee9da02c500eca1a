// Divides chains at the steps of their primaries' clocks, so that a time names one position in a shard's log. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_ERAS_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_ERAS_H_

#include <algorithm>
#include <span>
#include <vector>

#include "ops/admin/archive/chain.h"

namespace skein::admin {

// Includes both ends.
struct Period {
  UnixMillis from = 0, until = 0;

  bool empty() const { return from > until; }
  bool Includes(UnixMillis time) const { return from <= time && time <= until; }
  Period Overlap(Period other) const { return {std::max(from, other.from), std::min(until, other.until)}; }
  bool operator==(const Period&) const = default;
};

// A part of a chain in which the clock was not set.
struct Era {
  const Chain* chain;
  size_t index;   // the number of clock steps before this era
  Period period;  // the restore times that resolve to this era

  // The clock steps that begin and end this era. They are null at the start and the end of the chain.
  const ClockStep* opening() const { return index == 0 ? nullptr : &chain->steps[index - 1]; }
  const ClockStep* closing() const { return index == chain->steps.size() ? nullptr : &chain->steps[index]; }
};

// Returns, for each chain and in order, the eras whose period is not empty. The period is empty if the era's clock is
// known to have been wrong. A time that a shard's clock has shown twice belongs to the later era.
std::vector<std::vector<Era>> ErasOf(std::span<const Chain> chains);
// Returns the latest restore time for which this chain may be needed.
UnixMillis LastTimeOf(const Chain& chain);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_ERAS_H_
