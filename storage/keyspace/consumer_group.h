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

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/keyspace/pending_entries.h"
#include "storage/keyspace/stream_id.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

// The record level that introduced consumer groups and idempotent producers (storage/log/effect.h).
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

struct Consumer {
  using Key = std::string_view;
  Key key() const { return name.view(); }
  bool DropSome(size_t* budget) { return pending.DropSome(budget); }

  SharedName name;
  ConsumerTimes times;
  PendingIds pending;
};

// Each pending entry belongs to exactly one consumer, unless it has been released.
class ConsumerGroup {
 public:
  // Whether the stream has the entry with this ID. It is asked about entries that become pending.
  using InStream = absl::FunctionRef<bool(StreamId)>;

  ConsumerGroup(std::string_view name, const GroupPosition& position) : name_(name), position_(position) {}

  std::string_view name() const { return name_.view(); }
  const GroupPosition& position() const { return position_; }
  const PendingEntries& pending() const { return pending_; }
  const SharedMap<Consumer>& consumers() const { return consumers_; }
  // The pending entries that have no consumer.
  const PendingIds& released() const { return released_; }
  // Visits the pending entries from `from` on that were delivered up to `latest`, in order, until `fn` returns false.
  using Visit = absl::FunctionRef<bool(const PendingEntry&)>;
  void ForEachPending(StreamId from, UnixMillis latest, Visit fn) const;
  // The same for those that are in the stream, the longest idle first. `from` is not below the stream's lowest ID.
  void ForEachIdle(StreamId from, UnixMillis latest, Visit fn) const;
  // Whether these two merge the lists of all owners, because that is faster than passing the abandoned entries.
  bool MergesOwners() const;
  // The lowest and the highest pending ID. At least one must exist.
  StreamIdRange PendingBounds() const;
  // No higher ID was ever pending.
  StreamId highest_id() const { return highest_id_; }
  // Bytes allocated outside this object.
  size_t bytes() const { return name_.bytes() + pending_.bytes() + consumers_.bytes() + owner_bytes_; }

  void set_position(const GroupPosition& position) { position_ = position; }
  // Creates the consumer if needed, sets its times, and makes it the owner of these pending entries, whether or not
  // they were pending before. Returns whether the consumer is new.
  bool PutConsumer(std::string_view name, const ConsumerTimes& times, std::span<const Delivery> deliveries,
                   InStream in_stream);
  bool PutConsumer(std::string_view name, const ConsumerTimes& times);
  // Deletes a consumer that exists, and abandons its pending entries.
  void DeleteConsumer(std::string_view name);
  // Makes an entry pending without a consumer and with a delivery time of 0, so that anyone can claim it at once.
  void Release(StreamId id, uint64_t count, InStream in_stream);
  // Removes an entry that is pending.
  void Acknowledge(StreamId id);
  // Removes the entries that PendingEntries::CountInStream counts, without visiting them. Returns them as a group that
  // may only be freed.
  ConsumerGroup AcknowledgeInStream(const StreamIdRange& range);
  // Notes whether the stream has an entry that is pending.
  void SetInStream(StreamId id, bool in_stream);
  void Sweep() { pending_.Sweep(PendingEntries::kSweepStep); }

  // For SharedMap.
  using Key = std::string_view;
  Key key() const { return name(); }
  bool DropSome(size_t* budget) {
    return pending_.DropSome(budget) || consumers_.DropSome(budget) || released_.DropSome(budget);
  }
  bool Relocate(Relocator* relocator);

 private:
  // `fn` is given the list of each consumer, and that of the released entries.
  void ForEachOwner(absl::FunctionRef<void(const PendingIds&)> fn) const;
  // The list of a pending entry's owner, or that of the released entries.
  PendingIds& IdsOfOwner(const PendingEntry& entry);
  // Every change of such a list goes through this, which counts its bytes.
  template <typename F>
  void ChangeIds(PendingIds& ids, const F& change);
  // `ids`: the list of the entry's new owner.
  void Put(const PendingEntry& entry, PendingIds& ids, InStream in_stream);
  bool RelocateConsumer(Consumer& consumer, Relocator* relocator);

  SharedName name_;
  GroupPosition position_;
  PendingEntries pending_;
  SharedMap<Consumer> consumers_;
  PendingIds released_;
  StreamId highest_id_;
  size_t owner_bytes_ = 0;  // of the consumers' names and lists, and of released_
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_CONSUMER_GROUP_H_
