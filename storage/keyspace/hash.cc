#include "storage/keyspace/hash.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage {
namespace {

// What may be called "listpack" stays packed up to here, and what may not up to a leaf of a tree.
constexpr size_t kMostPackedHash = 60000;
constexpr size_t kMostPackedHashTable = 1016;

// Leaves that are freed in a tenth of a millisecond.
constexpr size_t kHashStepLeaves = 512;

// Trees know times to the second.
constexpr UnixMillis kSecond = 1000;

// For a packed hash that needs `room` bytes in an entry with `around` others: all that the allocation has.
size_t WholeHashRoom(size_t room, size_t around) {
  return std::min(AllocationSize(around + room) - around, PackedPairs::kMostRoom);
}

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

HashTree* HashOps::TreeOf(const Entry& entry) {
  DCHECK(Hash::IsIn(entry));
  if (entry.form() != Entry::kFormTree) return nullptr;
  HashTree* tree;
  std::memcpy(static_cast<void*>(&tree), Value(&entry), sizeof(void*));
  return tree;
}

Hash::Hash(const Entry& entry) : tree_(HashOps::TreeOf(entry)), pairs_(HashOps::Value(&entry)) {}

bool Hash::Find(std::string_view field, FieldValue* found) const {
  const uint64_t hash = HashKey(field);
  if (tree_ != nullptr) return tree_->Find(field, hash, found);
  const int place = pairs_.Find(field, PackedPairs::TagOf(hash));
  if (place < 0) return false;
  *found = pairs_.At(static_cast<uint32_t>(place));
  return true;
}

void Hash::ForEach(Visit fn) const {
  if (tree_ != nullptr) return tree_->ForEach(fn);
  pairs_.ForEach(fn);
}

uint64_t Hash::Scan(uint64_t cursor, size_t count, Visit fn) const {
  if (tree_ != nullptr) return tree_->Scan(cursor, count, fn);
  pairs_.ForEach(fn);
  return 0;
}

FieldValue Hash::At(uint64_t place) const {
  return tree_ != nullptr ? tree_->At(place) : pairs_.At(static_cast<uint32_t>(place));
}

bool Hash::expires() const { return tree_ != nullptr ? tree_->expires() : pairs_.expires(); }

UnixMillis Hash::NextExpiry() const { return tree_ != nullptr ? tree_->NextExpiry() : pairs_.NextExpiry(); }

UnixMillis Hash::NextDue() const {
  const UnixMillis next = NextExpiry();
  return next == kNoExpiry || tree_ == nullptr ? next : next + kSecond - 1;
}

void Hash::ForEachDue(UnixMillis now, size_t most, Visit fn) const {
  if (tree_ != nullptr) return tree_->ForEachDue((now + 1) / kSecond * kSecond - 1, most, fn);
  if (!pairs_.expires()) return;
  pairs_.ForEach([&](const FieldValue& pair) {
    if (most == 0 || pair.expire_at == kNoExpiry || pair.expire_at > now) return;
    --most;
    fn(pair);
  });
}

// ---- Changing ------------------------------------------------------------------------------------------------------

Entry* HashOps::New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> words, ValueType type) {
  size_t bytes = 0;
  for (size_t i = 0; i + 2 <= words.size() && bytes <= kMostPackedHashTable; i += 2) {
    bytes += PackedPairs::SizeOf({words[i], words[i + 1], kNoExpiry});
  }
  size_t room = PackedPairs::RoomFor(words.size() / 2, bytes);
  if (words.empty() || room > kMostPackedHashTable) room = PackedPairs::RoomFor(1, 0);
  room = WholeHashRoom(room, EntryOps::SizeOf(key.size(), expire_at != kNoExpiry, 0));
  Entry* const entry = EntryOps::New(key, expire_at, access, type, Entry::kFormPacked, room);
  PackedPairs::Make(Value(entry), room);
  return entry;
}

Entry* HashOps::Resize(Entry* entry, size_t room) {
  const std::string_view key = entry->key();
  const size_t all = WholeHashRoom(room, EntryOps::SizeOf(key.size(), entry->has_expiry(), 0));
  Entry* const fresh = EntryOps::New(key, entry->expire_at(), entry->access(), entry->type(), entry->form(), all);
  const PackedPairs pairs(Value(entry));
  PackedPairs::Make(Value(fresh), all).Take(pairs, 0, pairs.size());
  std::free(entry);
  return fresh;
}

Entry* HashOps::ToTree(Entry* entry) {
  HashTree* const tree = HashTree::New();
  const PackedPairs pairs(Value(entry));
  pairs.ForEach([&](const FieldValue& pair) { tree->Set(pair, HashKey(pair.field)); });
  Entry* const fresh =
      EntryOps::New(entry->key(), entry->expire_at(), entry->access(), entry->type(), Entry::kFormTree, sizeof(void*));
  std::memcpy(Value(fresh), static_cast<const void*>(&tree), sizeof(void*));
  EntryOps::Free(entry);
  return fresh;
}

Entry* HashOps::Set(Entry* entry, const FieldValue& pair, const HashLimits& limits, bool* added) {
  const uint64_t hash = HashKey(pair.field);
  if (entry->form() == Entry::kFormPacked && (pair.field.size() > limits.bytes || pair.value.size() > limits.bytes)) {
    EntryOps::SetForm(entry, Entry::kFormPackedTable);
  }
  while (entry->form() != Entry::kFormTree) {
    PackedPairs pairs(Value(entry));
    const uint32_t count = pairs.size();
    const int place = pairs.Find(pair.field, PackedPairs::TagOf(hash));
    *added = place < 0;
    if (place < 0 ? pairs.Append(pair, PackedPairs::TagOf(hash)) : pairs.Replace(static_cast<uint32_t>(place), pair)) {
      if (entry->form() == Entry::kFormPacked && pairs.size() > limits.fields)
        EntryOps::SetForm(entry, Entry::kFormPackedTable);
      return entry;
    }
    entry = MakeRoom(entry, count + (place < 0 ? 1 : 0), PackedPairs::SizeOf(pair), limits);
  }
  *added = OwnTree(entry)->Set(pair, hash);
  return entry;
}

Entry* HashOps::MakeRoom(Entry* entry, uint32_t count, size_t bytes, const HashLimits& limits) {
  const PackedPairs pairs(Value(entry));
  const size_t wanted = PackedPairs::RoomFor(pairs.size() + 1, pairs.LiveBytes() + bytes);
  const bool packed = entry->form() == Entry::kFormPacked && count <= limits.fields;
  return wanted <= (packed ? kMostPackedHash : kMostPackedHashTable) ? Resize(entry, wanted) : ToTree(entry);
}

HashTree* HashOps::OwnTree(Entry* entry) {
  HashTree* const tree = TreeOf(*entry);
  HashTree* const own = HashTree::Own(tree);
  if (own != tree) std::memcpy(Value(entry), static_cast<const void*>(&own), sizeof(void*));
  return own;
}

Entry* HashOps::SetExpiry(Entry* entry, std::string_view field, UnixMillis at, const HashLimits& limits) {
  const uint64_t hash = HashKey(field);
  while (entry->form() != Entry::kFormTree) {
    PackedPairs pairs(Value(entry));
    const int found = pairs.Find(field, PackedPairs::TagOf(hash));
    if (found < 0) return entry;
    const auto place = static_cast<uint32_t>(found);
    if (pairs.SetExpiry(place, at)) return entry;
    entry = MakeRoom(entry, pairs.size(), pairs.SizeAt(place) + sizeof(at), limits);
  }
  OwnTree(entry)->SetExpiry(field, hash, at);
  return entry;
}

Entry* HashOps::Erase(Entry* entry, std::string_view field, bool* erased) {
  const uint64_t hash = HashKey(field);
  if (entry->form() == Entry::kFormTree) {
    *erased = OwnTree(entry)->Erase(field, hash);
    return entry;
  }
  constexpr uint32_t kLookEvery = 8;
  PackedPairs pairs(Value(entry));
  const int place = pairs.Find(field, PackedPairs::TagOf(hash));
  *erased = place >= 0;
  if (place < 0) return entry;
  pairs.Erase(static_cast<uint32_t>(place));
  if (pairs.size() % kLookEvery != 0) return entry;
  const size_t wanted = PackedPairs::RoomFor(pairs.size(), pairs.LiveBytes());
  return wanted * 2 < pairs.room() ? Resize(entry, wanted) : entry;
}

Entry* HashOps::ApplyLimits(Entry* entry, const HashLimits& limits) {
  if (entry->form() != Entry::kFormPacked) return entry;
  const PackedPairs pairs(Value(entry));
  bool within = pairs.size() <= limits.fields;
  for (uint32_t i = 0; within && i < pairs.size(); ++i) {
    const FieldValue pair = pairs.At(i);
    within = pair.field.size() <= limits.bytes && pair.value.size() <= limits.bytes;
  }
  if (within) return entry;
  EntryOps::SetForm(entry, Entry::kFormPackedTable);
  return pairs.room() > kMostPackedHashTable ? ToTree(entry) : entry;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow HashOps::kRow = {
    .name = "hash",
    .encoding =
        [](const Entry& entry) {
          if (entry.form() != Entry::kFormPacked) return Encoding::kHashTable;
          return Hash(entry).expires() ? Encoding::kListPackTimed : Encoding::kListPack;
        },
    .size = [](const Entry& entry) { return Hash(entry).size(); },
    .outside_bytes =
        [](const Entry& entry) {
          const HashTree* const tree = TreeOf(entry);
          return tree != nullptr ? tree->bytes() : PackedPairs(Value(&entry)).OutsideBytes();
        },
    .share =
        [](const Entry& entry) {
          if (HashTree* const tree = TreeOf(entry)) {
            tree->Share();
          } else {
            PackedPairs(Value(&entry)).ShareOutside();
          }
        },
    .drop =
        [](const Entry& entry) {
          if (HashTree* const tree = TreeOf(entry)) {
            HashTree::Drop(tree);
          } else {
            PackedPairs(Value(&entry)).DropOutside();
          }
        },
    .drop_some =
        [](const Entry& entry) {
          if (HashTree* const tree = TreeOf(entry)) return HashTree::DropSome(tree, kHashStepLeaves);
          PackedPairs(Value(&entry)).DropOutside();
          return false;
        },
    .read_once =
        [](Entry* entry) {
          HashTree* const tree = TreeOf(*entry);
          if (tree == nullptr) return;
          HashTree* const own = HashTree::Own(tree);
          std::memcpy(Value(entry), static_cast<const void*>(&own), sizeof(void*));
          own->ReadOnce();
        },
    .relocate = [](Entry* entry, uint64_t cursor, Relocator* relocator) -> uint64_t {
      if (HashTree* const tree = TreeOf(*entry)) {
        EntryOps::SetPointer(entry, HashTree::Relocate(tree, &cursor, relocator));
        return cursor;
      }
      PackedPairs(Value(entry)).RelocateOutside(relocator);
      return 0;
    },
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.hash); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Fields have no order.
          ValueDigest sum;
          Hash(entry).ForEach([&](const FieldValue& pair) {
            const uint64_t of_field = XXH3_64bits_withSeed(pair.field.data(), pair.field.size(),
                                                           seed ^ static_cast<uint64_t>(pair.expire_at + 1));
            const XXH128_hash_t hash = XXH3_128bits_withSeed(pair.value.data(), pair.value.size(), of_field);
            sum.low += hash.low64;
            sum.high += hash.high64;
          });
          return sum;
        },
};

}  // namespace skein::storage
