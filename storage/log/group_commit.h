// Group commit: decides how long to delay an fsync so that it covers more writes.
//
// Under `appendfsync always`, a client gets its reply after a sync covers its record, and usually writes again soon. An
// immediate sync would cover only the few writes that arrived during the previous one, so syncs would dominate. There
// are two better strategies:
// - Wait for all clients. This is best when they write again in less time than a sync takes.
// - Wait for half of them, and serve the other half during the sync. This is best when the loop is the bottleneck.
// The expected volume is what the last sync covered plus what arrived during it. The wait is limited to a few times the
// duration of a sync. If less arrives, because clients pause or disconnect, waiting is suspended with exponential
// back-off.
#ifndef SKEIN_STORAGE_LOG_GROUP_COMMIT_H_
#define SKEIN_STORAGE_LOG_GROUP_COMMIT_H_

#include <chrono>
#include <optional>

#include "storage/base/types.h"

namespace skein::storage {

class GroupCommit {
 public:
  using Clock = std::chrono::steady_clock;

  struct Wait {
    Lsn until = 0;  // stop waiting when the log reaches this LSN
    Clock::time_point limit;
  };

  // Reports a sync that ended at `now`, lasted `took`, and covered the records from `before` to `durable`. `end` is the
  // current end of the log.
  void Synced(Lsn before, Lsn durable, Lsn end, Clock::duration took, Clock::time_point now);

  // What the next sync should wait for, given the log's `end`. Nullopt: sync at once.
  std::optional<Wait> Company(Lsn end, Clock::time_point now) const;

  // Reports that the wait ended at `now`, with the log at `end`.
  void Waited(Lsn end, Clock::time_point now);

 private:
  Wait wait_;
  bool all_ = true;  // the current wait is for all clients
  int halves_ = 0;   // remaining syncs that wait for half of them
  int passes_ = 0;   // remaining syncs that do not wait
  int penalty_ = 0;  // the back-off, from which a timeout sets passes_

  // Of the last sync.
  Lsn whole_ = 0;
  Lsn end_ = 0;
  Clock::duration took_{};
  Clock::time_point at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_GROUP_COMMIT_H_
