// Members with their scores, in the order of score and then member, side by side in one piece of memory that can stand
// anywhere: within an entry, or as a leaf of a tree.
//
//   uint16  number of members
//   uint16  bytes of the whole piece (its room)
//   uint16  bytes at the end that hold members
//   uint16  flags
//   a tag of each member (8 bits of its hash), how far before the end each begins (uint16), the scores (double)
//   free room
//   members, the latest first
//
// A member is a byte with its length and its bytes; one that is longer stands in an allocation of its own, which any
// number of pieces can share.
//
// Nothing here is aligned. One thread at a time, unless all only read.
#ifndef SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
#define SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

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
    return FindTagged(tag, [&](uint32_t place) { return MemberAt(place) == member; });
  }
  // The first place with this tag that `matches`; -1: none does.
  template <typename F>
  int FindTagged(uint8_t tag, F&& matches) const {
    return storage::FindTagged(at_ + kHead, size(), tag, matches);
  }
  double ScoreAt(uint32_t place) const { return Read<double>(ScorePlace(size(), place)); }
  std::string_view MemberAt(uint32_t place) const {
    const char* const at = PayloadAt(place);
    const auto length = static_cast<uint8_t>(*at);
    if (length != kOutsideLength) [[likely]] {
      return {at + 1, length};
    }
    return OutsideAt(at)->view();
  }
  ScoredMember At(uint32_t place) const { return {MemberAt(place), ScoreAt(place)}; }
  // How many stand before this place.
  uint32_t CountBefore(const SortedBound& bound) const;

  // ---- Changing. What is given is no view of this piece.
  // The member is not here and belongs at `place`. False, and nothing has changed, if there is no room.
  bool Insert(uint32_t place, const ScoredMember& member, uint8_t tag);
  // Gives the member at `place` another score, and the place where it then belongs.
  void SetScore(uint32_t place, double score);
  void Erase(uint32_t place);
  // Appends those of the places [begin, end) of another piece: what is outside of it is now this one's as well, which
  // nobody has counted (see ShareOutside). There is room.
  void Take(const SortedBlock& from, uint32_t begin, uint32_t end);

  // ---- Sizes
  // Bytes that a member takes here, beside those for each.
  static size_t SizeOf(std::string_view member) {
    return member.size() <= kMostInside ? 1 + member.size() : 1 + sizeof(void*);
  }
  // The room for so many members whose sizes add up to `bytes`.
  static size_t RoomFor(size_t count, size_t bytes) { return kHead + count * kEach + bytes; }
  size_t used() const { return Get<uint16_t>(kUsedAt); }  // the sizes of all
  size_t SizeAt(uint32_t place) const {
    const auto length = static_cast<uint8_t>(*PayloadAt(place));
    return 1 + (length != kOutsideLength ? length : sizeof(void*));
  }

  // ---- What stands outside, in allocations that pieces share. Any thread may give up a share.
  bool has_outside() const { return (Get<uint16_t>(kFlagsAt) & kOutside) != 0; }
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
  static constexpr size_t kCountAt = 0, kRoomAt = 2, kUsedAt = 4, kFlagsAt = 6, kHead = 8;
  static constexpr size_t kEach = 1 + sizeof(uint16_t) + sizeof(double);
  enum Flag : uint16_t { kOutside = 1 };
  static constexpr uint8_t kOutsideLength = 255;
  static constexpr size_t kMostInside = 254;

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

  // Where tag, distance and score of a place stand while there are `count`.
  char* TagPlace(uint32_t place) const { return at_ + kHead + place; }
  char* DistancePlace(size_t count, size_t place) const { return at_ + kHead + count + place * sizeof(uint16_t); }
  char* ScorePlace(size_t count, size_t place) const {
    return at_ + kHead + count * (1 + sizeof(uint16_t)) + place * sizeof(double);
  }
  const char* PayloadAt(uint32_t place) const { return at_ + room() - Read<uint16_t>(DistancePlace(size(), place)); }
  static SharedBytes* OutsideAt(const char* payload) {
    SharedBytes* bytes;
    std::memcpy(static_cast<void*>(&bytes), payload + 1, sizeof(void*));
    return bytes;
  }

  char* at_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
