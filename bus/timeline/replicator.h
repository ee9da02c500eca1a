// Keeps the nodes' entries equal: sends new ones to every peer, and repairs what was missed (README.md).
#ifndef SKEIN_BUS_TIMELINE_REPLICATOR_H_
#define SKEIN_BUS_TIMELINE_REPLICATOR_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "bus/state/ids.h"
#include "bus/timeline/cluster_clock.h"
#include "bus/timeline/entry_set.h"

namespace skein::bus::timeline {

// Sends a serialized TimelineMessage to members. It may be lost.
using Send = std::function<void(std::vector<std::string> ids, std::string message)>;

class Replicator {
 public:
  // `entries` and `clock` must outlive this.
  Replicator(EntrySet* entries, ClusterClock* clock, Send send, uint64_t seed)
      : entries_(entries), clock_(clock), send_(std::move(send)), random_(seed) {}

  void OnTopology(const Topology& topology);
  void OnMessage(const std::string& from, const std::string& bytes, Now now);
  // Adds an entry of this node, which the next Tick sends.
  void Publish(const Entry& entry);
  // Returns the monotonic time at which it must be called again.
  int64_t Tick(int64_t now_ms);

 private:
  void Fetch(const std::string& from, bool mutual);
  void OnFetch(const std::string& from, const proto::TimelineMessage::Fetch& fetch);
  void OnEntries(const std::string& from, const proto::TimelineMessage::Entries& batch);
  void ProbeSoon(const std::string& peer);
  void ProbeSome(int count);

  EntrySet* const entries_;
  ClusterClock* const clock_;
  const Send send_;
  Random random_;
  std::vector<std::string> peers_;    // sorted
  std::deque<std::string> to_probe_;  // before the regular probe is due
  int64_t probed_ms_ = 0;
  std::map<uint64_t, Entry> unsent_;  // by ID
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_REPLICATOR_H_
