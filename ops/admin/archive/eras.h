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
  size_t index;   // the number of steps before it
  Period period;  // the times that refer to it

  // The steps at its ends, or null at the ends of the chain.
  const ClockStep* opening() const { return index == 0 ? nullptr : &chain->steps[index - 1]; }
  const ClockStep* closing() const { return index == chain->steps.size() ? nullptr : &chain->steps[index]; }
};

// For each chain, the eras that have any times, in order. An era has none if its clock is known to have been wrong, and
// a time that a shard's clock has shown twice belongs to the later era.
std::vector<std::vector<Era>> ErasOf(std::span<const Chain> chains);
// No later time needs this chain.
UnixMillis LastTimeOf(const Chain& chain);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_ERAS_H_
