#include "storage/values/packed_rows.h"

#include <cstdlib>
#include <new>

#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage {

char* PackedRows::Initialize(char* at, size_t room) {
  DCHECK_LE(room, kMostRoom);
  std::memset(at, 0, kHead);
  PackedRows(at).Put(kRoomAt, room);
  return at;
}

size_t PackedRows::TextSizeBound() const {
  if (at_[kOutsideAt] != 0) return SIZE_MAX;
  size_t bound = sizeof(NumberText);
  const Columns columns(*this);
  for (size_t place = 0, count = size(); place < count; ++place) {
    bound = std::max(bound, SizeOfCode(columns.code(place)));
  }
  return bound;
}

// ---- One row -------------------------------------------------------------------------------------------------------

inline void PackedRows::Widen(size_t to) {
  if (to <= width()) return;
  char* const integers = IntegerPlace(size(), 0);
  // From the back, so that none is overwritten before it has been read.
  for (uint32_t i = size(); i-- > 0;) StoreNarrow(integers + i * to, to, IntegerAt(i));
  at_[kWidthAt] = static_cast<char>(to);
}

inline void PackedRows::SetRow(uint32_t place, size_t code, int64_t integer) {
  *CodePlace(size(), place) = static_cast<char>(code);
  if (code == kOutsideCode) at_[kOutsideAt] = 1;
  StoreNarrow(IntegerPlace(size(), place), width(), integer);
}

char* PackedRows::InsertRow(uint32_t place, uint8_t tag, size_t code, int64_t integer) {
  const uint32_t count = size();
  const size_t bytes = SizeOfCode(code);
  const size_t each = WidthWithInteger(integer);
  if (RoomFor(count + 1, used() + bytes, each) > room()) return nullptr;
  Widen(each);
  char* const lowest = at_ + room() - used();
  char* end = lowest;
  // From the back, so that nothing is overwritten before it has moved. What follows the place in one array moves
  // together with what precedes it in the next.
  const size_t behind = count - place;
  if (behind != 0) {
    end = EndOf(place);
    std::memmove(lowest - bytes, lowest, static_cast<size_t>(end - lowest));
    std::memmove(IntegerPlace(count + 1, place + 1), IntegerPlace(count, place), behind * each);
  }
  if (behind + each != 0) std::memmove(CodePlace(count + 1, place + 1), CodePlace(count, place), behind + place * each);
  std::memmove(TagPlace(place + 1), TagPlace(place), count);
  Put(kUsedAt, used() + bytes);
  Put(kCountAt, count + 1);
  *TagPlace(place) = static_cast<char>(tag);
  SetRow(place, code, integer);
  return end - bytes;
}

char* PackedRows::ReplaceRow(uint32_t place, size_t code, int64_t integer) {
  const size_t before = SizeAt(place), bytes = SizeOfCode(code);
  const size_t each = WidthWithInteger(integer);
  if (RoomFor(size(), used() - before + bytes, each) > room()) return nullptr;
  if (CodeAt(place) == kOutsideCode) DropOutside(place, place + 1);
  char* const payload = PayloadAt(place);
  if (bytes != before) {
    char* const lowest = at_ + room() - used();
    std::memmove(lowest + before - bytes, lowest, static_cast<size_t>(payload - lowest));
    Put(kUsedAt, used() - before + bytes);
  }
  Widen(each);  // may need the room that the payload has given up
  SetRow(place, code, integer);
  return payload + before - bytes;
}

bool PackedRows::SetInteger(uint32_t place, int64_t integer) {
  const size_t each = WidthWithInteger(integer);
  if (RoomFor(size(), used(), each) > room()) return false;
  Widen(each);
  StoreNarrow(IntegerPlace(size(), place), each, integer);
  return true;
}

void PackedRows::MoveRow(uint32_t from, uint32_t to) {
  if (to == from) return;
  const auto move = [](char* source, char* target, size_t bytes) {
    char saved[kMostInside];
    std::memmove(saved, source, bytes);
    const auto between = static_cast<size_t>(std::abs(target - source));
    target < source ? std::memmove(target + bytes, target, between) : std::memmove(source, source + bytes, between);
    std::memmove(target, saved, bytes);
  };
  const uint32_t count = size();
  const size_t bytes = SizeAt(from);
  move(PayloadAt(from), to < from ? EndOf(to) - bytes : PayloadAt(to), bytes);
  move(TagPlace(from), TagPlace(to), 1);
  move(CodePlace(count, from), CodePlace(count, to), 1);
  move(IntegerPlace(count, from), IntegerPlace(count, to), width());
}

void PackedRows::Erase(uint32_t place) {
  const uint32_t count = size();
  const size_t bytes = SizeAt(place);
  if (CodeAt(place) == kOutsideCode) DropOutside(place, place + 1);
  char* const lowest = at_ + room() - used();
  std::memmove(lowest + bytes, lowest, static_cast<size_t>(PayloadAt(place) - lowest));
  const size_t behind = count - 1 - place;
  std::memmove(TagPlace(place), TagPlace(place + 1), count - 1);
  std::memmove(CodePlace(count - 1, place), CodePlace(count, place + 1), behind + place * width());
  if (width() != 0) std::memmove(IntegerPlace(count - 1, place), IntegerPlace(count, place + 1), behind * width());
  Put(kUsedAt, used() - bytes);
  Put(kCountAt, count - 1);
}

// ---- Rows of another block -----------------------------------------------------------------------------------------

void PackedRows::Take(const PackedRows& from, uint32_t begin, uint32_t end) {
  if (size() == 0 && end - begin == from.size()) {
    DCHECK_LE(from.RoomNeeded(), room());
    const size_t all = room(), bytes = from.used();
    std::memcpy(at_, from.at_, kHead + end * (kEach + from.width()));
    Put(kRoomAt, all);
    std::memcpy(at_ + all - bytes, from.at_ + from.room() - bytes, bytes);
    return;
  }
  if (begin == end) return;
  const uint32_t count = size();
  const uint32_t taken = end - begin;
  const uint32_t all = count + taken;
  const char* const payloads = from.EndOf(end);
  const auto bytes = static_cast<size_t>(from.EndOf(begin) - payloads);
  DCHECK_LE(RoomFor(all, used() + bytes, std::max(width(), from.width())), room());
  Widen(from.width());
  std::memmove(IntegerPlace(all, 0), IntegerPlace(count, 0), count * width());
  std::memmove(CodePlace(all, 0), CodePlace(count, 0), count);
  std::memcpy(TagPlace(count), from.TagPlace(begin), taken);
  std::memcpy(CodePlace(all, count), from.CodePlace(from.size(), begin), taken);
  if (width() == from.width()) {
    std::memcpy(IntegerPlace(all, count), from.IntegerPlace(from.size(), begin), taken * width());
  } else {
    for (uint32_t i = 0; i < taken; ++i) StoreNarrow(IntegerPlace(all, count + i), width(), from.IntegerAt(begin + i));
  }
  Put(kUsedAt, used() + bytes);
  std::memcpy(at_ + room() - used(), payloads, bytes);
  Put(kCountAt, all);
  at_[kOutsideAt] |= from.at_[kOutsideAt];
}

void PackedRows::TakeChosen(const PackedRows& from, uint32_t count, absl::FunctionRef<bool(uint32_t)> chosen) {
  DCHECK_EQ(size(), 0u);
  Widen(from.width());
  Put(kCountAt, count);
  const char* source = from.EndOf(0);
  char* target = EndOf(0);
  for (uint32_t i = 0, place = 0; place < count; ++i) {
    const size_t bytes = from.SizeAt(i);
    source -= bytes;
    if (!chosen(i)) continue;
    target -= bytes;
    std::memcpy(target, source, bytes);
    *TagPlace(place) = *from.TagPlace(i);
    SetRow(place++, from.CodeAt(i), from.IntegerAt(i));
  }
  Put(kUsedAt, static_cast<size_t>(EndOf(0) - target));
  DCHECK_LE(RoomNeeded(), room());
}

// ---- Payloads outside ----------------------------------------------------------------------------------------------

void PackedRows::Outside::Write(char* payload, std::string_view first, std::string_view second) {
  const Outside outside{new (Allocate(sizeof(Texts) + first.size() + second.size())) Texts,
                        static_cast<uint32_t>(first.size()), static_cast<uint32_t>(second.size())};
  first.copy(outside.texts->bytes, first.size());
  second.copy(outside.texts->bytes + first.size(), second.size());
  std::memcpy(payload, &outside, sizeof(outside));
}

size_t PackedRows::Outside::Footprint(size_t bytes) { return FootprintOf(sizeof(Texts) + bytes); }

template <typename F>
void PackedRows::ForEachOutside(uint32_t begin, uint32_t end, F&& fn) const {
  if (at_[kOutsideAt] == 0) return;
  char* payload = EndOf(begin);
  for (uint32_t i = begin; i < end; ++i) {
    payload -= SizeAt(i);
    if (CodeAt(i) == kOutsideCode) fn(payload);
  }
}

size_t PackedRows::SumOutside(uint32_t begin, uint32_t end) const {
  size_t bytes = 0;
  ForEachOutside(begin, end, [&bytes](const char* payload) {
    const Outside outside = Outside::At(payload);
    bytes += Outside::Footprint(size_t{outside.first_size} + outside.second_size);
  });
  return bytes;
}

void PackedRows::ShareOutside() const {
  ForEachOutside(0, size(), [](const char* payload) {
    Outside::At(payload).texts->owners.fetch_add(1, std::memory_order_relaxed);
  });
}

void PackedRows::DropOutside(uint32_t begin, uint32_t end) const {
  ForEachOutside(begin, end, [](const char* payload) {
    Outside::Texts* const texts = Outside::At(payload).texts;
    if (texts->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(texts);
  });
}

void PackedRows::RelocateOutside(Relocator* relocator) {
  ForEachOutside(0, size(), [relocator](char* payload) {
    Outside outside = Outside::At(payload);
    outside.texts = relocator->RelocateOwned(outside.texts, outside.texts->owners);
    std::memcpy(payload, &outside, sizeof(outside));
  });
}

}  // namespace skein::storage
