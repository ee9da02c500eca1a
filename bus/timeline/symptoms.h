// Entries about this node's clients. One outage can affect the clients of every node, so each node waits for its turn,
// and stays silent if enough others have reported by then.
#ifndef SKEIN_BUS_TIMELINE_SYMPTOMS_H_
#define SKEIN_BUS_TIMELINE_SYMPTOMS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "bus/timeline/entry_set.h"

namespace skein::bus::timeline {

class Symptoms {
 public:
  // An entry is dropped if the timeline already has this many such entries from the preceding kPeriodMs.
  static constexpr size_t kEnough = 16;
  static constexpr int64_t kPeriodMs = 10'000;

  void Add(Draft draft, int64_t due_ms);
  // Appends the entries that are due. `unix_ms` is the cluster's time. Returns when it must be called again.
  int64_t Tick(const EntrySet& entries, int64_t now_ms, int64_t unix_ms, std::vector<Draft>* out);

 private:
  struct Pending {
    Draft draft;
    int64_t due_ms;
  };

  std::deque<Pending> pending_;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_SYMPTOMS_H_
