// What the loops and the bus thread share for Pub/Sub. The node owns it, because clients can subscribe before the bus
// starts. No lock here is held while a message is copied or matched, so no client can hold up the bus thread.
#ifndef SKEIN_BUS_PUBSUB_EXCHANGE_H_
#define SKEIN_BUS_PUBSUB_EXCHANGE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "bus/api/withheld_members.h"
#include "bus/pubsub/batch.h"
#include "bus/pubsub/own_interest.h"
#include "storage/base/mutex.h"

namespace skein::bus {

// Thread-safe.
class ParcelQueue {
 public:
  // While the queue holds more than `limit` bytes, new parcels are replaced by one parcel of kind kLostAll.
  explicit ParcelQueue(size_t limit) : limit_(limit) {}

  // Returns whether the queue was empty before the call.
  bool Push(Parcel parcel);
  std::optional<Parcel> Pop();
  size_t bytes() const { return bytes_.load(std::memory_order_acquire); }
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  const size_t limit_;
  std::atomic<size_t> bytes_{0};  // modified only while `mutex_` is held
  std::atomic<uint64_t> dropped_{0};
  storage::Mutex mutex_;
  std::deque<Parcel> parcels_ ABSL_GUARDED_BY(mutex_);
};

// Thread-safe.
class Exchange {
 public:
  // Only a script or a transaction can queue this much, because it cannot wait once it has started.
  static constexpr size_t kMaxQueuedBytes = size_t{1} << 30;

  // How the bus thread calls the loops. Neither may block.
  struct LoopHooks {
    std::function<void()> arrived = nullptr;   // has_arrivals() has become true
    std::function<void()> progress = nullptr;  // look at congested(), Announce and delivered() again
  };

  Exchange();
  explicit Exchange(int64_t created_ms) : created_ms_(created_ms) {}

  OwnInterest& interest() { return interest_; }
  ChannelCounts& subscribed() { return interest_.subscribed(); }
  // Messages for these members wait.
  WithheldMembers& withheld() { return withheld_; }

  // ---- The loops
  // Call before the bus starts.
  void SetLoopHooks(LoopHooks hooks) { hooks_ = std::move(hooks); }
  // Sends the batch to the nodes that may have a subscriber. Batches are sent in call order. Calls to Send and Marker
  // must not overlap.
  void Send(Batch batch);
  void Send(Batch batch, int64_t now_ms);
  // Asks other nodes to acknowledge the batches sent so far. They have received those batches when delivered() reaches
  // the returned number. Nodes that do not keep up are not waited for.
  uint64_t Marker();
  uint64_t delivered() const { return delivered_.load(); }
  // Whether publishers should wait.
  bool congested() const { return peer_full_.load(std::memory_order_relaxed) || departures_.bytes() > kCongestedBytes; }
  // As in OwnInterest.
  bool Announce(const Topic& topic, int64_t now_ms);
  bool has_arrivals() const { return arrivals_.bytes() != 0; }
  size_t arrived_bytes() const { return arrivals_.bytes(); }
  std::optional<Parcel> TakeArrival();
  // While a loop is behind with its deliveries, other nodes are slowed down.
  void SetLoopsBehind(bool behind);

  // ---- The bus thread
  // `wake` is called on any thread when the Relay has work. Pass null to stop these calls.
  void SetWake(std::function<void()> wake);
  void WakeBus();
  std::optional<Parcel> TakeDeparture();
  bool has_departures() const { return departures_.bytes() != 0; }
  // The result of the last Marker.
  uint64_t marked() const { return marked_.load(); }
  void ConfirmDelivery(uint64_t number);
  void SetPeerFull(bool full);
  void Deliver(Parcel parcel);
  bool receivers_behind() const { return loops_behind_.load() || arrivals_.bytes() > kCongestedBytes; }
  void ConfirmInterest(uint64_t version);
  int64_t created_ms() const { return created_ms_; }
  // The number of outgoing and incoming messages that were dropped.
  uint64_t dropped() const { return departures_.dropped() + arrivals_.dropped(); }

 private:
  static constexpr size_t kCongestedBytes = size_t{2} << 20, kMaxArrivedBytes = size_t{256} << 20;

  void NotifyProgress() const;

  const int64_t created_ms_;
  LoopHooks hooks_;
  OwnInterest interest_;
  WithheldMembers withheld_;
  ParcelQueue departures_{kMaxQueuedBytes}, arrivals_{kMaxArrivedBytes};
  std::atomic<bool> peer_full_{false}, loops_behind_{false};
  std::atomic<uint64_t> sent_{0}, marked_{0}, delivered_{0};  // see Parcel::number
  storage::Mutex wake_mutex_;
  std::function<void()> wake_ ABSL_GUARDED_BY(wake_mutex_);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_EXCHANGE_H_
