#include "storage/keyspace/stream_block.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/same_bytes.h"

namespace skein::storage {
namespace {

namespace coding = stream_coding;

// The first byte of an entry.
constexpr uint8_t kNewNames = 0x80, kEarlierNames = 0x40, kRelativeSequence = 0x20, kSequenceBits = 0x1f;
// How many lists of names a new entry is compared with, besides the first.
constexpr int kRecentNames = 16;

uint16_t LoadOffset(const char* at) {
  uint16_t offset;
  std::memcpy(&offset, at, sizeof(offset));
  return offset;
}

char* StoreOffset(char* at, uint16_t offset) {
  std::memcpy(at, &offset, sizeof(offset));
  return at + sizeof(offset);
}

// What an entry takes as one element of a listpack. `text`: StreamEntry::bytes.
uint32_t PackedEntrySize(StreamId id, uint64_t words, size_t text) {
  size_t size = coding::VarintSize(id.ms) + coding::VarintSize(id.sequence) + coding::VarintSize(words) + text;
  size += size < 64 ? 1 : size < 4096 ? 2 : 5;
  return static_cast<uint32_t>(size + coding::VarintSize(size));
}

// The next size at which more entries of `bytes` each fill an allocation better than `filled` bytes fill theirs, or 0.
size_t BetterBlockSize(size_t filled, size_t bytes) {
  const size_t now = AllocationSize(filled);
  if ((now - filled) * 64 <= now && bytes * 8 <= now) return 0;
  for (size_t more = filled + bytes; more <= kLargestInSlab; more += bytes) {
    if (more * (now + sizeof(StreamBlock)) > filled * (AllocationSize(more) + sizeof(StreamBlock))) return more;
  }
  return 0;
}

}  // namespace

// What precedes the names or values of an entry that is about to be added.
class StreamBlock::Header {
 public:
  // `names`: the result of FindNames.
  Header(const StreamBlock& block, StreamId id, uint16_t names, uint64_t pairs, size_t name_bytes) {
    const bool relative = id.sequence >= block.base_.sequence;
    const uint64_t sequence = id.sequence - (relative ? block.base_.sequence : 0);
    const uint8_t where = names == 0 ? kNewNames : names == kFirstNames ? 0 : kEarlierNames;
    char* at = bytes_;
    *at++ = static_cast<char>(where | (relative ? kRelativeSequence : 0) | std::min<uint64_t>(sequence, kSequenceBits));
    if (sequence >= kSequenceBits) at = coding::PutVarint(at, sequence - kSequenceBits);
    at = coding::PutVarint(at, id.ms - block.base_.ms);
    last_names_ = names == 0 ? static_cast<uint16_t>(block.used_ + (at - bytes_)) : block.last_names_;
    if (where == kEarlierNames) at = StoreOffset(at, names);
    if (where == kNewNames)
      at = coding::PutVarint(coding::PutVarint(StoreOffset(at, block.last_names_), pairs), name_bytes);
    size_ = at - bytes_;
    overhead_ = sizeof(uint16_t) + size_ + (names == 0 ? name_bytes : 0);
  }

  std::string_view bytes() const { return {bytes_, size_}; }
  // What the entry takes besides its values.
  size_t overhead() const { return overhead_; }
  uint16_t last_names() const { return last_names_; }

 private:
  char bytes_[48];
  size_t size_, overhead_;
  uint16_t last_names_;
};

StreamBlock::Buffer::Buffer(size_t bytes) : owners_(new (Allocate(bytes)) Owners(1)) {}

StreamBlock::Buffer::~Buffer() {
  if (owners_ != nullptr && (unique() || owners_->fetch_sub(1, std::memory_order_acq_rel) == 1)) std::free(owners_);
}

// ---- Reading -------------------------------------------------------------------------------------------------------

inline StreamId StreamBlock::TakeId(const char** at) const {
  const auto head = static_cast<uint8_t>(*(*at)++);
  uint64_t sequence = head & kSequenceBits;
  if (sequence == kSequenceBits) sequence += coding::TakeVarint(at);
  return {base_.ms + coding::TakeVarint(at), sequence + ((head & kRelativeSequence) != 0 ? base_.sequence : 0)};
}

StreamId StreamBlock::IdAt(uint32_t place) const {
  const char* at = buffer_.get() + LoadOffset(OffsetAt(place));
  return TakeId(&at);
}

StreamEntry StreamBlock::At(uint32_t place) const {
  DCHECK_LT(place, count_);
  const char* at = buffer_.get() + LoadOffset(OffsetAt(place));
  const auto head = static_cast<uint8_t>(*at);
  StreamEntry entry;
  entry.id_ = TakeId(&at);
  const char* names = (head & kNewNames) != 0 ? at : buffer_.get() + kFirstNames;
  if ((head & kEarlierNames) != 0) {
    names = buffer_.get() + LoadOffset(at);
    at += sizeof(uint16_t);
  }
  names += sizeof(uint16_t);
  entry.pairs_ = coding::TakeVarint(&names);
  entry.names_ = coding::TakeText(&names);
  entry.values_ = (head & kNewNames) != 0 ? names : at;
  return entry;
}

uint32_t StreamBlock::CountBelow(StreamId id) const {
  uint32_t low = 0;
  for (uint32_t high = count_; low < high;) {
    const uint32_t middle = (low + high) / 2;
    if (IdAt(middle) < id) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

StreamBlock::Totals StreamBlock::totals() const {
  return {count_, capacity_ > kLargestInSlab ? FootprintOf(capacity_) : capacity_, packed_};
}

template <typename F>
uint16_t StreamBlock::FindNames(size_t bytes, const F& equals) const {
  if (count_ == 0) return 0;
  uint16_t offset = kFirstNames, next = last_names_;
  for (int i = 0; i <= kRecentNames; ++i) {
    const char* at = buffer_.get() + offset + sizeof(uint16_t);
    coding::TakeVarint(&at);
    if (coding::TakeVarint(&at) == bytes && equals(at)) return offset;
    if (next == kFirstNames) break;
    offset = std::exchange(next, LoadOffset(buffer_.get() + next));
  }
  return 0;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

void StreamBlock::Reallocate(size_t bytes) {
  const size_t capacity = AllocationSize(bytes), offsets = sizeof(uint16_t) * count_;
  CHECK_LE(capacity, UINT32_MAX) << "see StreamEntry::Fits";
  Buffer fresh(capacity);
  if (count_ > 0) {
    constexpr size_t kBegin = sizeof(Buffer::Owners);
    std::memcpy(fresh.get() + kBegin, buffer_.get() + kBegin, used_ - kBegin);
    std::memcpy(fresh.get() + capacity - offsets, buffer_.get() + capacity_ - offsets, offsets);
  }
  buffer_ = std::move(fresh);
  capacity_ = static_cast<uint32_t>(capacity);
}

void StreamBlock::ShrinkToFit() {
  if (AllocationSize(filled()) < capacity_) Reallocate(filled());
}

bool StreamBlock::MakeRoom(size_t bytes, size_t room) {
  const size_t wanted = filled() + bytes;
  if (wanted <= capacity_) return true;
  if (count_ > 0 && wanted > kUsualBytes && BetterBlockSize(filled(), bytes) == 0) return false;
  size_t expected = kUsualBytes;
  if (2 * bytes > kUsualBytes && room > bytes) {
    for (size_t better = wanted; better != 0; better = BetterBlockSize(better, bytes)) expected = better;
  }
  Reallocate(std::max(wanted, std::min(filled() + room, expected)));
  return true;
}

inline char* StreamBlock::Begin(const Header& header) {
  StoreOffset(OffsetAt(count_++), static_cast<uint16_t>(used_));
  last_names_ = header.last_names();
  return std::ranges::copy(header.bytes(), buffer_.get() + used_).out;
}

bool StreamBlock::Append(StreamId id, std::span<const std::string_view> words, size_t room) {
  if (capacity_ > kLargestInSlab) return false;
  if (count_ == 0) base_ = id;
  size_t name_bytes = 0, value_bytes = 0;
  for (size_t i = 0; i < words.size(); i += 2) {
    name_bytes += coding::VarintSize(words[i].size()) + words[i].size();
    value_bytes += coding::VarintSize(words[i + 1].size()) + words[i + 1].size();
  }
  const uint16_t names = FindNames(name_bytes, [words](const char* at) {
    for (size_t i = 0; i < words.size(); i += 2) {
      if (!SameBytes(coding::TakeText(&at), words[i])) return false;
    }
    return true;
  });
  const Header header(*this, id, names, words.size() / 2, name_bytes);
  // The exact size is needed only near the end of the allocation.
  if (filled() + header.overhead() + value_bytes + words.size() / 2 > capacity_) {
    size_t bytes = header.overhead();
    for (size_t i = 1; i < words.size(); i += 2) bytes += coding::ValueSize(words[i]);
    if (!MakeRoom(bytes, room)) return false;
  }
  if (!buffer_.unique()) Reallocate(capacity_);
  char* at = Begin(header);
  for (size_t i = 0; names == 0 && i < words.size(); i += 2) {
    at = std::ranges::copy(words[i], coding::PutVarint(at, words[i].size())).out;
  }
  for (size_t i = 1; i < words.size(); i += 2) at = coding::PutValue(at, words[i]);
  used_ = static_cast<uint32_t>(at - buffer_.get());
  DCHECK_LE(filled(), capacity_);
  packed_ += PackedEntrySize(id, words.size(), name_bytes + value_bytes);
  return true;
}

bool StreamBlock::AppendCopy(const StreamEntry& entry) {
  if (count_ == 0) base_ = entry.id();
  const std::string_view own = entry.names_;
  const uint16_t names = FindNames(own.size(), [own](const char* at) { return SameBytes({at, own.size()}, own); });
  const Header header(*this, entry.id(), names, entry.pairs_, own.size());
  const size_t values = entry.Measure().values;
  if (filled() + header.overhead() + values > capacity_) return false;
  char* at = Begin(header);
  if (names == 0) at = std::ranges::copy(own, at).out;
  used_ = static_cast<uint32_t>(std::copy_n(entry.values_, values, at) - buffer_.get());
  return true;
}

void StreamBlock::Erase(uint32_t first, uint32_t last) {
  DCHECK(first < last && last <= count_ && last - first < count_);
  const auto packed_of = [this](uint32_t begin, uint32_t end) {
    uint32_t sum = 0;
    for (; begin < end; ++begin) {
      const StreamEntry entry = At(begin);
      sum += PackedEntrySize(entry.id(), entry.words(), entry.bytes());
    }
    return sum;
  };
  const uint32_t count = last - first;
  const uint32_t gone =
      2 * count <= count_ ? packed_of(first, last) : packed_ - packed_of(0, first) - packed_of(last, count_);
  packed_ -= gone;
  erased_ += gone;
  if (!buffer_.unique()) Reallocate(capacity_);
  std::memmove(OffsetAt(count_ - count - 1), OffsetAt(count_ - 1), sizeof(uint16_t) * (count_ - last));
  count_ = static_cast<uint16_t>(count_ - count);
}

bool StreamBlock::Repack(const StreamBlock& earlier) {
  StreamBlock fresh;
  fresh.Reallocate(std::min<size_t>(size_t{earlier.capacity_} + capacity_, kLargestInSlab));
  for (const StreamBlock* from : {&earlier, &std::as_const(*this)}) {
    for (uint32_t place = 0; place < from->count_; ++place) {
      if (fresh.AppendCopy(from->At(place))) continue;
      erased_ = 0;  // so that the next deletion does not try again
      return false;
    }
    fresh.packed_ += from->packed_;
  }
  fresh.ShrinkToFit();
  *this = std::move(fresh);
  return true;
}

bool StreamBlock::DropSome(size_t* budget) {
  if (*budget == 0) return true;
  --*budget;
  buffer_ = Buffer();
  return false;
}

bool StreamBlock::Relocate(Relocator* relocator) {
  if (count_ > 0) buffer_.Relocate(relocator);
  return true;
}

}  // namespace skein::storage
