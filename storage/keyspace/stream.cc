#include "storage/keyspace/stream.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

using EntriesBox = SharedBox<StreamEntries>;
using GroupsBox = SharedBox<StreamGroups>;
using ProducersBox = SharedBox<StreamProducers>;

// Leaves that are freed in a tenth of a millisecond.
constexpr size_t kStreamStepLeaves = 512;

// Each entry is hashed under what came before it.
ValueDigest DigestOf(const StreamEntries& entries, const StreamCounters& counters, uint64_t seed) {
  static_assert(std::has_unique_object_representations_v<StreamCounters>);
  const XXH128_hash_t hash = XXH3_128bits_withSeed(&counters, sizeof(counters), seed);
  ValueDigest digest{hash.low64, hash.high64};
  entries.ForEach(0, entries.size(),
                  [&digest](const StreamEntry& entry) { digest = entry.Digest(digest.low ^ digest.high); });
  return digest;
}

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

StreamIdText::StreamIdText(StreamId id) {
  char* const end = bytes_ + sizeof(bytes_);
  char* at = PutDigitsBefore(end, id.sequence);
  *--at = '-';
  size_ = static_cast<size_t>(end - PutDigitsBefore(at, id.ms));
}

Stream::Stream(const Entry& entry) : head_(StreamOps::HeadOf(entry)) {}

uint64_t Stream::CountBelow(StreamId id) const {
  // Most readers ask for one of the two ends.
  if (id > counters().last_id) return size();
  if (id <= lowest_id()) return 0;
  return entries().CountBelow(id);
}

uint64_t Stream::CountUpTo(StreamId id) const {
  const std::optional<StreamId> next = id.Next();
  return next ? CountBelow(*next) : size();
}

// ---- Positions of consumer groups ----------------------------------------------------------------------------------

const SharedMap<ConsumerGroup>& Stream::groups() const {
  static const SharedMap<ConsumerGroup> kNone;
  return head_.groups == nullptr ? kNone : head_.groups->value().all();
}

uint64_t Stream::FirstUnread(const GroupPosition& position) const {
  if (position.last_id >= counters().last_id) return size();
  // Unless unread entries were deleted, the counters give the index without a search.
  const uint64_t unread = counters().entries_added - static_cast<uint64_t>(position.entries_read);
  if (unread < size() && IdAt(size() - unread - 1) == position.last_id) return size() - unread;
  return CountUpTo(position.last_id);
}

bool Stream::HasGapFrom(StreamId id, StreamId lowest) const {
  const StreamId deleted = counters().max_deleted_id;
  return size() > 0 && deleted != StreamId() && deleted >= lowest && deleted >= id;
}

int64_t Stream::AddedUpTo(StreamId id, StreamId lowest) const {
  const StreamCounters& c = counters();
  if (c.entries_added == 0) return 0;
  const auto count = [](uint64_t number) { return std::max(static_cast<int64_t>(number), GroupPosition::kUnknown); };
  if (size() == 0 && id <= c.last_id) return count(c.entries_added);
  if (id != StreamId() && id < c.max_deleted_id) return GroupPosition::kUnknown;
  if (id == c.last_id) return count(c.entries_added);
  if (id > c.last_id || id > lowest || HasGapFrom(StreamId(), lowest)) return GroupPosition::kUnknown;
  return count(c.entries_added - size() + (id == lowest ? 1 : 0));
}

GroupPosition Stream::Advance(GroupPosition position, uint64_t first, uint64_t last,
                              absl::FunctionRef<void(StreamId)> fn) const {
  const StreamId lowest = lowest_id();
  ForEach(first, last, [&](const StreamEntry& entry) {
    const bool counted = position.entries_read != GroupPosition::kUnknown && position.entries_read != INT64_MAX;
    if (counted && position.last_id >= lowest && !HasGapFrom(position.last_id, lowest)) {
      ++position.entries_read;
    } else if (counters().entries_added != 0) {
      position.entries_read = AddedUpTo(entry.id(), lowest);
    }
    position.last_id = entry.id();
    fn(entry.id());
  });
  return position;
}

std::optional<int64_t> Stream::Lag(const GroupPosition& position) const {
  if (counters().entries_added == 0 || size() == 0) return 0;
  const StreamId lowest = lowest_id();
  if (position.last_id < lowest && counters().max_deleted_id < lowest) return static_cast<int64_t>(size());
  int64_t read = position.entries_read;
  if (read == GroupPosition::kUnknown || HasGapFrom(position.last_id, lowest))
    read = AddedUpTo(position.last_id, lowest);
  if (read == GroupPosition::kUnknown) return std::nullopt;
  return static_cast<int64_t>(counters().entries_added - static_cast<uint64_t>(read));
}

// ---- Changing ------------------------------------------------------------------------------------------------------

StreamOps::Head StreamOps::HeadOf(const Entry& entry) {
  DCHECK(entry.type() == ValueType::kStream);
  Head head;
  std::memcpy(&head, entry.value(), sizeof(head));
  return head;
}

StreamEntries& StreamOps::OwnEntries(Entry* entry) {
  Head head = HeadOf(*entry);
  StreamEntries& entries = EntriesBox::Own(&head.entries);
  SetHead(entry, head);
  return entries;
}

void StreamOps::SetHead(Entry* entry, const Head& head) { std::memcpy(EntryOps::Value(entry), &head, sizeof(head)); }

Entry* StreamOps::New(std::string_view key, uint32_t access) {
  Entry* const entry = EntryOps::New(key, kNoExpiry, access, ValueType::kStream, Entry::kFormTree, sizeof(Head));
  SetHead(entry, {nullptr, {}, nullptr, nullptr});
  OwnEntries(entry);
  return entry;
}

void StreamOps::Add(Entry* entry, StreamId id, std::span<const std::string_view> words) {
  Head head = HeadOf(*entry);
  DCHECK(id > head.counters.last_id && words.size() % 2 == 0);
  EntriesBox::Own(&head.entries).Append(id, words);
  const StreamId before = std::exchange(head.counters.last_id, id);
  ++head.counters.entries_added;
  SetHead(entry, head);
  NoteLastIdRaised(entry, before);
}

void StreamOps::Delete(Entry* entry, uint64_t index) {
  const StreamId id = Stream(*entry).IdAt(index);
  Head head = HeadOf(*entry);
  EntriesBox::Own(&head.entries).Erase(index, index + 1);
  head.counters.max_deleted_id = std::max(head.counters.max_deleted_id, id);
  SetHead(entry, head);
  NoteAbsent(entry, {id, id});
}

Entry* StreamOps::EraseEntries(Entry* entry, uint64_t first, uint64_t last) {
  std::optional<StreamEntries> remains = OwnEntries(entry).Erase(first, last);
  if (!remains) return nullptr;
  Entry* const removed = New({}, 0);
  OwnEntries(removed) = *std::move(remains);
  return removed;
}

Entry* StreamOps::RemoveOldest(Entry* entry, uint64_t count) { return EraseEntries(entry, 0, count); }

Entry* StreamOps::RemoveRange(Entry* entry, uint64_t first, uint64_t last) {
  NoteAbsent(entry, Stream(*entry).RangeOf(first, last));
  return EraseEntries(entry, first, last);
}

void StreamOps::NoteAbsent(Entry* entry, const StreamIdRange& range) {
  const GroupsBox* const groups = HeadOf(*entry).groups;
  if (groups == nullptr || groups->value().highest_id() < range.first) return;
  OwnGroups(entry).ChangeHolders(range, [&range](ConsumerGroup& group) {
    if (group.pending().CountInStream(range) == 0) return;
    std::vector<StreamId> ids;
    group.pending().ForEachInStream(range, [&ids](const PendingEntry& pending) { ids.push_back(pending.key()); });
    for (const StreamId id : ids) group.SetInStream(id, false);
  });
}

void StreamOps::NoteLastIdRaised(Entry* entry, StreamId before) {
  const Head head = HeadOf(*entry);
  if (head.groups == nullptr || head.groups->value().highest_id() <= before) return;
  const StreamId last = head.counters.last_id;
  NoteAbsent(entry, {*before.Next(), last});
  if (!Stream(*entry).Has(last)) return;
  OwnGroups(entry).ChangeHolders({last, last}, [last](ConsumerGroup& group) { group.SetInStream(last, true); });
}

void StreamOps::SetCounters(Entry* entry, const StreamCounters& counters) {
  DCHECK(Stream(*entry).highest_id() <= counters.last_id);
  Head head = HeadOf(*entry);
  const StreamId before = std::exchange(head.counters, counters).last_id;
  SetHead(entry, head);
  if (counters.last_id > before) NoteLastIdRaised(entry, before);
  // New entries may now get IDs in those ranges.
  if (counters.last_id < before && head.groups != nullptr) OwnGroups(entry).ForgetPendingRanges();
}

StreamGroups& StreamOps::OwnGroups(Entry* entry) {
  Head head = HeadOf(*entry);
  StreamGroups& groups = GroupsBox::Own(&head.groups);
  SetHead(entry, head);
  return groups;
}

void StreamOps::AddGroup(Entry* entry, ConsumerGroup group) { OwnGroups(entry).Add(std::move(group)); }

void StreamOps::ChangeGroup(Entry* entry, std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change,
                            std::span<const Delivery> deliveries) {
  OwnGroups(entry).Change(name, change, deliveries);
}

Entry* StreamOps::NewWith(ConsumerGroup group) {
  Entry* const entry = New({}, 0);
  AddGroup(entry, std::move(group));
  return entry;
}

Entry* StreamOps::RemoveGroup(Entry* entry, std::string_view name) {
  if (Stream(*entry).groups().size() > 1) return NewWith(OwnGroups(entry).Take(name));
  Entry* const removed = New({}, 0);
  Head from = HeadOf(*entry), to = HeadOf(*removed);
  std::swap(from.groups, to.groups);
  SetHead(entry, from);
  SetHead(removed, to);
  return removed;
}

Entry* StreamOps::AcknowledgeRange(Entry* entry, std::string_view group, const StreamIdRange& range) {
  const ConsumerGroup& found = *Stream(*entry).groups().Find(group);
  const PendingEntries& pending = found.pending();
  // Up to this many entries are erased faster than every consumer's list is searched and cut.
  const uint64_t few = 256 + found.consumers().size() / 8;
  if (pending.CountWithAbandoned(range) > few) {
    Entry* removed = nullptr;
    ChangeGroup(entry, group, [&](ConsumerGroup& changed) { removed = NewWith(changed.AcknowledgeInStream(range)); });
    return removed;
  }
  absl::InlinedVector<StreamId, 16> ids;
  pending.ForEachInStream(range, [&ids](const PendingEntry& one) { ids.push_back(one.key()); });
  Acknowledge(entry, group, ids);
  return nullptr;
}

StreamProducers& StreamOps::OwnProducers(Entry* entry) {
  Head head = HeadOf(*entry);
  StreamProducers& producers = ProducersBox::Own(&head.producers);
  SetHead(entry, head);
  return producers;
}

Entry* StreamOps::RemoveProducers(Entry* entry) {
  Entry* const removed = New({}, 0);
  Head from = HeadOf(*entry), to = HeadOf(*removed);
  std::swap(from.producers, to.producers);
  SetHead(entry, from);
  SetHead(removed, to);
  return removed;
}

bool StreamOps::DropSome(Entry* entry) {
  Head head = HeadOf(*entry);
  if (head.groups != nullptr) {
    GroupsBox::DropSome(&head.groups, kStreamStepLeaves);
  } else if (head.producers != nullptr) {
    // Each message has an allocation of its own.
    ProducersBox::DropSome(&head.producers, kStreamStepLeaves / 8);
  } else {
    EntriesBox::DropSome(&head.entries, kStreamStepLeaves);
  }
  SetHead(entry, head);
  return head.entries != nullptr;
}

// The maps remember where they continue. The cursor holds the part, and counts the steps so that a stream that keeps
// changing cannot prolong a pass for ever.
uint64_t StreamOps::Relocate(Entry* entry, uint64_t cursor, Relocator* relocator) {
  constexpr uint64_t kParts = 3, kSmallestAllocation = 8;
  const uint64_t steps = cursor / kParts + 1;
  uint64_t part = cursor % kParts;
  Head head = HeadOf(*entry);
  if (part == 0 && EntriesBox::Relocate(&head.entries, relocator)) ++part;
  if (part == 1 && GroupsBox::Relocate(&head.groups, relocator)) ++part;
  if (part == 2 && ProducersBox::Relocate(&head.producers, relocator)) ++part;
  SetHead(entry, head);
  return part == kParts || steps > entry->memory_usage() / kSmallestAllocation ? 0 : steps * kParts + part;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow StreamOps::kRow = {
    .name = "stream",
    .encoding = [](const Entry&) { return Encoding::kStream; },
    .size = [](const Entry& entry) { return Stream(entry).size(); },
    .outside_bytes =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          return EntriesBox::BytesOf(head.entries) + GroupsBox::BytesOf(head.groups) +
                 ProducersBox::BytesOf(head.producers);
        },
    .share =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          EntriesBox::Share(head.entries);
          GroupsBox::Share(head.groups);
          ProducersBox::Share(head.producers);
        },
    .drop =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          EntriesBox::Drop(head.entries);
          GroupsBox::Drop(head.groups);
          ProducersBox::Drop(head.producers);
        },
    // An entry that is being freed belongs to the caller alone.
    .drop_some = [](const Entry& entry) { return DropSome(const_cast<Entry*>(&entry)); },
    // Nothing is given up early, because the RDB writer walks a stream twice. Adding and trimming copy only its ends.
    .read_once = [](Entry*) {},
    .relocate = Relocate,
    .apply_limits = [](Entry* entry, const ValueLimits&) { return entry; },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          const Head head = HeadOf(entry);
          ValueDigest digest = DigestOf(head.entries->value(), head.counters, seed);
          if (head.groups != nullptr) digest = head.groups->value().Digest(digest);
          return head.producers == nullptr ? digest : head.producers->value().Digest(digest);
        },
};

}  // namespace skein::storage
