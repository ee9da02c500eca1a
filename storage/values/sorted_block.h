// Members with their scores, as rows of a block (packed_rows.h), in the order of score and then member. A row's integer
// holds the score, and its payload the member. Only CountBefore and SetScore depend on the order, so a small set uses
// this too, with scores of zero and members in the order of insertion.
#ifndef SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
#define SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/same_bytes.h"
#include "storage/values/list_element.h"
#include "storage/values/narrow_integer.h"
#include "storage/values/packed_rows.h"

namespace skein::storage {

// A member of a sorted set. The score is a number; zero and minus zero are equal. The view that a visitor gets is
// valid only during its call; see KeptTexts.
struct ScoredMember {
  std::string_view member;
  double score;
};

// A boundary between members in sorted order.
class SortedBound {
 public:
  static SortedBound Before(double score) { return {score, {}, kBeforeScore}; }
  static SortedBound Behind(double score) { return {score, {}, kBehindScore}; }
  static SortedBound Before(const ScoredMember& member) { return {member.score, member.member, kBeforeMember}; }
  static SortedBound Behind(const ScoredMember& member) { return {member.score, member.member, kBehindMember}; }

  double score() const { return score_; }
  // Whether a member sorts before this bound. `member` is called only if the scores are equal.
  template <typename F>
  bool IsBehind(double score, F&& member) const {
    if (score != score_) return score < score_;
    if (at_ <= kBehindScore) return at_ == kBehindScore;
    const int order = member().compare(member_);
    return order < 0 || (order == 0 && at_ == kBehindMember);
  }
  // The same, but also true for a member at the bound.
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

class SortedBlock : public PackedRows {
 public:
  using PackedRows::PackedRows;
  static SortedBlock Make(char* at, size_t room) { return SortedBlock(Initialize(at, room)); }

  // The bits of the member's hash that Find and Insert need.
  static uint8_t TagOf(uint64_t hash) { return static_cast<uint8_t>(hash >> 32); }

  // ---- Reading. The text of a member that is an integer is written to *scratch.
  // The place of the member; -1: it is not here.
  int Find(std::string_view member, uint8_t tag) const {
    NumberText scratch;
    return FindTagged(tag, [&](uint32_t place) { return SameBytes(MemberAt(place, &scratch), member); });
  }
  double ScoreAt(uint32_t place) const { return ScoreOf(IntegerAt(place)); }
  std::string_view MemberAt(uint32_t place, NumberText* scratch) const {
    return Member(CodeAt(place), PayloadAt(place), scratch);
  }
  ScoredMember At(uint32_t place, NumberText* scratch) const { return {MemberAt(place, scratch), ScoreAt(place)}; }
  // Visits the members [begin, end), in order or in reverse. Faster than calling At for each.
  template <typename F>
  void ForEach(uint32_t begin, uint32_t end, bool backwards, F&& fn) const {
    NumberText scratch;
    const char* at = EndOf(backwards ? end : begin);
    const Columns columns(*this);
    if (backwards) {
      for (size_t i = end; i-- > begin; at += SizeOfCode(columns.code(i))) {
        fn(ScoredMember{Member(columns.code(i), at, &scratch), ScoreOf(columns.integer(i))});
      }
    } else {
      for (size_t i = begin; i < end; ++i) {
        at -= SizeOfCode(columns.code(i));
        fn(ScoredMember{Member(columns.code(i), at, &scratch), ScoreOf(columns.integer(i))});
      }
    }
  }
  // The number of members before the bound.
  uint32_t CountBefore(const SortedBound& bound) const;

  // ---- Changing. Arguments must not point into this block.
  // The member must be new and belong at `place`. Returns false, and changes nothing, if it does not fit.
  bool Insert(uint32_t place, const ScoredMember& member, uint8_t tag);
  // Changes the score of the member at `place`, and moves it to keep the order. Fails like Insert.
  bool SetScore(uint32_t place, double score);

  // ---- Filling an empty block, in the given order. `scores` has one for each member, or is empty if all are zero.
  static size_t WidthOf(std::span<const double> scores);
  // `width` is WidthOf(scores). SIZE_MAX if a member would be outside.
  static size_t RoomToFill(std::span<const ListElement> members, size_t width);
  // False, and the block stays empty, if a member is repeated.
  bool Fill(std::span<const ListElement> members, std::span<const double> scores, size_t width);

  // ---- Sizes
  static size_t SizeOf(std::string_view member) { return SizeOfCode(CodeOf(ListElement::Of(member))); }
  static size_t BytesOutside(std::string_view member) {
    return member.size() <= kMostInside ? 0 : Outside::Footprint(member.size());
  }
  size_t WidthWith(double score) const { return WidthWithInteger(IntegerOf(score)); }
  // The capacity that Insert needs.
  size_t RoomWith(const ScoredMember& member) const {
    return RoomFor(size() + 1, used() + SizeOf(member.member), WidthWith(member.score));
  }

 private:
  // A whole score of a smaller magnitude is stored as itself, and any other as its bits plus this. The two cannot
  // collide, because only the bits of a NaN would give so small a sum.
  static constexpr int64_t kWholeLimit = int64_t{1} << 51;

  static int64_t IntegerOf(double score) {
    const auto bits = std::bit_cast<uint64_t>(score);
    if (score > -kWholeLimit && score < kWholeLimit) {
      const auto whole = static_cast<int64_t>(score);
      // Compares bits, so that minus zero keeps its sign.
      if (std::bit_cast<uint64_t>(static_cast<double>(whole)) == bits) return whole;
    }
    return static_cast<int64_t>(bits + kWholeLimit);
  }
  static double ScoreOf(int64_t integer) {
    if (integer > -kWholeLimit && integer < kWholeLimit) return static_cast<double>(integer);
    return std::bit_cast<double>(static_cast<uint64_t>(integer) - kWholeLimit);
  }

  uint32_t CountBeforeWithin(const SortedBound& bound, uint32_t low, uint32_t high) const;
  static size_t CodeOf(const ListElement& member) {
    const size_t size = member.narrow_size();
    if (member.is_number()) return kSpecial + size;
    return size <= kMostInside ? size : kOutsideCode;
  }
  static std::string_view Member(size_t code, const char* payload, NumberText* scratch) {
    if (code <= kMostInside) return {payload, code};
    return code == kOutsideCode ? Outside::At(payload).first() : scratch->Format(LoadNarrow(payload, code - kSpecial));
  }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_BLOCK_H_
