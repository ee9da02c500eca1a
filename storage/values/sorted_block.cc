#include "storage/values/sorted_block.h"

#include <algorithm>

#include "glog/logging.h"

namespace skein::storage {

SortedBlock SortedBlock::Make(char* at, size_t room) {
  DCHECK_LE(room, kMostRoom);
  // Tags are compared eight at a time.
  static_assert(kEach >= 1 + kTagsOverread);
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

bool SortedBlock::Insert(uint32_t place, const ScoredMember& member, uint8_t tag) {
  const uint32_t count = size();
  const size_t bytes = SizeOf(member.member);
  if (RoomFor(count + 1, used() + bytes) > room()) return false;
  // From the back, so that nothing is overwritten before it has moved.
  const size_t behind = count - place;
  std::memmove(ScorePlace(count + 1, place + 1), ScorePlace(count, place), behind * sizeof(double));
  std::memmove(ScorePlace(count + 1, 0), ScorePlace(count, 0), place * sizeof(double));
  std::memmove(DistancePlace(count + 1, place + 1), DistancePlace(count, place), behind * sizeof(uint16_t));
  std::memmove(DistancePlace(count + 1, 0), DistancePlace(count, 0), place * sizeof(uint16_t));
  std::memmove(TagPlace(place + 1), TagPlace(place), behind);

  const size_t distance = used() + bytes;
  char* const at = at_ + room() - distance;
  if (member.member.size() <= kMostInside) {
    *at = static_cast<char>(member.member.size());
    if (!member.member.empty()) std::memcpy(at + 1, member.member.data(), member.member.size());
  } else {
    SharedBytes* const outside = SharedBytes::New(member.member);
    *at = static_cast<char>(kOutsideLength);
    std::memcpy(at + 1, static_cast<const void*>(&outside), sizeof(void*));
    Put(kFlagsAt, Get<uint16_t>(kFlagsAt) | kOutside);
  }
  *TagPlace(place) = static_cast<char>(tag);
  Write(DistancePlace(count + 1, place), static_cast<uint16_t>(distance));
  Write(ScorePlace(count + 1, place), member.score);
  Put(kUsedAt, distance);
  Put(kCountAt, count + 1);
  return true;
}

void SortedBlock::SetScore(uint32_t place, double score) {
  const uint32_t count = size();
  uint32_t to = CountBefore(SortedBound::Before({MemberAt(place), score}));
  if (to > place) --to;  // it has counted itself
  const char tag = *TagPlace(place);
  const auto distance = Read<uint16_t>(DistancePlace(count, place));
  // Those between the two places move by one.
  const uint32_t from = to < place ? to : place + 1;
  const uint32_t onto = to < place ? to + 1 : place;
  const size_t moved = to < place ? place - to : to - place;
  std::memmove(TagPlace(onto), TagPlace(from), moved);
  std::memmove(DistancePlace(count, onto), DistancePlace(count, from), moved * sizeof(uint16_t));
  std::memmove(ScorePlace(count, onto), ScorePlace(count, from), moved * sizeof(double));
  *TagPlace(to) = tag;
  Write(DistancePlace(count, to), distance);
  Write(ScorePlace(count, to), score);
}

void SortedBlock::Erase(uint32_t place) {
  const uint32_t count = size();
  const size_t bytes = SizeAt(place);
  const size_t distance = Read<uint16_t>(DistancePlace(count, place));
  DropOutside(place, place + 1);
  // Those that came after it move up, so that there are no holes.
  char* const begin = at_ + room() - used();
  std::memmove(begin + bytes, begin, used() - distance);
  for (uint32_t i = 0; i < count; ++i) {
    const auto other = Read<uint16_t>(DistancePlace(count, i));
    Write(DistancePlace(count, i), static_cast<uint16_t>(other > distance ? other - bytes : other));
  }
  const size_t behind = count - 1 - place;
  std::memmove(TagPlace(place), TagPlace(place + 1), behind);
  std::memmove(DistancePlace(count - 1, 0), DistancePlace(count, 0), place * sizeof(uint16_t));
  std::memmove(DistancePlace(count - 1, place), DistancePlace(count, place + 1), behind * sizeof(uint16_t));
  std::memmove(ScorePlace(count - 1, 0), ScorePlace(count, 0), place * sizeof(double));
  std::memmove(ScorePlace(count - 1, place), ScorePlace(count, place + 1), behind * sizeof(double));
  Put(kUsedAt, used() - bytes);
  Put(kCountAt, count - 1);
}

void SortedBlock::Take(const SortedBlock& from, uint32_t begin, uint32_t end) {
  if (begin == end) return;
  const uint32_t count = size();
  const uint32_t taken = end - begin;
  const uint32_t all = count + taken;
  std::memmove(ScorePlace(all, 0), ScorePlace(count, 0), count * sizeof(double));
  std::memmove(DistancePlace(all, 0), DistancePlace(count, 0), count * sizeof(uint16_t));
  std::memcpy(ScorePlace(all, count), from.ScorePlace(from.size(), begin), taken * sizeof(double));
  std::memcpy(TagPlace(count), from.TagPlace(begin), taken);
  size_t distance = used();
  for (uint32_t i = 0; i < taken; ++i) {
    const size_t bytes = from.SizeAt(begin + i);
    distance += bytes;
    std::memcpy(at_ + room() - distance, from.PayloadAt(begin + i), bytes);
    Write(DistancePlace(all, count + i), static_cast<uint16_t>(distance));
  }
  DCHECK_LE(RoomFor(all, distance), room());
  Put(kUsedAt, distance);
  Put(kCountAt, all);
  Put(kFlagsAt, Get<uint16_t>(kFlagsAt) | from.Get<uint16_t>(kFlagsAt));
}

// ---- What stands outside -------------------------------------------------------------------------------------------

size_t SortedBlock::OutsideBytes() const {
  size_t bytes = 0;
  const uint32_t count = has_outside() ? size() : 0;
  for (uint32_t i = 0; i < count; ++i) bytes += BytesOutside(MemberAt(i));
  return bytes;
}

void SortedBlock::ShareOutside(uint32_t begin, uint32_t end) const {
  if (!has_outside()) return;
  for (uint32_t i = begin; i < end; ++i) {
    const char* const payload = PayloadAt(i);
    if (static_cast<uint8_t>(*payload) == kOutsideLength) OutsideAt(payload)->Share();
  }
}

void SortedBlock::RelocateOutside(Relocator* relocator) {
  const uint32_t count = has_outside() ? size() : 0;
  for (uint32_t i = 0; i < count; ++i) {
    char* const payload = const_cast<char*>(PayloadAt(i));
    if (static_cast<uint8_t>(*payload) != kOutsideLength) continue;
    SharedBytes* const outside = OutsideAt(payload)->Relocate(relocator);
    std::memcpy(payload + 1, static_cast<const void*>(&outside), sizeof(void*));
  }
}

void SortedBlock::DropOutside(uint32_t begin, uint32_t end) const {
  if (!has_outside()) return;
  for (uint32_t i = begin; i < end; ++i) {
    const char* const payload = PayloadAt(i);
    if (static_cast<uint8_t>(*payload) == kOutsideLength) SharedBytes::Drop(OutsideAt(payload));
  }
}

}  // namespace skein::storage
