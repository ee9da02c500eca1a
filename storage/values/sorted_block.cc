#include "storage/values/sorted_block.h"

#include <algorithm>
#include <cstdlib>

#include "glog/logging.h"

namespace skein::storage {

SortedBlock SortedBlock::Make(char* at, size_t room) {
  DCHECK_LE(room, kMostRoom);
  SortedBlock made(at);
  std::memset(at, 0, kHead);
  made.Put(kRoomAt, room);
  return made;
}

uint32_t SortedBlock::CountBefore(const SortedBound& bound) const {
  uint32_t low = 0;
  uint32_t high = size();
  while (low < high) {
    const uint32_t middle = (low + high) / 2;
    if (bound.IsBehind(ScoreAt(middle), [&] { return MemberAt(middle); })) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

void SortedBlock::WriteScore(char* at, size_t width, double score) {
  if (width == sizeof(double)) return Write(at, score);
  if (width == sizeof(int32_t)) return Write(at, static_cast<int32_t>(score));
  if (width != 0) Write(at, static_cast<int16_t>(score));
}

void SortedBlock::Widen(size_t to) {
  const size_t from = width();
  if (to <= from) return;
  char* const scores = ScorePlace(size(), 0);
  // From the back, so that no score is overwritten before it has been read.
  for (size_t i = size(); i-- > 0;) WriteScore(scores + i * to, to, ReadScore(scores + i * from, from));
  at_[kWidthAt] = static_cast<char>(to);
}

bool SortedBlock::Insert(uint32_t place, const ScoredMember& member, uint8_t tag) {
  const uint32_t count = size();
  const size_t bytes = SizeOf(member.member);
  const size_t each = WidthWith(member.score);
  if (RoomFor(count + 1, used() + bytes, each) > room()) return false;
  Widen(each);
  char* const lowest = at_ + room() - used();
  char* const end = place == count ? lowest : EndOf(place);
  std::memmove(lowest - bytes, lowest, static_cast<size_t>(end - lowest));
  // From the back, so that nothing is overwritten before it has moved. What follows the place in one array moves
  // together with what precedes it in the next.
  const size_t behind = count - place;
  std::memmove(ScorePlace(count + 1, place + 1), ScorePlace(count, place), behind * each);
  std::memmove(LengthPlace(count + 1, place + 1), LengthPlace(count, place), behind + place * each);
  std::memmove(TagPlace(place + 1), TagPlace(place), count);

  const bool inside = member.member.size() <= kMostInside;
  if (!inside) {
    SharedBytes* const outside = SharedBytes::New(member.member);
    std::memcpy(end - bytes, static_cast<const void*>(&outside), bytes);
    at_[kOutsideAt] = 1;
  } else if (bytes != 0) {
    std::memcpy(end - bytes, member.member.data(), bytes);
  }
  *TagPlace(place) = static_cast<char>(tag);
  *LengthPlace(count + 1, place) = static_cast<char>(inside ? bytes : kOutsideLength);
  WriteScore(ScorePlace(count + 1, place), each, member.score);
  Put(kUsedAt, used() + bytes);
  Put(kCountAt, count + 1);
  return true;
}

bool SortedBlock::SetScore(uint32_t place, double score) {
  const uint32_t count = size();
  const size_t each = WidthWith(score);
  if (RoomFor(count, used(), each) > room()) return false;
  Widen(each);
  char* const payload = PayloadAt(place);
  uint32_t to = CountBefore(SortedBound::Before({MemberAt(place, payload), score}));
  if (to > place) --to;  // it has counted itself
  if (to != place) {
    // Moves `bytes` bytes to `target`, and those in between into their place.
    const auto move = [](char* source, char* target, size_t bytes) {
      char saved[kMostInside];
      std::memmove(saved, source, bytes);
      const auto between = static_cast<size_t>(std::abs(target - source));
      target < source ? std::memmove(target + bytes, target, between) : std::memmove(source, source + bytes, between);
      std::memmove(target, saved, bytes);
    };
    const size_t bytes = SizeAt(place);
    move(payload, to < place ? EndOf(to) - bytes : PayloadAt(to), bytes);
    move(TagPlace(place), TagPlace(to), 1);
    move(LengthPlace(count, place), LengthPlace(count, to), 1);
    move(ScorePlace(count, place), ScorePlace(count, to), each);
  }
  WriteScore(ScorePlace(count, to), each, score);
  return true;
}

void SortedBlock::Erase(uint32_t place) {
  const uint32_t count = size();
  const size_t bytes = SizeAt(place);
  DropOutside(place, place + 1);
  char* const lowest = at_ + room() - used();
  std::memmove(lowest + bytes, lowest, static_cast<size_t>(PayloadAt(place) - lowest));
  const size_t behind = count - 1 - place;
  std::memmove(TagPlace(place), TagPlace(place + 1), count - 1);
  std::memmove(LengthPlace(count - 1, place), LengthPlace(count, place + 1), behind + place * width());
  std::memmove(ScorePlace(count - 1, place), ScorePlace(count, place + 1), behind * width());
  Put(kUsedAt, used() - bytes);
  Put(kCountAt, count - 1);
}

void SortedBlock::Take(const SortedBlock& from, uint32_t begin, uint32_t end) {
  if (begin == end) return;
  const uint32_t count = size();
  const uint32_t taken = end - begin;
  const uint32_t all = count + taken;
  const char* const members = from.EndOf(end);
  const auto bytes = static_cast<size_t>(from.EndOf(begin) - members);
  DCHECK_LE(RoomFor(all, used() + bytes, std::max(width(), from.width())), room());
  Widen(from.width());
  std::memmove(ScorePlace(all, 0), ScorePlace(count, 0), count * width());
  std::memmove(LengthPlace(all, 0), LengthPlace(count, 0), count);
  std::memcpy(TagPlace(count), from.TagPlace(begin), taken);
  std::memcpy(LengthPlace(all, count), from.LengthPlace(from.size(), begin), taken);
  if (width() == from.width()) {
    std::memcpy(ScorePlace(all, count), from.ScorePlace(from.size(), begin), taken * width());
  } else {
    for (uint32_t i = 0; i < taken; ++i) WriteScore(ScorePlace(all, count + i), width(), from.ScoreAt(begin + i));
  }
  Put(kUsedAt, used() + bytes);
  std::memcpy(at_ + room() - used(), members, bytes);
  Put(kCountAt, all);
  if (from.has_outside()) at_[kOutsideAt] = 1;
}

// ---- What stands outside -------------------------------------------------------------------------------------------

template <typename F>
void SortedBlock::ForEachOutside(uint32_t begin, uint32_t end, F&& fn) const {
  if (!has_outside()) return;
  char* payload = EndOf(begin);
  for (uint32_t i = begin; i < end; ++i) {
    payload -= SizeAt(i);
    if (IsOutside(i)) fn(OutsideAt(payload), payload);
  }
}

size_t SortedBlock::OutsideBytes() const {
  size_t bytes = 0;
  ForEachOutside(0, size(), [&bytes](SharedBytes* outside, char*) { bytes += BytesOutside(outside->view()); });
  return bytes;
}

void SortedBlock::ShareOutside(uint32_t begin, uint32_t end) const {
  ForEachOutside(begin, end, [](SharedBytes* outside, char*) { outside->Share(); });
}

void SortedBlock::RelocateOutside(Relocator* relocator) {
  ForEachOutside(0, size(), [relocator](SharedBytes* outside, char* payload) {
    outside = outside->Relocate(relocator);
    std::memcpy(payload, static_cast<const void*>(&outside), sizeof(void*));
  });
}

void SortedBlock::DropOutside(uint32_t begin, uint32_t end) const {
  ForEachOutside(begin, end, [](SharedBytes* outside, char*) { SharedBytes::Drop(outside); });
}

}  // namespace skein::storage
