// The consumer groups of a stream: their positions, their consumers, and the entries that were delivered but not yet
// acknowledged (pending entries).
//
// Every collection here is a SharedMap, so a copy takes constant time, and a later change copies only the nodes on its
// path. Thread: one thread changes a group; a copy may be read and destroyed on any other.
#ifndef SKEIN_STORAGE_KEYSPACE_CONSUMER_GROUP_H_
#define SKEIN_STORAGE_KEYSPACE_CONSUMER_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/keyspace/stream_id.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/shared_bytes.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

// The level of records that knows consumer groups and idempotent producers (storage/log/effect.h).
inline constexpr uint8_t kGroupLevel = 3;

// How far a group has read its stream.
struct GroupPosition {
  static constexpr int64_t kUnknown = -1;

  StreamId last_id;                 // of the last entry delivered
  int64_t entries_read = kUnknown;  // how many entries were ever added up to that one
};

struct ConsumerTimes {
  static constexpr UnixMillis kNever = -1;

  UnixMillis seen = 0;         // the last attempt to read or claim
  UnixMillis active = kNever;  // the last attempt that gave the consumer a pending entry
};

// When a pending entry was last delivered, and how often.
struct Delivery {
  // XNACK FATAL sets this count, and further deliveries keep it.
  static constexpr uint64_t kMostCount = INT64_MAX;
  uint64_t NextCount() const { return count < kMostCount ? count + 1 : count; }

  StreamId id;
  UnixMillis time = 0;
  uint64_t count = 0;
};

// A name whose bytes all copies share.
class SharedName {
 public:
  // Whether a group or consumer may have this name.
  static bool Fits(std::string_view name) { return name.size() <= UINT32_MAX; }

  explicit SharedName(std::string_view name) : bytes_(SharedBytes::New(name)) {}
  SharedName(const SharedName& other) : bytes_(other.bytes_) { bytes_->Share(); }
  SharedName(SharedName&& other) noexcept : bytes_(std::exchange(other.bytes_, nullptr)) {}
  SharedName& operator=(const SharedName&) = delete;
  ~SharedName() {
    if (bytes_ != nullptr) SharedBytes::Drop(bytes_);
  }
  const SharedBytes* get() const { return bytes_; }
  std::string_view view() const { return bytes_->view(); }
  size_t bytes() const { return SharedBytes::Allocated(view().size()); }

 private:
  SharedBytes* bytes_;
};

struct PendingEntry {
  using Key = StreamId;
  Key key() const { return delivery.id; }
  int64_t rank() const { return delivery.time; }
  bool released() const { return owner == nullptr; }
  std::string_view consumer() const { return released() ? std::string_view() : owner->view(); }

  Delivery delivery;
  const SharedBytes* owner;  // the name of a consumer of the same group, which keeps it alive; null: released
};

struct Consumer {
  struct PendingId {
    using Key = StreamId;
    Key key() const { return id; }
    StreamId id;
  };

  using Key = std::string_view;
  Key key() const { return name.view(); }
  bool DropSome(size_t* budget) { return pending.DropSome(budget); }

  SharedName name;
  ConsumerTimes times;
  SharedMap<PendingId> pending;
};

// Each pending entry belongs to exactly one consumer, unless it has been released.
class ConsumerGroup {
 public:
  ConsumerGroup(std::string_view name, const GroupPosition& position) : name_(name), position_(position) {}

  std::string_view name() const { return name_.view(); }
  const GroupPosition& position() const { return position_; }
  const SharedMap<PendingEntry>& pending() const { return pending_; }
  const SharedMap<Consumer>& consumers() const { return consumers_; }
  // How many pending entries have no consumer.
  uint64_t released() const { return released_; }
  void ForEachReleased(absl::FunctionRef<void(const PendingEntry&)> fn) const;
  // What it takes outside of this object.
  size_t bytes() const { return name_.bytes() + pending_.bytes() + consumers_.bytes() + consumer_bytes_; }

  void set_position(const GroupPosition& position) { position_ = position; }
  // Creates the consumer if needed, sets its times, and makes it the owner of these pending entries, whether or not
  // they were pending before. Returns whether the consumer is new.
  bool PutConsumer(std::string_view name, const ConsumerTimes& times, std::span<const Delivery> deliveries = {});
  // Deletes a consumer that exists, with its pending entries. Returns a group that holds what is left to be freed, and
  // is good for nothing else.
  ConsumerGroup DeleteConsumer(std::string_view name);
  // Makes an entry pending without a consumer and with a delivery time of 0, so that anyone can claim it at once.
  void Release(StreamId id, uint64_t count);
  // Removes an entry that is pending.
  void Acknowledge(StreamId id);

  // For SharedMap.
  using Key = std::string_view;
  Key key() const { return name(); }
  bool DropSome(size_t* budget) { return pending_.DropSome(budget) || consumers_.DropSome(budget); }

 private:
  // Removes the ID from its owner's list, or from the count of released entries.
  void Disown(const PendingEntry& entry);
  SharedMap<PendingEntry> PendingWithout(const Consumer& consumer) const;

  SharedName name_;
  GroupPosition position_;
  SharedMap<PendingEntry> pending_;
  SharedMap<Consumer> consumers_;
  uint64_t released_ = 0;
  size_t consumer_bytes_ = 0;  // of their names and lists
};

// The groups of one stream.
class StreamGroups {
 public:
  const SharedMap<ConsumerGroup>& all() const { return groups_; }
  size_t bytes() const { return groups_.bytes() + group_bytes_; }
  // Leaves out the consumers' times, which a replica need not share (Shard::GroupTouchConsumer).
  ValueDigest Digest(ValueDigest before) const;

  // No group has its name.
  void Add(ConsumerGroup group);
  // The group exists.
  void Change(std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change);
  ConsumerGroup Take(std::string_view name);
  bool DropSome(size_t* budget) { return groups_.DropSome(budget); }

 private:
  SharedMap<ConsumerGroup> groups_;
  size_t group_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_CONSUMER_GROUP_H_
