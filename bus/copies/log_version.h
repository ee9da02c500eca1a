// Which copy of a shard's data is best. Elections, restarts, repairs and CLUSTER DOCTOR all decide that here.
//
// A copy has one log for each storage shard. The logs replicate independently, so they are compared one by one, and the
// best versions may be on different nodes. Pure functions.
#ifndef SKEIN_BUS_COPIES_LOG_VERSION_H_
#define SKEIN_BUS_COPIES_LOG_VERSION_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace skein::bus::copies {

// The content of a log. Logs that share a reign are identical up to the shorter of their two parts of it.
struct LogVersion {
  struct Reign {
    uint64_t id = 0;
    uint64_t epoch = 0;  // 0 if its records have no precedence over those of an earlier primary
    uint64_t bytes = 0;
  };
  std::vector<Reign> reigns = {};  // newest first; the oldest may be missing
  uint64_t first_epoch = 0;        // above 0 if a primary began this history after it had lost the shard's data

  bool empty() const { return reigns.empty(); }
};
// For logs of one shard of which only the last reign is known. Those with different reigns count as diverged.
LogVersion VersionOfTip(uint64_t reign, uint64_t epoch, uint64_t end);

// The records of one log or copy that another lacks. The side with the greater surplus is the better one.
struct Surplus {
  uint64_t later_epoch = 0;  // the highest of the reigns after the last common one
  uint64_t bytes = 0;

  auto operator<=>(const Surplus&) const = default;
};
// Nothing if the logs have no reign in common.
std::optional<Surplus> SurplusOf(const LogVersion& log, const LogVersion& other);
// Nothing unless the copies have logs, and these are related in every storage shard.
std::optional<Surplus> SurplusOf(std::span<const LogVersion> copy, std::span<const LogVersion> other);

// How a log relates to another.
enum class Relation : uint8_t {
  kIncluded,    // the other has all its records
  kExtends,     // it has all records of the other, and more
  kSupersedes,  // they have diverged, and it has the writes of a later primary
  kDiverges,    // they have diverged otherwise
  kUnrelated,
};
Relation Compare(const LogVersion& log, const LogVersion& other);
// For unrelated logs: whether this one began when a primary had lost the data that the other may still hold.
bool BeganAfterLoss(const LogVersion& log, const LogVersion& other);

// Another node's version of a log.
struct Offer {
  LogVersion log = {};
  bool may_supersede = false;  // the local log may discard divergent records to adopt it
};
// The index of the best offer, if any is better than `own`.
std::optional<size_t> ChooseSource(const LogVersion& own, std::span<const Offer> offers);

// The sum of a copy's log positions. Of two replicas, the one with the higher offset has less to fetch from the other,
// so it stands for election first. It may still lack writes that the other has.
template <typename Positions>
uint64_t OffsetOf(const Positions& positions) {
  uint64_t offset = 0;
  for (const uint64_t position : positions) offset += position;
  return offset;
}

}  // namespace skein::bus::copies

#endif  // SKEIN_BUS_COPIES_LOG_VERSION_H_
