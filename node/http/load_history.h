// Samples the load of every member for the console's charts. Used by the HTTP thread only.
//
// Each console samples all members, so the history of a failed member remains available. The sampling interval grows
// with the cluster, which keeps a node's request rate and memory independent of the cluster's size.
#ifndef SKEIN_NODE_HTTP_LOAD_HISTORY_H_
#define SKEIN_NODE_HTTP_LOAD_HISTORY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/http/history_samples.h"
#include "node/http/member_status_cache.h"

namespace skein::node {

// All `now_ms` are CLOCK_MONOTONIC.
class LoadHistory {
 public:
  // `inquire` and `wake` as for MemberStatusCache.
  LoadHistory(MemberStatusCache::Inquire inquire, std::function<void()> wake, int64_t now_ms);

  bool IsDue(int64_t now_ms) const { return now_ms >= due_ms_; }
  // Asks these members, and returns a sample once they have answered or are late. `self` is the ID of this node. Call
  // it while IsDue: after each `wake`, and at least once a second.
  std::optional<HistorySample> Collect(const std::vector<std::string>& ids, const std::string& self, int64_t now_ms);

 private:
  struct Counters {
    std::shared_ptr<const std::string> stored_id;
    uint64_t uptime_ms, commands, bytes_in, bytes_out, cpu_ms;  // since the node started
  };

  HistorySample Sample(const std::vector<std::string>& ids, const std::string& self, int64_t since_ms, int64_t now_ms);
  static void AddRates(const Counters& now, const Counters& before, int64_t elapsed_ms, HistoryValues* values);

  MemberStatusCache statuses_;
  int64_t due_ms_;
  std::optional<int64_t> collecting_since_ms_;
  int64_t sampled_ms_;
  std::map<std::string, Counters> counters_;  // at sampled_ms_, by ID
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_LOAD_HISTORY_H_
