#include "storage/values/sorted_block.h"

#include "storage/base/types.h"
#include "storage/values/row_filler.h"

namespace skein::storage {

uint32_t SortedBlock::CountBefore(const SortedBound& bound) const {
  const Columns columns(*this);
  uint32_t low = 0;
  uint32_t high = size();
  // Scores alone decide most searches, and a loop without calls is faster.
  while (low < high) {
    const uint32_t middle = (low + high) / 2;
    const double score = ScoreOf(columns.integer(middle));
    if (score < bound.score()) {
      low = middle + 1;
    } else if (score > bound.score()) {
      high = middle;
    } else {
      return CountBeforeWithin(bound, low, high);
    }
  }
  return low;
}

[[gnu::noinline]] uint32_t SortedBlock::CountBeforeWithin(const SortedBound& bound, uint32_t low, uint32_t high) const {
  NumberText scratch;
  while (low < high) {
    const uint32_t middle = (low + high) / 2;
    if (bound.IsBehind(ScoreAt(middle), [&] { return MemberAt(middle, &scratch); })) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

[[gnu::flatten]] bool SortedBlock::Insert(uint32_t place, const ScoredMember& member, uint8_t tag) {
  const ListElement element = ListElement::Of(member.member);
  const size_t code = CodeOf(element);
  char* const payload = InsertRow(place, tag, code, IntegerOf(member.score));
  if (payload == nullptr) return false;
  code == kOutsideCode ? Outside::Write(payload, member.member, {}) : element.WriteNarrow(payload);
  return true;
}

[[gnu::flatten]] bool SortedBlock::SetScore(uint32_t place, double score) {
  NumberText scratch;
  const uint32_t before = CountBefore(SortedBound::Before({MemberAt(place, &scratch), score}));
  if (!SetInteger(place, IntegerOf(score))) return false;
  MoveRow(place, before > place ? before - 1 : before);  // it may have counted itself
  return true;
}

size_t SortedBlock::WidthOf(std::span<const double> scores) {
  size_t width = 0;
  for (const double score : scores) {
    if (const int64_t integer = IntegerOf(score); integer != 0) width = std::max(width, NarrowWidth(integer));
  }
  return width;
}

size_t SortedBlock::RoomToFill(std::span<const ListElement> members, size_t width) {
  size_t bytes = 0;
  for (const ListElement& member : members) {
    if (member.narrow_size() > kMostInside) return SIZE_MAX;
    bytes += member.narrow_size();
  }
  return RoomFor(members.size(), bytes, width);
}

[[gnu::flatten]] bool SortedBlock::Fill(std::span<const ListElement> members, std::span<const double> scores,
                                        size_t width) {
  Filler filler(*this, members.size(), width);
  ListElement::Scratch scratch;
  for (size_t i = 0; i < members.size(); ++i) {
    const ListElement& member = members[i];
    const uint8_t tag = TagOf(HashKey(member.text(&scratch)));
    if (filler.Has(tag, [&](size_t place) { return members[place] == member; })) return false;
    member.WriteNarrow(filler.Add(tag, CodeOf(member), width == 0 ? 0 : IntegerOf(scores[i])));
  }
  filler.Finish();
  return true;
}

}  // namespace skein::storage
