// How far an awaited copy trails the primary and the other copies, judged by the age of what it has not confirmed.
#ifndef SKEIN_BUS_QUORUM_COPY_LAG_H_
#define SKEIN_BUS_QUORUM_COPY_LAG_H_

#include <cstdint>
#include <vector>

#include "bus/state/ids.h"

namespace skein::bus::quorum {

// The synced LSN of each storage shard, followed by the number of a probe.
using Progress = std::vector<uint64_t>;

// False if the sizes differ.
bool Reaches(const Progress& progress, const Progress& goal);

// Measures how long a copy takes to reach successive target positions. Partial progress does not restart the clock.
class Lag {
 public:
  // `goal` is adopted if the previous one has been reached. Returns whether it was adopted.
  bool Update(const Progress& progress, const Progress& goal, int64_t now_ms);
  // For how long the present goal had been open at `seen_ms`; 0 if there is none.
  int64_t AgeMs(int64_t seen_ms) const;
  // For how long the previous goal was open, at least.
  int64_t took_ms() const { return took_ms_; }

 private:
  Progress goal_;  // empty: none
  int64_t since_ms_ = 0, open_ms_ = 0, took_ms_ = 0;
};

// Keeps copies out of the in-sync set for longer each time that they have delayed replies.
class Probation {
 public:
  void Add(const NodeId& node, int64_t now_ms, int64_t max_ms);
  bool Bars(const NodeId& node, int64_t now_ms) const;

 private:
  struct Entry {
    NodeId node;
    int64_t duration_ms, until_ms;
  };
  std::vector<Entry> entries_;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_COPY_LAG_H_
