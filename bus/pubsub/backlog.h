// The batches queued for one node, and a summary of those that were dropped. Used on the bus thread.
#ifndef SKEIN_BUS_PUBSUB_BACKLOG_H_
#define SKEIN_BUS_PUBSUB_BACKLOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "bus/pubsub/batch.h"

namespace skein::bus {

class Backlog {
 public:
  struct Entry {
    Parcel parcel;
    bool filtered;    // all of it is to be sent
    bool same_shard;  // the node was in this node's shard when it was published
  };

  // Dropped parcels count, until TakeLoss.
  bool empty() const { return entries_.empty() && !has_loss(); }
  size_t bytes() const { return bytes_; }
  void PushBack(Entry entry);
  void PushFront(Entry entry);
  // There must be an entry.
  const Entry& front() const { return entries_.front(); }
  Entry PopFront();

  // Drops the oldest parcels until none is from before `oldest_ms` and at most `limit` bytes are left. Returns the
  // number of messages.
  size_t Trim(size_t limit, int64_t oldest_ms);
  // Discards entries older than `ms`, without reporting a loss.
  void ForgetBefore(int64_t ms);
  // What was dropped is older than all entries, and must be reported first. That can take two parcels.
  bool has_loss() const { return lost_all_ || lost_shard_channels_ || !lost_channels_.empty(); }
  Parcel TakeLoss();

 private:
  void NoteLoss(const Entry& entry);

  std::deque<Entry> entries_;
  size_t bytes_ = 0;
  std::set<std::string, std::less<>> lost_channels_;  // as encoded messages without a text
  size_t lost_bytes_ = 0;                             // the size of lost_channels_
  bool lost_all_ = false;                             // the lost channels would not fit in a batch
  bool lost_shard_channels_ = false;
  int64_t lost_at_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_BACKLOG_H_
