#include "storage/keyspace/sorted_set.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

// What may be called "listpack" stays packed up to here, and what may not up to a leaf of a tree.
constexpr size_t kMostPacked = 60000;
constexpr size_t kMostPackedTable = 1016;

// Leaves that are freed in a tenth of a millisecond.
constexpr size_t kStepLeaves = 512;

// For a packed set that needs `room` bytes in an entry with `around` others: all that the allocation has.
size_t WholeRoom(size_t room, size_t around) {
  return std::min(AllocationSize(around + room) - around, SortedBlock::kMostRoom);
}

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

SortedTree* SortedSetOps::TreeOf(const Entry& entry) {
  DCHECK(entry.type() == ValueType::kSortedSet);
  if (entry.form() != Entry::kFormTree) return nullptr;
  SortedTree* tree;
  std::memcpy(static_cast<void*>(&tree), Value(&entry), sizeof(void*));
  return tree;
}

SortedSet::SortedSet(const Entry& entry) : tree_(SortedSetOps::TreeOf(entry)), block_(SortedSetOps::Value(&entry)) {}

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
  const ScoredMember first_member = At(0);
  const ScoredMember last_member = At(count - 1);
  const double first = first_member.score;
  const double last = last_member.score;
  if (tree_ == nullptr && first != last) {
    // So does Redis make sure that there is something to look for.
    if (!IsBehind(min, last_member.member) || !IsBefore(max, first_member.member)) return {};
    uint64_t begin = 0;
    uint64_t end = count;
    if (backwards) {
      while (end > 0 && !IsBefore(max, At(end - 1).member)) --end;
      for (begin = end; begin > 0 && IsBehind(min, At(begin - 1).member);) --begin;
    } else {
      while (begin < count && !IsBehind(min, At(begin).member)) ++begin;
      for (end = begin; end < count && IsBefore(max, At(end).member);) ++end;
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
  const size_t room = WholeRoom(bytes > 0 && bytes <= kMostPackedTable ? bytes : SortedBlock::RoomFor(1, 0),
                                EntryOps::SizeOf(key.size(), expire_at != kNoExpiry, 0));
  Entry* const entry = EntryOps::New(key, expire_at, access, ValueType::kSortedSet, Entry::kFormPacked, room);
  SortedBlock::Make(Value(entry), room);
  return entry;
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

Entry* SortedSetOps::Resize(Entry* entry, size_t room, const RankRange& gone) {
  const std::string_view key = entry->key();
  const size_t all = WholeRoom(room, EntryOps::SizeOf(key.size(), entry->has_expiry(), 0));
  Entry* const fresh =
      EntryOps::New(key, entry->expire_at(), entry->access(), ValueType::kSortedSet, entry->form(), all);
  const SortedBlock block(Value(entry));
  SortedBlock made = SortedBlock::Make(Value(fresh), all);
  made.Take(block, 0, static_cast<uint32_t>(gone.begin));
  made.Take(block, static_cast<uint32_t>(gone.end), block.size());
  std::free(entry);
  return fresh;
}

void SortedSetOps::SetTree(Entry* entry, SortedTree* tree) {
  std::memcpy(Value(entry), static_cast<const void*>(&tree), sizeof(void*));
}

Entry* SortedSetOps::ToTree(Entry* entry) {
  SortedTree* const tree = SortedTree::New();
  SortedSet(*entry).ForEach([tree](const ScoredMember& member) { tree->Set(member, HashKey(member.member)); });
  Entry* const fresh = EntryOps::New(entry->key(), entry->expire_at(), entry->access(), ValueType::kSortedSet,
                                     Entry::kFormTree, sizeof(void*));
  SetTree(fresh, tree);
  EntryOps::Free(entry);
  return fresh;
}

Entry* SortedSetOps::MakeRoom(Entry* entry, size_t room) {
  const size_t most = entry->form() == Entry::kFormPacked ? kMostPacked : kMostPackedTable;
  return room <= most ? Resize(entry, room) : ToTree(entry);
}

SortedTree* SortedSetOps::OwnTree(Entry* entry) {
  SortedTree* const tree = TreeOf(*entry);
  SortedTree* const own = SortedTree::Own(tree);
  if (own != tree) SetTree(entry, own);
  return own;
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
  *added = OwnTree(entry)->Set(member, hash);
  return entry;
}

Entry* SortedSetOps::Erase(Entry* entry, std::string_view member, bool* erased) {
  const uint64_t hash = HashKey(member);
  if (entry->form() == Entry::kFormTree) {
    *erased = OwnTree(entry)->Erase(member, hash);
    return entry;
  }
  SortedBlock block(Value(entry));
  const int place = block.Find(member, SortedBlock::TagOf(hash));
  *erased = place >= 0;
  if (place < 0) return entry;
  block.Erase(static_cast<uint32_t>(place));
  const size_t wanted = block.RoomNeeded();
  return wanted * 2 < block.room() ? Resize(entry, wanted) : entry;
}

Entry* SortedSetOps::EraseRange(Entry* entry, const RankRange& range) {
  if (range.size() == 0) return entry;
  if (entry->form() == Entry::kFormTree) {
    OwnTree(entry)->EraseRange(range.begin, range.end);
    return entry;
  }
  const SortedBlock block(Value(entry));
  size_t used = block.used();
  for (uint64_t i = range.begin; i < range.end; ++i) used -= block.SizeAt(static_cast<uint32_t>(i));
  block.DropOutside(static_cast<uint32_t>(range.begin), static_cast<uint32_t>(range.end));
  return Resize(entry, SortedBlock::RoomFor(block.size() - range.size(), used, block.width()), range);
}

Entry* SortedSetOps::ApplyLimits(Entry* entry, const SortedSetLimits& limits) {
  if (entry->form() != Entry::kFormPacked) return entry;
  const SortedBlock block(Value(entry));
  bool within = block.size() <= limits.members;
  for (uint32_t i = 0; within && i < block.size(); ++i) within = block.MemberAt(i).size() <= limits.bytes;
  if (within) return entry;
  EntryOps::SetForm(entry, Entry::kFormPackedTable);
  return block.room() > kMostPackedTable ? ToTree(entry) : entry;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow SortedSetOps::kRow = {
    .name = "zset",
    .encoding =
        [](const Entry& entry) {
          return entry.form() == Entry::kFormPacked ? Encoding::kListPack : Encoding::kSkipList;
        },
    .size = [](const Entry& entry) { return SortedSet(entry).size(); },
    .outside_bytes =
        [](const Entry& entry) {
          const SortedTree* const tree = TreeOf(entry);
          return tree != nullptr ? tree->bytes() : SortedBlock(Value(&entry)).OutsideBytes();
        },
    .share =
        [](const Entry& entry) {
          if (SortedTree* const tree = TreeOf(entry)) {
            tree->Share();
          } else {
            SortedBlock(Value(&entry)).ShareOutside();
          }
        },
    // What finds members by their names is no part of it: who goes on changing the set does not copy that.
    .share_to_read =
        [](Entry* copy) {
          if (const SortedTree* const tree = TreeOf(*copy)) {
            SetTree(copy, tree->ShareToRead());
          } else {
            SortedBlock(Value(copy)).ShareOutside();
          }
        },
    .drop =
        [](const Entry& entry) {
          if (SortedTree* const tree = TreeOf(entry)) {
            SortedTree::Drop(tree);
          } else {
            SortedBlock(Value(&entry)).DropOutside();
          }
        },
    .drop_some =
        [](const Entry& entry) {
          if (SortedTree* const tree = TreeOf(entry)) return SortedTree::DropSome(tree, kStepLeaves);
          SortedBlock(Value(&entry)).DropOutside();
          return false;
        },
    .read_once =
        [](Entry* entry) {
          if (SortedTree* const tree = TreeOf(*entry)) tree->ReadOnce();
        },
    .relocate = [](Entry* entry, uint64_t cursor, Relocator* relocator) -> uint64_t {
      if (SortedTree* const tree = TreeOf(*entry)) return tree->Relocate(cursor, relocator);
      SortedBlock(Value(entry)).RelocateOutside(relocator);
      return 0;
    },
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.sorted_set); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Their scores say in which order members stand.
          ValueDigest sum;
          SortedSet(entry).ForEach([&](const ScoredMember& member) {
            const XXH128_hash_t hash = XXH3_128bits_withSeed(member.member.data(), member.member.size(),
                                                             seed ^ std::bit_cast<uint64_t>(member.score));
            sum.low += hash.low64;
            sum.high += hash.high64;
          });
          return sum;
        },
};

}  // namespace skein::storage
