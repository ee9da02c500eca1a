// The parcels that a peer did not want according to its last announcement, but may have subscribed to since. They are
// newer than everything that was sent to the peer, and older than its backlog. Used only on the bus thread.
#ifndef SKEIN_BUS_PUBSUB_DEFERRED_PARCELS_H_
#define SKEIN_BUS_PUBSUB_DEFERRED_PARCELS_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "bus/pubsub/backlog.h"
#include "bus/pubsub/interest.h"

namespace skein::bus {

class DeferredParcels {
 public:
  static constexpr size_t kMaxParcels = 32;

  bool empty() const { return entries_.empty(); }
  size_t bytes() const { return bytes_; }
  // There must be a parcel.
  uint64_t oldest_number() const { return entries_.front().parcel.number; }

  // A parcel that fits also fits in one frame.
  bool Fits(const Parcel& parcel) const {
    return entries_.size() < kMaxParcels && bytes_ + parcel.memory() <= kBatchBytes;
  }
  void Add(Backlog::Entry entry) {
    entry.parcel.deferred = true;
    bytes_ += entry.parcel.memory();
    entries_.push_back(std::move(entry));
  }
  bool AnyIn(const PeerInterest& interest) const {
    bool found = false;
    for (const Backlog::Entry& entry : entries_) {
      entry.parcel.batch.ForEach([&](const PublishedMessage& m) { found = found || interest.Includes(m.channel); });
    }
    return found;
  }
  void ReturnTo(Backlog* backlog) {
    for (; !entries_.empty(); entries_.pop_back()) backlog->PushFront(std::move(entries_.back()));
    Clear();
  }
  void Clear() { *this = {}; }

 private:
  std::vector<Backlog::Entry> entries_;
  size_t bytes_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_DEFERRED_PARCELS_H_
