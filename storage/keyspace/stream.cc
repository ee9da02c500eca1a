#include "storage/keyspace/stream.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

using GroupsBox = SharedBox<StreamGroups>;
using ProducersBox = SharedBox<StreamProducers>;

// Entries up to this size are put together on the stack.
constexpr size_t kMostOnStack = 1024;
// Leaves that are freed in a tenth of a millisecond.
constexpr size_t kStreamStepLeaves = 512;

char* PutVarint(char* at, uint64_t number) {
  for (; number >= 0x80; number >>= 7) *at++ = static_cast<char>(number | 0x80);
  *at++ = static_cast<char>(number);
  return at;
}

uint64_t TakeVarint(std::string_view* bytes) {
  uint64_t number = 0;
  for (int shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    number |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return number;
  }
}

std::string_view TakeWord(std::string_view* bytes) {
  const size_t size = TakeVarint(bytes);
  const std::string_view word(bytes->data(), size);
  bytes->remove_prefix(size);
  return word;
}

size_t VarintSize(uint64_t number) { return (std::bit_width(number | 1) + 6) / 7; }

size_t EncodedSize(StreamId id, std::span<const std::string_view> words) {
  size_t size = VarintSize(id.ms) + VarintSize(id.sequence) + VarintSize(words.size());
  for (const std::string_view word : words) size += VarintSize(word.size()) + word.size();
  return size;
}

auto AsEntries(Stream::Visit fn) {
  return [fn](const ListElement& element) {
    fn(StreamEntry(element.text()));
    return true;
  };
}

// Each entry is hashed under what came before it.
ValueDigest DigestOf(const ListTree& entries, const StreamCounters& counters, uint64_t seed) {
  static_assert(std::has_unique_object_representations_v<StreamCounters>);
  XXH128_hash_t hash = XXH3_128bits_withSeed(&counters, sizeof(counters), seed);
  entries.ForEach(0, entries.size(), [&hash](const ListElement& element) {
    hash = XXH3_128bits_withSeed(element.text().data(), element.text().size(), hash.low64 ^ hash.high64);
    return true;
  });
  return {hash.low64, hash.high64};
}

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

StreamIdText::StreamIdText(StreamId id) {
  char* at = std::to_chars(bytes_, bytes_ + kMostDigits, id.ms).ptr;
  *at++ = '-';
  size_ = static_cast<size_t>(std::to_chars(at, at + kMostDigits, id.sequence).ptr - bytes_);
}

bool StreamEntry::Fits(std::span<const std::string_view> words) {
  return EncodedSize({UINT64_MAX, UINT64_MAX}, words) <= size_t{1} << 30;
}

StreamEntry::StreamEntry(std::string_view encoded)
    : id_{TakeVarint(&encoded), TakeVarint(&encoded)}, words_(TakeVarint(&encoded)), body_(encoded) {}

void StreamEntry::ForEachPair(absl::FunctionRef<void(std::string_view, std::string_view)> fn) const {
  for (std::string_view left = body_; !left.empty();) {
    const std::string_view field = TakeWord(&left);
    fn(field, TakeWord(&left));
  }
}

Stream::Stream(const Entry& entry) : head_(StreamOps::HeadOf(entry)) {}

uint64_t Stream::CountBelow(StreamId id) const {
  // Most readers ask for one of the two ends.
  if (id > counters().last_id) return size();
  if (id <= lowest_id()) return 0;
  return head_.entries->PartitionPoint([id](const ListElement& element) {
    std::string_view encoded = element.text();
    const uint64_t ms = TakeVarint(&encoded);
    return ms != id.ms ? ms < id.ms : TakeVarint(&encoded) < id.sequence;
  });
}

uint64_t Stream::CountUpTo(StreamId id) const {
  const std::optional<StreamId> next = id.Next();
  return next ? CountBelow(*next) : size();
}

std::optional<uint64_t> Stream::IndexOf(StreamId id) const {
  const uint64_t index = CountBelow(id);
  if (index == size() || At(index).id() != id) return std::nullopt;
  return index;
}

void Stream::ForEach(uint64_t first, uint64_t last, Visit fn) const {
  head_.entries->ForEach(first, last, AsEntries(fn));
}

void Stream::ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const {
  head_.entries->ForEachBackwards(first, last, AsEntries(fn));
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
  if (unread < size() && At(size() - unread - 1).id() == position.last_id) return size() - unread;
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

StreamOps::Head StreamOps::OwnHead(const Entry& entry) {
  Head head = HeadOf(entry);
  head.entries = ListTree::Own(head.entries);
  return head;
}

void StreamOps::SetHead(Entry* entry, const Head& head) { std::memcpy(EntryOps::Value(entry), &head, sizeof(head)); }

Entry* StreamOps::NewWith(std::string_view key, uint32_t access, ListTree* entries) {
  Entry* const entry = EntryOps::New(key, kNoExpiry, access, ValueType::kStream, Entry::kFormTree, sizeof(Head));
  SetHead(entry, {entries, {}, nullptr, nullptr});
  return entry;
}

Entry* StreamOps::New(std::string_view key, uint32_t access) { return NewWith(key, access, ListTree::New()); }

void StreamOps::Add(Entry* entry, StreamId id, std::span<const std::string_view> words) {
  const size_t size = EncodedSize(id, words);
  CHECK_LE(size, UINT32_MAX) << "see StreamEntry::Fits";
  char small[kMostOnStack];
  char* at = small;
  SharedBytes* const large = size > sizeof(small) ? SharedBytes::NewUnwritten(size, &at) : nullptr;
  for (const uint64_t number : {id.ms, id.sequence, uint64_t{words.size()}}) at = PutVarint(at, number);
  for (const std::string_view word : words) at = std::copy(word.begin(), word.end(), PutVarint(at, word.size()));
  Head head = OwnHead(*entry);
  DCHECK(id > head.counters.last_id && words.size() % 2 == 0);
  head.entries->Insert(head.entries->size(), large != nullptr ? ListElement(large) : ListElement({small, size}));
  if (large != nullptr) SharedBytes::Drop(large);
  const StreamId before = std::exchange(head.counters.last_id, id);
  ++head.counters.entries_added;
  SetHead(entry, head);
  NoteLastIdRaised(entry, before);
}

void StreamOps::Delete(Entry* entry, uint64_t index) {
  const StreamId id = Stream(*entry).At(index).id();
  Head head = OwnHead(*entry);
  head.entries->Erase(index);
  head.counters.max_deleted_id = std::max(head.counters.max_deleted_id, id);
  SetHead(entry, head);
  NoteAbsent(entry, {id, id});
}

Entry* StreamOps::RemoveOldest(Entry* entry, uint64_t count) {
  const Head head = OwnHead(*entry);
  ListTree* const gone = head.entries->Cut(0, count);
  SetHead(entry, head);
  return gone == nullptr ? nullptr : NewWith({}, 0, gone);
}

Entry* StreamOps::RemoveRange(Entry* entry, uint64_t first, uint64_t last) {
  // Up to this many entries are erased faster than they are cut out.
  constexpr uint64_t kShortRange = 8;
  const StreamIdRange range = Stream(*entry).RangeOf(first, last);
  const Head head = OwnHead(*entry);
  ListTree* gone = nullptr;
  if (last - first > kShortRange) {
    gone = head.entries->Cut(first, last);
  } else {
    while (last > first) head.entries->Erase(--last);
  }
  SetHead(entry, head);
  NoteAbsent(entry, range);
  return gone == nullptr ? nullptr : NewWith({}, 0, gone);
}

void StreamOps::NoteAbsent(Entry* entry, const StreamIdRange& range) {
  const GroupsBox* const groups = HeadOf(*entry).groups;
  if (groups == nullptr || groups->value().highest_id() < range.first) return;
  OwnGroups(entry).ChangeEach([&range](const ConsumerGroup& group) { return group.pending().CountInStream(range) > 0; },
                              [&range](ConsumerGroup& group) {
                                std::vector<StreamId> ids;
                                group.pending().ForEachInStream(
                                    range, [&ids](const PendingEntry& pending) { ids.push_back(pending.key()); });
                                for (const StreamId id : ids) group.SetInStream(id, false);
                              });
}

void StreamOps::NoteLastIdRaised(Entry* entry, StreamId before) {
  const Head head = HeadOf(*entry);
  if (head.groups == nullptr || head.groups->value().highest_id() <= before) return;
  const StreamId last = head.counters.last_id;
  NoteAbsent(entry, {*before.Next(), last});
  if (!Stream(*entry).Has(last)) return;
  OwnGroups(entry).ChangeEach([last](const ConsumerGroup& group) { return group.pending().Find(last) != nullptr; },
                              [last](ConsumerGroup& group) { group.SetInStream(last, true); });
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

void StreamOps::ChangeGroup(Entry* entry, std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change) {
  OwnGroups(entry).Change(name, change);
}

Entry* StreamOps::NewWith(ConsumerGroup group) {
  Entry* const entry = New({}, 0);
  AddGroup(entry, std::move(group));
  return entry;
}

Entry* StreamOps::RemoveGroup(Entry* entry, std::string_view name) {
  Entry* const removed = NewWith(OwnGroups(entry).Take(name));
  if (Head head = HeadOf(*entry); head.groups->value().all().empty()) {
    GroupsBox::Drop(std::exchange(head.groups, nullptr));
    SetHead(entry, head);
  }
  return removed;
}

Entry* StreamOps::AcknowledgeRange(Entry* entry, std::string_view group, const StreamIdRange& range) {
  // Up to this many entries are erased faster than every consumer's list is searched and cut.
  constexpr uint64_t kShortRange = 256;
  const PendingEntries& pending = Stream(*entry).groups().Find(group)->pending();
  if (pending.abandoned() > 0 || pending.CountInStream(range) > kShortRange) {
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
    return ListTree::DropSome(head.entries, kStreamStepLeaves);
  }
  SetHead(entry, head);
  return true;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow StreamOps::kRow = {
    .name = "stream",
    .encoding = [](const Entry&) { return Encoding::kStream; },
    .size = [](const Entry& entry) { return Stream(entry).size(); },
    .outside_bytes =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          return head.entries->bytes() + GroupsBox::BytesOf(head.groups) + ProducersBox::BytesOf(head.producers);
        },
    .share =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          head.entries->Share();
          GroupsBox::Share(head.groups);
          ProducersBox::Share(head.producers);
        },
    .drop =
        [](const Entry& entry) {
          const Head head = HeadOf(entry);
          ListTree::Drop(head.entries);
          GroupsBox::Drop(head.groups);
          ProducersBox::Drop(head.producers);
        },
    // An entry that is being freed belongs to the caller alone.
    .drop_some = [](const Entry& entry) { return DropSome(const_cast<Entry*>(&entry)); },
    // Nothing is given up early, because the RDB writer walks a stream twice. Adding and trimming copy only its ends.
    .read_once = [](Entry*) {},
    .relocate = [](Entry* entry, uint64_t cursor, Relocator* relocator) -> uint64_t {
      Head head = HeadOf(*entry);
      head.entries = ListTree::Relocate(head.entries, &cursor, relocator);
      SetHead(entry, head);
      return cursor;
    },
    .apply_limits = [](Entry* entry, const ValueLimits&) { return entry; },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          const Head head = HeadOf(entry);
          ValueDigest digest = DigestOf(*head.entries, head.counters, seed);
          if (head.groups != nullptr) digest = head.groups->value().Digest(digest);
          return head.producers == nullptr ? digest : head.producers->value().Digest(digest);
        },
};

}  // namespace skein::storage
