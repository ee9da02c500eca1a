// A stream: entries of fields and values in the order of their ids, counters that outlive the entries, consumer
// groups, and the messages of idempotent producers.
//
// Thread: the shard's; any thread may create and read an entry that is in no table.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/consumer_group.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/stream_entries.h"
#include "storage/keyspace/stream_groups.h"
#include "storage/keyspace/stream_id.h"
#include "storage/keyspace/stream_producers.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/shared_box.h"

namespace skein::storage {

// The record level that introduced streams (storage/log/effect.h).
inline constexpr uint8_t kStreamLevel = 2;

// An id as "milliseconds-sequence".
class StreamIdText {
 public:
  explicit StreamIdText(StreamId id);
  std::string_view text() const { return {bytes_ + sizeof(bytes_) - size_, size_}; }

 private:
  static constexpr size_t kMostDigits = 20;
  char bytes_[2 * kMostDigits + 1];
  size_t size_;
};

struct StreamCounters {
  StreamId last_id;         // new entries have higher ids
  StreamId max_deleted_id;  // the highest id that XDEL has removed
  uint64_t entries_added = 0;
};

// Reads the stream of a key, which must not change meanwhile. Indexes are counted from 0, the oldest entry.
class Stream {
 public:
  using Visit = StreamEntries::Visit;

  // Requires entry.type() == kStream.
  explicit Stream(const Entry& entry);

  uint64_t size() const { return entries().size(); }
  // The size of the entries as text, including field names. It does not depend on how they are stored.
  uint64_t packed_bytes() const { return entries().packed_bytes(); }
  const StreamCounters& counters() const { return head_.counters; }
  StreamEntry At(uint64_t index) const { return entries().At(index); }
  StreamId IdAt(uint64_t index) const { return entries().IdAt(index); }
  // These cover only existing entries, and are 0-0 for an empty stream.
  StreamId lowest_id() const { return size() == 0 ? StreamId() : IdAt(0); }
  StreamId highest_id() const { return size() == 0 ? StreamId() : IdAt(size() - 1); }
  // The number of entries below `id`, and up to and including it.
  uint64_t CountBelow(StreamId id) const;
  uint64_t CountUpTo(StreamId id) const;
  std::optional<uint64_t> IndexOf(StreamId id) const { return entries().IndexOf(id); }
  bool Has(StreamId id) const { return IndexOf(id).has_value(); }
  // The IDs at both ends of the entries [first, last), which must not be an empty range.
  StreamIdRange RangeOf(uint64_t first, uint64_t last) const { return {IdAt(first), IdAt(last - 1)}; }
  // The entries [first, last).
  void ForEach(uint64_t first, uint64_t last, Visit fn) const { entries().ForEach(first, last, fn); }
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const { entries().ForEachBackwards(first, last, fn); }

  // The record level that a reader needs for this stream.
  uint8_t level() const { return head_.groups != nullptr || head_.producers != nullptr ? kGroupLevel : kStreamLevel; }
  // Null until the stream gets limits or a message of a producer.
  const StreamProducers* producers() const { return head_.producers == nullptr ? nullptr : &head_.producers->value(); }

  const SharedMap<ConsumerGroup>& groups() const;
  // The stream must have a group.
  const PendingRanges& pending_ranges() const { return head_.groups->value().pending_ranges(); }
  const GroupIndex* group_index() const { return head_.groups->value().index(); }
  // How many abandoned entries its groups hold (storage/keyspace/pending_entries.h).
  uint64_t abandoned() const { return head_.groups == nullptr ? 0 : head_.groups->value().abandoned(); }
  // The index of the first entry that a group at this position has not read.
  uint64_t FirstUnread(const GroupPosition& position) const;
  // The position after reading the entries [first, last), which are the next unread ones. `fn` is given their IDs.
  GroupPosition Advance(GroupPosition position, uint64_t first, uint64_t last,
                        absl::FunctionRef<void(StreamId)> fn) const;
  // How many entries the group has yet to read. Nothing if deletions or an arbitrary position keep the counters from
  // telling, as in Redis.
  std::optional<int64_t> Lag(const GroupPosition& position) const;
  // How many entries were ever added up to `id`, or GroupPosition::kUnknown.
  int64_t AddedUpTo(StreamId id) const { return AddedUpTo(id, lowest_id()); }

 private:
  friend class StreamOps;

  const StreamEntries& entries() const { return head_.entries->value(); }
  // Whether XDEL has left a gap among the remaining entries, at or after `id`. `lowest`: lowest_id().
  bool HasGapFrom(StreamId id, StreamId lowest) const;
  int64_t AddedUpTo(StreamId id, StreamId lowest) const;

  // The value bytes of the key.
  struct Head {
    SharedBox<StreamEntries>* entries;
    StreamCounters counters;
    SharedBox<StreamGroups>* groups;  // null: there are none
    SharedBox<StreamProducers>* producers;
  };
  Head head_;
};

// Makes streams, and changes them in place.
class StreamOps {
 public:
  // A key with an empty stream; the caller owns it until it is in a table.
  static Entry* New(std::string_view key, uint32_t access);
  // `id` is above the last id. `words` are fields and values in turn, and StreamEntry::Fits them.
  static void Add(Entry* entry, StreamId id, std::span<const std::string_view> words);
  static void Delete(Entry* entry, uint64_t index);
  // Removes the `count` oldest entries. Returns an entry for the caller to free, or null.
  [[nodiscard]] static Entry* RemoveOldest(Entry* entry, uint64_t count);
  // The same for the entries [first, last), which must not be an empty range.
  [[nodiscard]] static Entry* RemoveRange(Entry* entry, uint64_t first, uint64_t last);
  // No entry has an id above counters.last_id.
  static void SetCounters(Entry* entry, const StreamCounters& counters);

  // The stream has no group of this name.
  static void AddGroup(Entry* entry, ConsumerGroup group);
  // See StreamGroups::Change.
  static void ChangeGroup(Entry* entry, std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change,
                          std::span<const Delivery> deliveries = {});
  // The group exists. Returns an entry for the caller to free.
  [[nodiscard]] static Entry* RemoveGroup(Entry* entry, std::string_view name);
  // See StreamGroups.
  static void Acknowledge(Entry* entry, std::string_view group, std::span<const StreamId> ids) {
    OwnGroups(entry).Acknowledge(group, ids);
  }
  static GroupSearch SearchGroups(Entry* entry) { return OwnGroups(entry).Search(); }
  static void AddPendingRange(Entry* entry, const StreamIdRange& range) { OwnGroups(entry).AddPendingRange(range); }
  // Removes from a group that exists the pending entries of the stream's entries in `range`, which begins at the lowest
  // ID or above. Returns an entry for the caller to free, or null.
  [[nodiscard]] static Entry* AcknowledgeRange(Entry* entry, std::string_view group, const StreamIdRange& range);
  // Removes some abandoned entries. At least one must exist.
  static void Sweep(Entry* entry) { OwnGroups(entry).Sweep(); }

  // The stream's producers, which are created if needed and may now be changed.
  static StreamProducers& OwnProducers(Entry* entry);
  // Removes the producers with their settings. Returns an entry for the caller to free.
  [[nodiscard]] static Entry* RemoveProducers(Entry* entry);

  static const ValueTypeRow kRow;

 private:
  friend class Stream;
  using Head = Stream::Head;

  static Entry* NewWith(ConsumerGroup group);
  static Head HeadOf(const Entry& entry);
  static void SetHead(Entry* entry, const Head& head);
  static StreamEntries& OwnEntries(Entry* entry);
  // As RemoveRange, without telling the groups.
  static Entry* EraseEntries(Entry* entry, uint64_t first, uint64_t last);
  // The stream's groups, which may now be changed.
  static StreamGroups& OwnGroups(Entry* entry);
  // Tells the groups that the stream has no entry in `range` (storage/keyspace/pending_map.h).
  static void NoteAbsent(Entry* entry, const StreamIdRange& range);
  // The same for the IDs above `before` that the last ID has just passed. They can be pending only after XSETID.
  static void NoteLastIdRaised(Entry* entry, StreamId before);
  static bool DropSome(Entry* entry);
  static uint64_t Relocate(Entry* entry, uint64_t cursor, Relocator* relocator);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_H_
