#include "storage/keyspace/sorted_set.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstdlib>

#include "glog/logging.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/packed_value.h"

namespace skein::storage {
namespace {

// What may be called "listpack" stays packed up to here, and what may not up to a leaf of a tree.
constexpr size_t kMostPacked = 60000;
constexpr size_t kMostPackedTable = 1016;

using SortedValue = PackedOrTree<SortedBlock, SortedTree>;

bool IsBehind(const LexBound& min, std::string_view member) {
  if (min.kind <= LexBound::kBehindAll) return min.kind == LexBound::kBeforeAll;
  return min.kind == LexBound::kIncluded ? member >= min.member : member > min.member;
}

bool IsBefore(const LexBound& max, std::string_view member) {
  if (max.kind <= LexBound::kBehindAll) return max.kind == LexBound::kBehindAll;
  return max.kind == LexBound::kIncluded ? member <= max.member : member < max.member;
}

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

SortedSet::SortedSet(const Entry& entry) : tree_(SortedValue::TreeOf(entry)), block_(SortedSetOps::Value(&entry)) {
  DCHECK(entry.type() == ValueType::kSortedSet);
}

bool SortedSet::Find(std::string_view member, double* score) const {
  const uint64_t hash = HashKey(member);
  if (tree_ != nullptr) return tree_->Find(member, hash, score);
  const int place = block_.Find(member, SortedBlock::TagOf(hash));
  if (place >= 0) *score = block_.ScoreAt(static_cast<uint32_t>(place));
  return place >= 0;
}

RankRange SortedSet::Between(const LexBound& min, const LexBound& max, bool backwards) const {
  const uint64_t count = size();
  if (count == 0 || min.kind == LexBound::kBehindAll || max.kind == LexBound::kBeforeAll) return {};
  NumberText first_text, last_text, scratch;
  const ScoredMember first_member = At(0, &first_text);
  const ScoredMember last_member = At(count - 1, &last_text);
  const double first = first_member.score;
  const double last = last_member.score;
  if (tree_ == nullptr && first != last) {
    // So does Redis make sure that there is something to look for.
    if (!IsBehind(min, last_member.member) || !IsBefore(max, first_member.member)) return {};
    uint64_t begin = 0;
    uint64_t end = count;
    if (backwards) {
      while (end > 0 && !IsBefore(max, At(end - 1, &scratch).member)) --end;
      for (begin = end; begin > 0 && IsBehind(min, At(begin - 1, &scratch).member);) --begin;
    } else {
      while (begin < count && !IsBehind(min, At(begin, &scratch).member)) ++begin;
      for (end = begin; end < count && IsBefore(max, At(end, &scratch).member);) ++end;
    }
    return {begin, end};
  }
  RankRange range{0, count};
  if (min.kind == LexBound::kIncluded) range.begin = CountBefore(SortedBound::Before({min.member, first}));
  if (min.kind == LexBound::kExcluded) range.begin = CountBefore(SortedBound::Behind({min.member, first}));
  if (max.kind == LexBound::kIncluded) range.end = CountBefore(SortedBound::Behind({max.member, last}));
  if (max.kind == LexBound::kExcluded) range.end = CountBefore(SortedBound::Before({max.member, last}));
  range.end = std::max(range.begin, range.end);
  return range;
}

void SortedSet::ForEach(Visit fn) const {
  // Also of one that is read once, and then has no ranks any more.
  if (tree_ != nullptr) return tree_->ForEach(fn);
  ForEach({0, size()}, /*backwards=*/false, fn);
}

void SortedSet::ForEach(const RankRange& range, bool backwards, Visit fn) const {
  if (tree_ != nullptr) return tree_->ForEach(range.begin, range.end, backwards, fn);
  block_.ForEach(static_cast<uint32_t>(range.begin), static_cast<uint32_t>(range.end), backwards, fn);
}

uint64_t SortedSet::Scan(uint64_t cursor, size_t count, Visit fn) const {
  if (tree_ != nullptr) return tree_->Scan(cursor, count, fn);
  ForEach(fn);
  return 0;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

Entry* SortedSetOps::New(std::string_view key, UnixMillis expire_at, uint32_t access, size_t bytes) {
  const size_t room = bytes > 0 && bytes <= kMostPackedTable ? bytes : SortedBlock::RoomFor(1, 0);
  return SortedValue::New(key, expire_at, access, ValueType::kSortedSet, Entry::kFormPacked, room);
}

Entry* SortedSetOps::Of(std::string_view key, std::span<const ScoredMember> members, const SortedSetLimits& limits) {
  size_t bytes = 0;
  for (const ScoredMember& member : members) bytes += SortedBlock::SizeOf(member.member);
  Entry* entry = New(key, kNoExpiry, 0, SortedBlock::RoomFor(members.size(), bytes));
  for (const ScoredMember& member : members) {
    bool added;
    entry = Set(entry, member, limits, &added);
  }
  return entry;
}

Entry* SortedSetOps::TryPack(std::span<const ListElement> members, std::span<const double> scores) {
  ListElement::Scratch left, right;
  for (size_t i = 1; i < members.size(); ++i) {
    if (scores[i - 1] < scores[i]) continue;
    if (scores[i - 1] > scores[i] || members[i - 1].text(&left) > members[i].text(&right)) return nullptr;
  }
  const size_t width = SortedBlock::WidthOf(scores);
  const size_t room = SortedBlock::RoomToFill(members, width);
  if (room > kMostPacked) return nullptr;
  EntryPtr entry(SortedValue::New({}, kNoExpiry, 0, ValueType::kSortedSet, Entry::kFormPacked, room));
  return SortedValue::PieceOf(*entry).Fill(members, scores, width) ? entry.release() : nullptr;
}

Entry* SortedSetOps::ToTree(Entry* entry) {
  SortedTree* const tree = SortedTree::New();
  SortedSet(*entry).ForEach([tree](const ScoredMember& member) { tree->Set(member, HashKey(member.member)); });
  Entry* const fresh = SortedValue::NewTree(*entry, tree);
  EntryOps::Free(entry);
  return fresh;
}

Entry* SortedSetOps::MakeRoom(Entry* entry, size_t room) {
  const size_t most = entry->form() == Entry::kFormPacked ? kMostPacked : kMostPackedTable;
  return room <= most ? SortedValue::Resize(entry, room) : ToTree(entry);
}

Entry* SortedSetOps::Set(Entry* entry, const ScoredMember& member, const SortedSetLimits& limits, bool* added) {
  const uint64_t hash = HashKey(member.member);
  const uint8_t tag = SortedBlock::TagOf(hash);
  while (entry->form() != Entry::kFormTree) {
    SortedBlock block(Value(entry));
    const int place = block.Find(member.member, tag);
    *added = place < 0;
    if (place >= 0) {
      const auto at = static_cast<uint32_t>(place);
      if (block.ScoreAt(at) == member.score || block.SetScore(at, member.score)) return entry;
      entry = MakeRoom(entry, SortedBlock::RoomFor(block.size(), block.used(), block.WidthWith(member.score)));
      continue;
    }
    if (entry->form() == Entry::kFormPacked &&
        (block.size() >= limits.members || member.member.size() > limits.bytes)) {
      EntryOps::SetForm(entry, Entry::kFormPackedTable);
    }
    if (block.Insert(block.CountBefore(SortedBound::Before(member)), member, tag)) return entry;
    entry = MakeRoom(entry, block.RoomWith(member));
  }
  *added = SortedValue::OwnTree(entry)->Set(member, hash);
  return entry;
}

Entry* SortedSetOps::Erase(Entry* entry, std::string_view member, bool* erased) {
  const uint64_t hash = HashKey(member);
  if (entry->form() == Entry::kFormTree) {
    *erased = SortedValue::OwnTree(entry)->Erase(member, hash);
    return entry;
  }
  SortedBlock block(Value(entry));
  const int place = block.Find(member, SortedBlock::TagOf(hash));
  *erased = place >= 0;
  if (place < 0) return entry;
  block.Erase(static_cast<uint32_t>(place));
  return SortedValue::ShrinkAfterErase(entry);
}

Entry* SortedSetOps::EraseRange(Entry* entry, const RankRange& range) {
  if (range.size() == 0) return entry;
  if (entry->form() == Entry::kFormTree) {
    SortedValue::OwnTree(entry)->EraseRange(range.begin, range.end);
    return entry;
  }
  const SortedBlock block(Value(entry));
  size_t used = block.used();
  for (uint64_t i = range.begin; i < range.end; ++i) used -= block.SizeAt(static_cast<uint32_t>(i));
  block.DropOutside(static_cast<uint32_t>(range.begin), static_cast<uint32_t>(range.end));
  const size_t room = SortedBlock::RoomFor(block.size() - range.size(), used, block.width());
  Entry* const fresh =
      SortedValue::New(entry->key(), entry->expire_at(), entry->access(), entry->type(), entry->form(), room);
  SortedBlock rest(Value(fresh));
  rest.Take(block, 0, static_cast<uint32_t>(range.begin));
  rest.Take(block, static_cast<uint32_t>(range.end), block.size());
  std::free(entry);
  return fresh;
}

Entry* SortedSetOps::ApplyLimits(Entry* entry, const SortedSetLimits& limits) {
  if (entry->form() != Entry::kFormPacked) return entry;
  const SortedBlock block(Value(entry));
  bool within = block.size() <= limits.members;
  if (within && block.TextSizeBound() <= limits.bytes) return entry;
  block.ForEach(0, block.size(), /*backwards=*/false,
                [&](const ScoredMember& at) { within = within && at.member.size() <= limits.bytes; });
  if (within) return entry;
  EntryOps::SetForm(entry, Entry::kFormPackedTable);
  return block.RoomNeeded() > kMostPackedTable ? ToTree(entry) : entry;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow SortedSetOps::kRow = {
    .name = "zset",
    .encoding =
        [](const Entry& entry) {
          return entry.form() == Entry::kFormPacked ? Encoding::kListPack : Encoding::kSkipList;
        },
    .size = [](const Entry& entry) { return SortedSet(entry).size(); },
    .outside_bytes = SortedValue::OutsideBytes,
    .share = SortedValue::Share,
    // What finds members by their names is no part of it: who goes on changing the set does not copy that.
    .share_to_read =
        [](Entry* copy) {
          const SortedTree* const tree = SortedValue::TreeOf(*copy);
          tree != nullptr ? EntryOps::SetPointer(copy, tree->ShareToRead()) : SortedValue::Share(*copy);
        },
    .drop = SortedValue::Drop,
    .drop_some = SortedValue::DropSome,
    .read_once = SortedValue::ReadOnce,
    .relocate = SortedValue::Relocate,
    .repack = SortedValue::Repack,
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.sorted_set); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Their scores say in which order members stand. Adding 0 turns -0 into 0, as some files of Redis do.
          ValueDigest sum;
          SortedSet(entry).ForEach([&](const ScoredMember& member) {
            const XXH128_hash_t hash = XXH3_128bits_withSeed(member.member.data(), member.member.size(),
                                                             seed ^ std::bit_cast<uint64_t>(member.score + 0.0));
            sum.low += hash.low64;
            sum.high += hash.high64;
          });
          return sum;
        },
};

}  // namespace skein::storage
