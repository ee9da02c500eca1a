// Members with their scores, in the order of score and then member, side by side in one piece of memory that can stand
// anywhere: within an entry, or as a leaf of a tree. Only CountBefore and SetScore depend on the order, so a small set
// uses it too, with scores of zero and members in the order of insertion.
//
//   uint16  number of members
//   uint16  bytes of the whole piece (its room)
//   uint16  bytes at the end that hold members
//   uint8   bytes of each score: 0 while all are zero, 2 or 4 while all are integers that fit, otherwise 8 (a double)
//   uint8   whether a member may be outside
//   a tag of each member (8 bits of its hash), the length of each (uint8), the scores
//   free room
//   members, the first one at the end
//
// A member of more than 254 bytes is a pointer to an allocation of its own, which any number of pieces can share.
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
#define SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/base/same_bytes.h"
#include "storage/values/lengths.h"
#include "storage/values/shared_bytes.h"
#include "storage/values/tags.h"

namespace skein::storage {

// A member of a sorted set, as a view of where it stands. The score is a number; zero and minus zero are equal.
struct ScoredMember {
  std::string_view member;
  double score;
};

// A place between members in their order.
class SortedBound {
 public:
  static SortedBound Before(double score) { return {score, {}, kBeforeScore}; }
  static SortedBound Behind(double score) { return {score, {}, kBehindScore}; }
  static SortedBound Before(const ScoredMember& member) { return {member.score, member.member, kBeforeMember}; }
  static SortedBound Behind(const ScoredMember& member) { return {member.score, member.member, kBehindMember}; }

  // Whether such a member stands before this place. `member` is only asked for where scores are equal.
  template <typename F>
  bool IsBehind(double score, F&& member) const {
    if (score != score_) return score < score_;
    if (at_ <= kBehindScore) return at_ == kBehindScore;
    const int order = member().compare(member_);
    return order < 0 || (order == 0 && at_ == kBehindMember);
  }
  // The same, or at this place.
  template <typename F>
  bool IsAtOrBehind(double score, F&& member) const {
    if (score != score_) return score < score_;
    return at_ <= kBehindScore ? at_ == kBehindScore : member() <= member_;
  }

 private:
  enum At : uint8_t { kBeforeScore, kBehindScore, kBeforeMember, kBehindMember };
  SortedBound(double score, std::string_view member, At at) : score_(score), member_(member), at_(at) {}

  double score_;
  std::string_view member_;
  At at_;
};

class SortedBlock {
 public:
  static constexpr size_t kMostRoom = 65528;
  static constexpr size_t kMostInside = 254;  // bytes of a member

  // What has been made at `at`.
  explicit SortedBlock(char* at) : at_(at) {}
  explicit SortedBlock(const char* at) : at_(const_cast<char*>(at)) {}
  // An empty piece of `room` bytes, from RoomFor(0, 0) to kMostRoom.
  static SortedBlock Make(char* at, size_t room);

  // What Find and Insert take of the member's hash.
  static uint8_t TagOf(uint64_t hash) { return static_cast<uint8_t>(hash >> 32); }

  const char* data() const { return at_; }
  uint32_t size() const { return Get<uint16_t>(kCountAt); }
  size_t room() const { return Get<uint16_t>(kRoomAt); }

  // ---- Reading
  // The place of the member; -1: it is not here.
  int Find(std::string_view member, uint8_t tag) const {
    return FindTagged(tag, [&](uint32_t place) { return SameBytes(MemberAt(place), member); });
  }
  // The first place with this tag that `matches`; -1: none does.
  template <typename F>
  int FindTagged(uint8_t tag, F&& matches) const {
    return storage::FindTagged(at_ + kHead, size(), tag, matches);
  }
  double ScoreAt(uint32_t place) const { return ReadScore(ScorePlace(size(), place), width()); }
  std::string_view MemberAt(uint32_t place) const { return MemberAt(place, PayloadAt(place)); }
  ScoredMember At(uint32_t place) const { return {MemberAt(place), ScoreAt(place)}; }
  // Shows those of the places [begin, end), in order or in reverse. Faster than At for each.
  template <typename F>
  void ForEach(uint32_t begin, uint32_t end, bool backwards, F&& fn) const {
    const char* at = EndOf(backwards ? end : begin);
    if (backwards) {
      for (uint32_t i = end; i-- > begin; at += SizeAt(i)) fn(ScoredMember{MemberAt(i, at), ScoreAt(i)});
    } else {
      for (uint32_t i = begin; i < end; ++i) fn(ScoredMember{MemberAt(i, at -= SizeAt(i)), ScoreAt(i)});
    }
  }
  // How many stand before this place.
  uint32_t CountBefore(const SortedBound& bound) const;

  // ---- Changing. What is given is no view of this piece.
  // The member is not here and belongs at `place`. False, and nothing has changed, if there is no room.
  bool Insert(uint32_t place, const ScoredMember& member, uint8_t tag);
  // Gives the member at `place` another score, and the place where it then belongs. False likewise.
  bool SetScore(uint32_t place, double score);
  void Erase(uint32_t place);
  // Appends those of the places [begin, end) of another piece: what is outside of it is now this one's as well, which
  // nobody has counted (see ShareOutside). There is room, also for the wider of their scores.
  void Take(const SortedBlock& from, uint32_t begin, uint32_t end);

  // ---- Sizes
  // Bytes that a member takes here, beside those for each.
  static size_t SizeOf(std::string_view member) { return member.size() <= kMostInside ? member.size() : sizeof(void*); }
  // Bytes that each score takes. One that needs more widens all of them.
  size_t width() const { return Get<uint8_t>(kWidthAt); }
  size_t WidthWith(double score) const { return std::max(width(), WidthOf(score)); }
  // The room for so many members whose sizes add up to `bytes`, with scores of this width.
  static size_t RoomFor(size_t count, size_t bytes, size_t width = 0) {
    return kHead + std::max<size_t>(count * (kEach + width) + bytes, 1 + kTagsOverread);
  }
  // The room that this piece needs: as it is, and with one more member.
  size_t RoomNeeded() const { return RoomFor(size(), used(), width()); }
  size_t RoomWith(const ScoredMember& member) const {
    return RoomFor(size() + 1, used() + SizeOf(member.member), WidthWith(member.score));
  }
  size_t used() const { return Get<uint16_t>(kUsedAt); }  // the sizes of all
  size_t SizeAt(uint32_t place) const { return IsOutside(place) ? sizeof(void*) : LengthAt(place); }

  // ---- What stands outside, in allocations that pieces share. Any thread may give up a share.
  bool has_outside() const { return Get<uint8_t>(kOutsideAt) != 0; }
  static size_t BytesOutside(std::string_view member) {
    return member.size() <= kMostInside ? 0 : SharedBytes::Allocated(member.size());
  }
  size_t OutsideBytes() const;
  void ShareOutside() const { ShareOutside(0, size()); }
  void ShareOutside(uint32_t begin, uint32_t end) const;
  void DropOutside() const { DropOutside(0, size()); }
  void DropOutside(uint32_t begin, uint32_t end) const;
  void RelocateOutside(Relocator* relocator);

 private:
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kUsedAt = 4, kWidthAt = 6, kOutsideAt = 7, kHead = 8;
  static constexpr size_t kEach = 2;  // tag and length
  static constexpr uint8_t kOutsideLength = 255;

  template <typename T>
  static T Read(const char* at) {
    T value;
    std::memcpy(&value, at, sizeof(value));
    return value;
  }
  template <typename T>
  static void Write(char* at, T value) {
    std::memcpy(at, &value, sizeof(value));
  }
  template <typename T>
  T Get(size_t at) const {
    return Read<T>(at_ + at);
  }
  void Put(size_t at, size_t value) { Write(at_ + at, static_cast<uint16_t>(value)); }

  static size_t WidthOf(double score) {
    if (!(score >= INT32_MIN && score <= INT32_MAX)) return sizeof(double);
    const auto integer = static_cast<int32_t>(score);
    // Compares bits, so that minus zero keeps its sign.
    if (std::bit_cast<uint64_t>(static_cast<double>(integer)) != std::bit_cast<uint64_t>(score)) return sizeof(double);
    if (integer == 0) return 0;
    return integer == static_cast<int16_t>(integer) ? sizeof(int16_t) : sizeof(int32_t);
  }
  static double ReadScore(const char* at, size_t width) {
    if (width == sizeof(double)) return Read<double>(at);
    if (width == 0) return 0;
    return width == sizeof(int32_t) ? Read<int32_t>(at) : Read<int16_t>(at);
  }
  static void WriteScore(char* at, size_t width, double score);
  // Makes the scores at least this wide. There is room.
  void Widen(size_t to);

  // Where tag, length and score of a place are while there are `count` members.
  char* TagPlace(uint32_t place) const { return at_ + kHead + place; }
  char* LengthPlace(size_t count, size_t place) const { return at_ + kHead + count + place; }
  char* ScorePlace(size_t count, size_t place) const { return at_ + kHead + count * kEach + place * width(); }
  uint8_t LengthAt(uint32_t place) const { return Read<uint8_t>(LengthPlace(size(), place)); }
  bool IsOutside(uint32_t place) const { return LengthAt(place) == kOutsideLength; }
  // Where the bytes of this place, <= size(), end; those of the place before it begin there.
  char* EndOf(uint32_t place) const {
    const char* const lengths = LengthPlace(size(), 0);
    return at_ + room() - (has_outside() ? SumOfLengths<sizeof(void*)>(lengths, place) : SumOfLengths(lengths, place));
  }
  char* PayloadAt(uint32_t place) const { return EndOf(place + 1); }
  std::string_view MemberAt(uint32_t place, const char* payload) const {
    if (!IsOutside(place)) [[likely]] {
      return {payload, LengthAt(place)};
    }
    return OutsideAt(payload)->view();
  }
  static SharedBytes* OutsideAt(const char* payload) {
    SharedBytes* bytes;
    std::memcpy(static_cast<void*>(&bytes), payload, sizeof(void*));
    return bytes;
  }
  // Calls fn(allocation, where the pointer to it is stored) for the members of [begin, end) that are outside.
  template <typename F>
  void ForEachOutside(uint32_t begin, uint32_t end, F&& fn) const;

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
