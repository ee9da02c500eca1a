// Decides whether a node's clients are failing or waiting, from what the loops report. INFO, the doctor and the
// timeline all show its verdict. Any thread may use it. Times are CLOCK_MONOTONIC.
#ifndef SKEIN_NODE_STATS_CLIENT_HEALTH_H_
#define SKEIN_NODE_STATS_CLIENT_HEALTH_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "node/stats/client_errors.h"
#include "proto/bus.pb.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ClientHealth {
 public:
  static constexpr size_t kMaxCodes = 24;
  // Shorter waits for a commit are ignored.
  static constexpr int64_t kSlowCommitMs = 500;

  void NoteFailures(const ClientError& error, uint64_t count, int64_t now_ms);
  // Reports that a reply has waited `wait_ms` for its commit, and is still waiting.
  void NoteCommitWait(int64_t wait_ms, bool own_disk, int64_t now_ms);
  void Reset();

  proto::ClientTrouble Trouble(int64_t now_ms) const;

 private:
  // A series of failures with one code.
  struct Episode {
    bool passing = false;
    std::string example;
    uint64_t count = 0;
    int64_t began_ms = 0, last_ms = 0, longest_gap_ms = 0;

    // A failure after a longer pause begins a new episode.
    int64_t max_gap_ms() const;
    bool IsTrouble(int64_t now_ms) const;
  };
  // A series of long waits, with the details of the latest.
  struct Delay {
    int64_t began_ms = 0, last_ms = 0, wait_ms = 0;
    bool own_disk = false;
  };

  mutable storage::Mutex mutex_;
  std::map<std::string, Episode> episodes_ ABSL_GUARDED_BY(mutex_);  // by code
  Delay delay_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_CLIENT_HEALTH_H_
