#include "storage/values/packed_pairs.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <new>

#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage {
namespace {

// Pairs of more bytes stand outside: they would leave a leaf no room for others.
constexpr size_t kMostInside = 512;

// A field and its value in an allocation of their own. Never changed; who drops the last share frees it.
struct Outside {
  std::atomic<uint32_t> owners;
  char bytes[];

  static size_t Allocated(size_t field, size_t value) { return FootprintOf(sizeof(Outside) + field + value); }
  static const Outside* At(const char* pointer) {
    const Outside* outside;
    std::memcpy(static_cast<void*>(&outside), pointer, sizeof(void*));
    return outside;
  }
};

bool StandsOutside(size_t field, size_t value) { return field + value > kMostInside; }

}  // namespace

PackedPairs PackedPairs::Make(char* at, size_t room) {
  DCHECK_LE(room, kMostRoom);
  PackedPairs made(at);
  std::memset(at, 0, kHead);
  made.Put(kRoomAt, static_cast<uint16_t>(room));
  return made;
}

// ---- One pair ------------------------------------------------------------------------------------------------------

PackedPairs::Lengths PackedPairs::Measure(const char* pair) {
  const auto head = static_cast<uint8_t>(*pair);
  Lengths lengths{static_cast<uint32_t>(head & kShortField), static_cast<uint8_t>(pair[1]), pair + kShortHead,
                  kNoExpiry};
  if ((head & kLong) != 0) {
    std::memcpy(&lengths.field, pair + 1, sizeof(uint32_t));
    std::memcpy(&lengths.value, pair + 1 + sizeof(uint32_t), sizeof(uint32_t));
    lengths.bytes = pair + kLongHead;
  }
  if ((head & kTimed) != 0) {
    std::memcpy(&lengths.expire_at, lengths.bytes, sizeof(UnixMillis));
    lengths.bytes += sizeof(UnixMillis);
  }
  if ((head & (kLong | kApart)) == (kLong | kApart)) lengths.bytes = Outside::At(lengths.bytes)->bytes;
  return lengths;
}

size_t PackedPairs::SizeOf(const FieldValue& pair) {
  const size_t time = pair.expire_at == kNoExpiry ? 0 : sizeof(UnixMillis);
  const size_t field = pair.field.size();
  const size_t value = pair.value.size();
  if (field <= kShortField && value <= UINT8_MAX) return kShortHead + time + field + value;
  return kLongHead + time + (StandsOutside(field, value) ? sizeof(void*) : field + value);
}

size_t PackedPairs::SizeOfPair(const char* pair) { return SizeOf(Read(pair)); }

size_t PackedPairs::Write(const FieldValue& pair, size_t size) {
  const size_t distance = used() + size;
  char* at = at_ + room() - distance;
  const size_t field = pair.field.size();
  const size_t value = pair.value.size();
  const bool timed = pair.expire_at != kNoExpiry;
  const bool is_short = field <= kShortField && value <= UINT8_MAX;
  const bool apart = !is_short && StandsOutside(field, value);
  uint16_t noted = flags();
  if (timed) noted |= kExpires;
  if (apart) noted |= kOutside;
  Put(kFlagsAt, noted);
  Put(kUsedAt, static_cast<uint16_t>(distance));
  if (is_short) {
    *at++ = static_cast<char>(field | (timed ? kTimed : 0));
    *at++ = static_cast<char>(value);
  } else {
    const uint32_t lengths[2] = {static_cast<uint32_t>(field), static_cast<uint32_t>(value)};
    *at++ = static_cast<char>(kLong | (timed ? kTimed : 0) | (apart ? kApart : 0));
    std::memcpy(at, lengths, sizeof(lengths));
    at += sizeof(lengths);
  }
  if (timed) {
    std::memcpy(at, &pair.expire_at, sizeof(UnixMillis));
    at += sizeof(UnixMillis);
  }
  if (apart) {
    auto* const outside = new (Allocate(sizeof(Outside) + field + value)) Outside;
    outside->owners.store(1, std::memory_order_relaxed);
    std::memcpy(at, static_cast<const void*>(&outside), sizeof(void*));
    at = outside->bytes;
  }
  if (field != 0) std::memcpy(at, pair.field.data(), field);
  if (value != 0) std::memcpy(at + field, pair.value.data(), value);
  return distance;
}

void PackedPairs::DropPair(const char* pair) {
  const auto head = static_cast<uint8_t>(*pair);
  if ((head & (kLong | kApart)) != (kLong | kApart)) return;
  auto* const outside =
      const_cast<Outside*>(Outside::At(pair + kLongHead + ((head & kTimed) != 0 ? sizeof(UnixMillis) : 0)));
  if (outside->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(outside);
}

// ---- Changing ------------------------------------------------------------------------------------------------------

bool PackedPairs::Append(const FieldValue& pair, uint8_t tag) {
  const uint32_t count = size();
  const size_t bytes = SizeOf(pair);
  if (!HasRoom(count + 1, bytes)) return false;
  const size_t distance = Write(pair, bytes);
  *TagAt(count) = static_cast<char>(tag);
  SetDistance(count, distance);
  Put(kCountAt, static_cast<uint16_t>(count + 1));
  return true;
}

bool PackedPairs::Replace(uint32_t place, const FieldValue& pair) {
  const char* const old = PairAt(place);
  const size_t bytes = SizeOf(pair);
  const FieldValue before = Read(old);
  const auto head = static_cast<uint8_t>(*old);
  if (before.value.size() == pair.value.size() && before.expire_at == pair.expire_at &&
      (head & (kLong | kApart)) != (kLong | kApart)) {
    if (!pair.value.empty()) std::memcpy(const_cast<char*>(before.value.data()), pair.value.data(), pair.value.size());
    return true;
  }
  if (!HasRoom(size(), bytes)) return false;
  const size_t distance = Write(pair, bytes);
  DropPair(old);
  SetDistance(place, distance);
  return true;
}

bool PackedPairs::SetExpiry(uint32_t place, UnixMillis at) {
  constexpr size_t kTime = sizeof(UnixMillis);
  char* const old = const_cast<char*>(PairAt(place));
  const auto head = static_cast<uint8_t>(*old);
  const size_t front = (head & kLong) != 0 ? kLongHead : kShortHead;
  const bool was_timed = (head & kTimed) != 0;
  const bool timed = at != kNoExpiry;
  if (was_timed && timed) std::memcpy(old + front, &at, kTime);
  if (was_timed == timed) return true;
  const size_t size = SizeAt(place);
  if (timed) {
    if (!HasRoom(this->size(), size + kTime)) return false;
    const size_t distance = used() + size + kTime;
    char* const fresh = at_ + room() - distance;
    std::memcpy(fresh, old, front);
    std::memcpy(fresh + front, &at, kTime);
    std::memcpy(fresh + front + kTime, old + front, size - front);
    *fresh = static_cast<char>(head | kTimed);
    Put(kFlagsAt, static_cast<uint16_t>(flags() | kExpires));
    Put(kUsedAt, static_cast<uint16_t>(distance));
    SetDistance(place, distance);
    return true;
  }
  // What stands before the time moves to where it ends.
  *old = static_cast<char>(head & ~kTimed);
  std::memmove(old + kTime, old, front);
  if (Distance(place) == used()) Put(kUsedAt, static_cast<uint16_t>(used() - kTime));
  SetDistance(place, Distance(place) - kTime);
  return true;
}

void PackedPairs::Erase(uint32_t place) {
  const char* const pair = PairAt(place);
  // The latest leaves no hole.
  if (Distance(place) == used()) Put(kUsedAt, static_cast<uint16_t>(used() - SizeOfPair(pair)));
  DropPair(pair);
  const uint32_t count = size();
  for (uint32_t next = place + 1; next < count; ++next) {
    *TagAt(next - 1) = *TagAt(next);
    SetDistance(next - 1, Distance(next));
  }
  Put(kCountAt, static_cast<uint16_t>(count - 1));
}

void PackedPairs::TakeOne(const PackedPairs& from, uint32_t place) {
  const char* const pair = from.PairAt(place);
  const size_t bytes = from.SizeAt(place);
  const uint32_t count = size();
  DCHECK(HasRoom(count + 1, bytes));
  const size_t distance = used() + bytes;
  std::memcpy(at_ + room() - distance, pair, bytes);
  Put(kUsedAt, static_cast<uint16_t>(distance));
  *TagAt(count) = *from.TagAt(place);
  SetDistance(count, distance);
  Put(kCountAt, static_cast<uint16_t>(count + 1));
  Put(kFlagsAt, static_cast<uint16_t>(flags() | from.flags()));
}

void PackedPairs::Take(const PackedPairs& from, uint32_t begin, uint32_t end) {
  for (uint32_t place = begin; place < end; ++place) TakeOne(from, place);
}

// ---- All pairs -----------------------------------------------------------------------------------------------------

UnixMillis PackedPairs::NextExpiry() const {
  UnixMillis next = kNoExpiry;
  if (!expires()) return next;
  ForEach([&](const FieldValue& pair) {
    if (pair.expire_at != kNoExpiry && (next == kNoExpiry || pair.expire_at < next)) next = pair.expire_at;
  });
  return next;
}

size_t PackedPairs::LiveBytes() const {
  size_t bytes = 0;
  const uint32_t count = size();
  for (uint32_t place = 0; place < count; ++place) bytes += SizeAt(place);
  return bytes;
}

size_t PackedPairs::OutsideBytes() const {
  size_t bytes = 0;
  if (!has_outside()) return bytes;
  ForEach([&](const FieldValue& pair) { bytes += BytesOutside(pair); });
  return bytes;
}

template <typename F>
void PackedPairs::ForEachOutside(F&& fn) const {
  if (!has_outside()) return;
  const uint32_t count = size();
  for (uint32_t place = 0; place < count; ++place) {
    char* const pair = const_cast<char*>(PairAt(place));
    const auto head = static_cast<uint8_t>(*pair);
    if ((head & (kLong | kApart)) != (kLong | kApart)) continue;
    char* const pointer = pair + kLongHead + ((head & kTimed) != 0 ? sizeof(UnixMillis) : 0);
    fn(const_cast<Outside*>(Outside::At(pointer)), pointer);
  }
}

void PackedPairs::ShareOutside() const {
  ForEachOutside([](Outside* outside, char*) { outside->owners.fetch_add(1, std::memory_order_relaxed); });
}

void PackedPairs::RelocateOutside(Relocator* relocator) {
  ForEachOutside([relocator](Outside* outside, char* pointer) {
    outside = relocator->RelocateOwned(outside, outside->owners);
    std::memcpy(pointer, static_cast<const void*>(&outside), sizeof(void*));
  });
}

void PackedPairs::DropOutside() const {
  if (!has_outside()) return;
  const uint32_t count = size();
  for (uint32_t place = 0; place < count; ++place) DropPair(PairAt(place));
}

size_t PackedPairs::BytesOutside(const FieldValue& pair) {
  const size_t field = pair.field.size();
  const size_t value = pair.value.size();
  if ((field <= kShortField && value <= UINT8_MAX) || !StandsOutside(field, value)) return 0;
  return Outside::Allocated(field, value);
}

}  // namespace skein::storage
