#include "storage/keyspace/set.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdlib>

#include "storage/base/memory.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/packed_value.h"

namespace skein::storage {
namespace {

// So many integers fit into an entry, however wide they are.
constexpr uint64_t kMostIntegers = 8000;

// Up to this room a "listpack" is a block. That is more than the default limits allow.
constexpr size_t kMostSetBlock = 10'000;
// A new block reserves no more than this, since the members that it is about to take may be duplicates.
constexpr size_t kMostSetReserved = 1016;

// Under these limits a set is a "hashtable".
constexpr HashLimits kNoListpack{0, 0};

size_t BlockRoomFor(std::span<const std::string_view> members) {
  size_t bytes = 0;
  for (size_t i = 0; i < members.size() && bytes <= kMostSetReserved; ++i) bytes += SortedBlock::SizeOf(members[i]);
  const size_t room = SortedBlock::RoomFor(members.size(), bytes);
  return room <= kMostSetReserved ? room : SortedBlock::RoomFor(0, 0);
}

using BlockValue = PackedValue<SortedBlock>;

HashLimits AsHashLimits(const SetLimits& limits) { return {limits.members, limits.bytes}; }

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

Set::Set(const Entry& entry) : integers_(SetOps::Value(&entry)) {
  if (entry.form() == Entry::kFormBlock) block_.emplace(SetOps::Value(&entry));
  if (Hash::IsIn(entry)) members_.emplace(entry);
}

bool Set::Contains(std::string_view member) const {
  if (members_) return members_->Contains(member);
  if (block_) return block_->Find(member, SortedBlock::TagOf(HashKey(member))) >= 0;
  int64_t value;
  uint32_t place;
  return ParseCanonicalInteger(member, &value) && integers_.Find(value, &place);
}

void Set::ForEach(Visit fn) const {
  if (members_) return members_->ForEachPiece([fn](PackedPairs pairs) { pairs.ForEachField(fn); });
  if (block_) {
    return block_->ForEach(0, block_->size(), /*backwards=*/false, [&](const ScoredMember& at) { fn(at.member); });
  }
  IntText scratch;
  for (uint32_t place = 0; place < integers_.size(); ++place) fn(scratch.Format(integers_.At(place)));
}

uint64_t Set::Scan(uint64_t cursor, size_t count, Visit fn) const {
  if (members_) return members_->Scan(cursor, count, [&](const FieldValue& member) { fn(member.field); });
  ForEach(fn);
  return 0;
}

std::string_view Set::At(uint64_t place, IntText* scratch) const {
  if (block_) return block_->MemberAt(static_cast<uint32_t>(place), scratch);
  return members_ ? members_->FieldAt(place, scratch) : scratch->Format(integers_.At(static_cast<uint32_t>(place)));
}

// ---- Changing ------------------------------------------------------------------------------------------------------

Entry* SetOps::New(std::string_view key, UnixMillis expire_at, uint32_t access,
                   std::span<const std::string_view> members, const SetLimits& limits) {
  // As in Redis, the first member decides; what follows the integers turns them into members.
  size_t width = NarrowWidth(0);
  size_t count = 0;
  for (int64_t value; count < members.size() && ParseCanonicalInteger(members[count], &value); ++count) {
    width = std::max(width, NarrowWidth(value));
  }
  if ((count == 0 && !members.empty()) || members.size() > std::min(limits.integers, kMostIntegers)) {
    return NewBlock(key, expire_at, access, BlockRoomFor(members));
  }
  return NewIntegers(key, expire_at, access, count, width);
}

Entry* SetOps::NewIntegers(std::string_view key, UnixMillis expire_at, uint32_t access, size_t count, size_t width) {
  const size_t around = EntryOps::SizeOf(key.size(), expire_at != kNoExpiry, 0);
  const size_t room =
      std::min<size_t>(AllocationSize(around + PackedIntegers::RoomFor(count, width)) - around, UINT16_MAX);
  Entry* const entry = EntryOps::New(key, expire_at, access, ValueType::kSet, Entry::kFormIntegers, room);
  PackedIntegers::Make(Value(entry), width);
  return entry;
}

Entry* SetOps::Of(std::string_view key, std::span<const std::string_view> members, const SetLimits& limits) {
  const bool integers = std::all_of(members.begin(), members.end(), [](std::string_view member) {
    int64_t value;
    return ParseCanonicalInteger(member, &value);
  });
  Entry* entry =
      integers ? New(key, kNoExpiry, 0, members, limits) : NewBlock(key, kNoExpiry, 0, BlockRoomFor(members));
  for (const std::string_view member : members) {
    bool added;
    entry = Add(entry, member, limits, &added);
  }
  return entry;
}

Entry* SetOps::TryPack(std::span<const ListElement> members) {
  if (members.empty()) return nullptr;
  if (members.front().is_number()) return TryPackIntegers(members);
  const size_t room = SortedBlock::RoomToFill(members, /*width=*/0);
  if (room > kMostSetBlock) return nullptr;
  EntryPtr entry(NewBlock({}, kNoExpiry, 0, room));
  return BlockValue::PieceOf(*entry).Fill(members, {}, /*width=*/0) ? entry.release() : nullptr;
}

Entry* SetOps::TryPackIntegers(std::span<const ListElement> members) {
  if (members.size() > kMostIntegers) return nullptr;
  for (size_t i = 1; i < members.size(); ++i) {
    if (!members[i].is_number() || members[i].number() <= members[i - 1].number()) return nullptr;
  }
  const size_t width = std::max(NarrowWidth(members.front().number()), NarrowWidth(members.back().number()));
  Entry* const entry = NewIntegers({}, kNoExpiry, 0, members.size(), width);
  PackedIntegers integers(Value(entry));
  for (const ListElement& member : members) integers.Insert(integers.size(), member.number());
  return entry;
}

Entry* SetOps::Resize(Entry* entry, size_t count, size_t width) {
  Entry* const fresh = NewIntegers(entry->key(), entry->expire_at(), entry->access(), count, width);
  PackedIntegers(Value(fresh)).Take(PackedIntegers(Value(entry)));
  std::free(entry);
  return fresh;
}

Entry* SetOps::Repack(const Entry& entry, std::string_view key, UnixMillis expire_at) {
  if (Hash::IsIn(entry)) return HashOps::kRow.repack(entry, key, expire_at);
  if (entry.form() == Entry::kFormBlock) return BlockValue::Repack(entry, key, expire_at);
  const PackedIntegers integers(Value(&entry));
  Entry* const copy = NewIntegers(key, expire_at, entry.access(), integers.size(), integers.width());
  PackedIntegers(Value(copy)).Take(integers);
  return copy;
}

Entry* SetOps::ToMembers(Entry* entry, size_t bytes, const SetLimits& limits) {
  const PackedIntegers integers(Value(entry));
  IntText scratch;
  for (uint32_t place = 0; place < integers.size(); ++place) {
    bytes = std::max(bytes, scratch.Format(integers.At(place)).size());
  }
  HashLimits as = AsHashLimits(limits);
  if (integers.size() >= limits.members || bytes > limits.bytes) as = kNoListpack;
  Entry* members = NewBlock(entry->key(), entry->expire_at(), entry->access(), SortedBlock::RoomFor(0, 0));
  for (uint32_t place = 0; place < integers.size(); ++place) {
    bool added;
    members = AddMember(members, scratch.Format(integers.At(place)), as, &added);
  }
  std::free(entry);
  return members;
}

Entry* SetOps::AddInteger(Entry* entry, int64_t value, const SetLimits& limits, bool* added) {
  PackedIntegers integers(Value(entry));
  uint32_t place;
  *added = !integers.Find(value, &place);
  if (!*added) return entry;
  const size_t count = integers.size() + 1;
  if (count > std::min(limits.integers, kMostIntegers)) {
    // Too many for an "intset", and Redis does not look whether they would do for a "listpack".
    IntText scratch;
    entry = ToMembers(entry, 0, {0, 0, 0});
    return AddMember(entry, scratch.Format(value), kNoListpack, added);
  }
  const size_t width = std::max(integers.width(), NarrowWidth(value));
  if (width != integers.width() || PackedIntegers::RoomFor(count, width) > entry->value_size_) {
    entry = Resize(entry, count, width);
  }
  PackedIntegers(Value(entry)).Insert(place, value);
  return entry;
}

Entry* SetOps::NewBlock(std::string_view key, UnixMillis expire_at, uint32_t access, size_t room) {
  return BlockValue::New(key, expire_at, access, ValueType::kSet, Entry::kFormBlock, room);
}

Entry* SetOps::ToHash(Entry* entry, const HashLimits& limits) {
  Entry* hash = HashOps::New(entry->key(), entry->expire_at(), entry->access(), {}, ValueType::kSet);
  Set(*entry).ForEach([&](std::string_view member) {
    bool added;
    hash = HashOps::Set(hash, {member, {}, kNoExpiry}, limits, &added);
  });
  std::free(entry);
  return hash;
}

Entry* SetOps::AddMember(Entry* entry, std::string_view member, const HashLimits& limits, bool* added) {
  while (entry->form() == Entry::kFormBlock) {
    SortedBlock block(Value(entry));
    const uint8_t tag = SortedBlock::TagOf(HashKey(member));
    *added = block.Find(member, tag) < 0;
    if (block.size() + (*added ? 1 : 0) > limits.fields || member.size() > limits.bytes) {
      entry = ToHash(entry, kNoListpack);
    } else if (member.size() > SortedBlock::kMostInside) {
      entry = ToHash(entry, HashLimits::None());  // A block of a set owns nothing outside of its entry.
    } else if (!*added || block.Insert(block.size(), {member, 0}, tag)) {
      return entry;
    } else {
      const size_t room = block.RoomWith({member, 0});
      entry = room <= kMostSetBlock ? BlockValue::Resize(entry, room) : ToHash(entry, HashLimits::None());
    }
  }
  return HashOps::Set(entry, {member, {}, kNoExpiry}, limits, added);
}

Entry* SetOps::Add(Entry* entry, std::string_view member, const SetLimits& limits, bool* added) {
  if (entry->form() == Entry::kFormIntegers) {
    int64_t value;
    if (ParseCanonicalInteger(member, &value)) return AddInteger(entry, value, limits, added);
    entry = ToMembers(entry, member.size(), limits);
  }
  return AddMember(entry, member, AsHashLimits(limits), added);
}

Entry* SetOps::Erase(Entry* entry, std::string_view member, bool* erased) {
  if (Hash::IsIn(*entry)) return HashOps::Erase(entry, member, erased);
  if (entry->form() == Entry::kFormBlock) {
    SortedBlock block(Value(entry));
    const int place = block.Find(member, SortedBlock::TagOf(HashKey(member)));
    *erased = place >= 0;
    if (!*erased) return entry;
    block.Erase(static_cast<uint32_t>(place));
    return BlockValue::ShrinkAfterErase(entry);
  }
  PackedIntegers integers(Value(entry));
  int64_t value;
  uint32_t place;
  *erased = ParseCanonicalInteger(member, &value) && integers.Find(value, &place);
  if (!*erased) return entry;
  integers.Erase(place);
  const size_t wanted = PackedIntegers::RoomFor(integers.size() + 1, integers.width());
  const size_t all = EntryOps::SizeOf(entry);
  return IsWorthShrinking(all - entry->value_size_ + wanted, all) ? Resize(entry, integers.size() + 1, integers.width())
                                                                  : entry;
}

Entry* SetOps::ApplyLimits(Entry* entry, const SetLimits& limits) {
  if (Hash::IsIn(*entry)) return HashOps::ApplyLimits(entry, AsHashLimits(limits));
  if (entry->form() == Entry::kFormBlock) {
    const Set set(*entry);
    bool within = set.size() <= limits.members;
    if (within && BlockValue::PieceOf(*entry).TextSizeBound() <= limits.bytes) return entry;
    set.ForEach([&](std::string_view member) { within = within && member.size() <= limits.bytes; });
    return within ? entry : ToHash(entry, kNoListpack);
  }
  return PackedIntegers(Value(entry)).size() <= limits.integers ? entry : ToMembers(entry, 0, {0, 0, 0});
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow SetOps::kRow = {
    .name = "set",
    .encoding =
        [](const Entry& entry) {
          if (entry.form() == Entry::kFormIntegers) return Encoding::kIntSet;
          if (entry.form() == Entry::kFormBlock) return Encoding::kListPack;
          return entry.form() == Entry::kFormPacked ? Encoding::kListPack : Encoding::kHashTable;
        },
    .size = [](const Entry& entry) { return Set(entry).size(); },
    // Integers and blocks have nothing outside of their entry.
    .outside_bytes = [](const Entry& entry) { return Hash::IsIn(entry) ? HashOps::kRow.outside_bytes(entry) : 0; },
    .share =
        [](const Entry& entry) {
          if (Hash::IsIn(entry)) HashOps::kRow.share(entry);
        },
    .drop =
        [](const Entry& entry) {
          if (Hash::IsIn(entry)) HashOps::kRow.drop(entry);
        },
    .drop_some = [](const Entry& entry) { return Hash::IsIn(entry) && HashOps::kRow.drop_some(entry); },
    .read_once =
        [](Entry* entry) {
          if (Hash::IsIn(*entry)) HashOps::kRow.read_once(entry);
        },
    .relocate = [](Entry* entry, uint64_t cursor, Relocator* relocator) -> uint64_t {
      return Hash::IsIn(*entry) ? HashOps::kRow.relocate(entry, cursor, relocator) : 0;
    },
    .repack = Repack,
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.set); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Members have no order.
          ValueDigest sum;
          Set(entry).ForEach([&](std::string_view member) {
            const XXH128_hash_t hash = XXH3_128bits_withSeed(member.data(), member.size(), seed);
            sum.low += hash.low64;
            sum.high += hash.high64;
          });
          return sum;
        },
};

}  // namespace skein::storage
