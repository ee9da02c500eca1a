// The last hour of every member's load, for the console's charts. Used by the HTTP thread only.
//
// Each console samples all members, so it keeps the history of one that has failed. The interval grows with the
// cluster, which keeps a node's requests per second and its memory independent of the cluster's size.
#ifndef SKEIN_NODE_HTTP_LOAD_HISTORY_H_
#define SKEIN_NODE_HTTP_LOAD_HISTORY_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/http/member_status_cache.h"
#include "node/util/json.h"

namespace skein::node {

// All `now_ms` are CLOCK_MONOTONIC.
class LoadHistory {
 public:
  // `inquire` and `wake` as for MemberStatusCache.
  LoadHistory(MemberStatusCache::Inquire inquire, std::function<void()> wake, int64_t now_ms);

  bool IsDue(int64_t now_ms) const { return now_ms >= due_ms_; }
  // Asks these members, and records a sample once they have answered or are late. Call it while IsDue: after each
  // `wake`, and at least once a second.
  void Collect(const std::vector<std::string>& ids, int64_t now_ms);
  // The body of /history.json (console/types.js).
  std::string ToJson(int64_t now_ms, int64_t unix_ms) const;

 private:
  struct Reading {
    std::string id;
    bool replica;
    uint64_t keys, memory, clients, behind;
    uint64_t uptime_ms, commands, bytes_in, bytes_out, cpu_ms;  // since the node started
  };
  struct Sample {
    int64_t at_ms;
    int64_t interval_ms;            // until the next is due
    std::vector<Reading> readings;  // sorted by ID
  };

  static void AddRates(const Reading& reading, const Sample& previous, int64_t at_ms, Json* json);

  MemberStatusCache statuses_;
  int64_t due_ms_;
  std::optional<int64_t> collecting_since_ms_;
  std::deque<Sample> samples_;  // oldest first
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_LOAD_HISTORY_H_
