#include "storage/keyspace/stream.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <type_traits>

#include "absl/container/fixed_array.h"
#include "glog/logging.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

constexpr size_t kMostVarint = 10;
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

// No entry with these words takes more.
size_t RoomFor(std::span<const std::string_view> words) {
  size_t room = 3 * kMostVarint;
  for (const std::string_view word : words) room += kMostVarint + word.size();
  return room;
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

bool StreamEntry::Fits(std::span<const std::string_view> words) { return RoomFor(words) <= size_t{1} << 30; }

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
  uint64_t low = 0, high = size();
  while (low < high) {
    const uint64_t middle = low + (high - low) / 2;
    if (At(middle).id() < id) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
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
  SetHead(entry, {entries, {}});
  return entry;
}

Entry* StreamOps::New(std::string_view key, uint32_t access) { return NewWith(key, access, ListTree::New()); }

void StreamOps::Add(Entry* entry, StreamId id, std::span<const std::string_view> words) {
  absl::FixedArray<char, kMostOnStack> encoded(RoomFor(words));
  char* at = encoded.data();
  for (const uint64_t number : {id.ms, id.sequence, uint64_t{words.size()}}) at = PutVarint(at, number);
  for (const std::string_view word : words) at = std::copy(word.begin(), word.end(), PutVarint(at, word.size()));
  Head head = OwnHead(*entry);
  DCHECK(id > head.counters.last_id && words.size() % 2 == 0);
  head.entries->Insert(head.entries->size(), ListElement(std::string_view(encoded.data(), at)));
  head.counters.last_id = id;
  ++head.counters.entries_added;
  SetHead(entry, head);
}

void StreamOps::Delete(Entry* entry, uint64_t index) {
  const StreamId id = Stream(*entry).At(index).id();
  Head head = OwnHead(*entry);
  head.entries->Erase(index);
  head.counters.max_deleted_id = std::max(head.counters.max_deleted_id, id);
  SetHead(entry, head);
}

Entry* StreamOps::RemoveOldest(Entry* entry, uint64_t count) {
  const Head head = OwnHead(*entry);
  ListTree* const gone = head.entries->Cut(0, count);
  SetHead(entry, head);
  return gone == nullptr ? nullptr : NewWith({}, 0, gone);
}

void StreamOps::SetCounters(Entry* entry, const StreamCounters& counters) {
  DCHECK(Stream(*entry).highest_id() <= counters.last_id);
  SetHead(entry, {HeadOf(*entry).entries, counters});
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow StreamOps::kRow = {
    .name = "stream",
    .encoding = [](const Entry&) { return Encoding::kStream; },
    .size = [](const Entry& entry) { return Stream(entry).size(); },
    .outside_bytes = [](const Entry& entry) { return HeadOf(entry).entries->bytes(); },
    .share = [](const Entry& entry) { HeadOf(entry).entries->Share(); },
    .drop = [](const Entry& entry) { ListTree::Drop(HeadOf(entry).entries); },
    .drop_some = [](const Entry& entry) { return ListTree::DropSome(HeadOf(entry).entries, kStreamStepLeaves); },
    // Nothing is given up early, because the RDB writer walks a stream twice. Adding and trimming copy only its ends.
    .read_once = [](Entry*) {},
    .apply_limits = [](Entry* entry, const ValueLimits&) { return entry; },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          const Head head = HeadOf(entry);
          return DigestOf(*head.entries, head.counters, seed);
        },
};

}  // namespace skein::storage
