#include "storage/keyspace/hash.h"

#include <xxhash.h>

#include "glog/logging.h"
#include "storage/keyspace/packed_value.h"

namespace skein::storage {
namespace {

// What may be called "listpack" stays packed up to here, and what may not up to a leaf of a tree.
constexpr size_t kMostPackedHash = 60000;
constexpr size_t kMostPackedHashTable = 1016;

using HashValue = PackedOrTree<PackedPairs, HashTree>;

// Trees know times to the second.
constexpr UnixMillis kSecond = 1000;

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

Hash::Hash(const Entry& entry) : tree_(HashValue::TreeOf(entry)), pairs_(HashOps::Value(&entry)) {
  DCHECK(IsIn(entry));
}

bool Hash::Find(std::string_view field, FoundField* found) const {
  const uint64_t hash = HashKey(field);
  return PieceOf(hash).Find(field, PackedPairs::TagOf(hash), found);
}

bool Hash::Contains(std::string_view field) const {
  const uint64_t hash = HashKey(field);
  return PieceOf(hash).Find(field, PackedPairs::TagOf(hash)) >= 0;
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

void Hash::At(uint64_t place, FoundField* found) const {
  const PackedPairs pairs = tree_ != nullptr ? tree_->PieceAt(&place) : pairs_;
  pairs.At(static_cast<uint32_t>(place), found);
}

std::string_view Hash::FieldAt(uint64_t place, NumberText* scratch) const {
  const PackedPairs pairs = tree_ != nullptr ? tree_->PieceAt(&place) : pairs_;
  return pairs.FieldAt(static_cast<uint32_t>(place), scratch);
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
  return HashValue::New(key, expire_at, access, type, Entry::kFormPacked, room);
}

Entry* HashOps::TryPack(std::span<const ListElement> words) {
  if (words.size() % 2 != 0) return nullptr;
  const size_t room = PackedPairs::RoomToFill(words);
  if (room > kMostPackedHash) return nullptr;
  EntryPtr entry(HashValue::New({}, kNoExpiry, 0, ValueType::kHash, Entry::kFormPacked, room));
  return HashValue::PieceOf(*entry).Fill(words) ? entry.release() : nullptr;
}

Entry* HashOps::ToTree(Entry* entry) {
  HashTree* const tree = HashTree::New();
  const PackedPairs pairs(Value(entry));
  pairs.ForEach([&](const FieldValue& pair) { tree->Set(pair, HashKey(pair.field)); });
  Entry* const fresh = HashValue::NewTree(*entry, tree);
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
    const uint8_t tag = PackedPairs::TagOf(hash);
    const size_t used = pairs.used();
    int place;
    const bool written = pairs.Overwrite(pair, tag, &place);
    *added = place < 0;
    if (written || (*added ? pairs.Append(pair, tag) : pairs.Replace(static_cast<uint32_t>(place), pair))) {
      if (entry->form() == Entry::kFormPacked && pairs.size() > limits.fields)
        EntryOps::SetForm(entry, Entry::kFormPackedTable);
      return pairs.used() < used ? HashValue::Shrink(entry) : entry;
    }
    entry = MakeRoom(entry, pairs.size() + (*added ? 1 : 0), pairs.RoomWith(place, pair), limits);
  }
  *added = HashValue::OwnTree(entry)->Set(pair, hash);
  return entry;
}

Entry* HashOps::MakeRoom(Entry* entry, uint32_t count, size_t room, const HashLimits& limits) {
  const bool packed = entry->form() == Entry::kFormPacked && count <= limits.fields;
  return room <= (packed ? kMostPackedHash : kMostPackedHashTable) ? HashValue::Resize(entry, room) : ToTree(entry);
}

Entry* HashOps::SetExpiry(Entry* entry, std::string_view field, UnixMillis at, const HashLimits& limits) {
  const uint64_t hash = HashKey(field);
  while (entry->form() != Entry::kFormTree) {
    PackedPairs pairs(Value(entry));
    const int found = pairs.Find(field, PackedPairs::TagOf(hash));
    if (found < 0) return entry;
    const auto place = static_cast<uint32_t>(found);
    if (pairs.SetExpiry(place, at)) return entry;
    entry = MakeRoom(entry, pairs.size(), pairs.RoomWithExpiry(at), limits);
  }
  HashValue::OwnTree(entry)->SetExpiry(field, hash, at);
  return entry;
}

Entry* HashOps::Erase(Entry* entry, std::string_view field, bool* erased) {
  const uint64_t hash = HashKey(field);
  if (entry->form() == Entry::kFormTree) {
    *erased = HashValue::OwnTree(entry)->Erase(field, hash);
    return entry;
  }
  PackedPairs pairs(Value(entry));
  const int place = pairs.Find(field, PackedPairs::TagOf(hash));
  *erased = place >= 0;
  if (place < 0) return entry;
  pairs.Erase(static_cast<uint32_t>(place));
  return HashValue::ShrinkAfterErase(entry);
}

Entry* HashOps::ApplyLimits(Entry* entry, const HashLimits& limits) {
  if (entry->form() != Entry::kFormPacked) return entry;
  const PackedPairs pairs(Value(entry));
  bool within = pairs.size() <= limits.fields;
  if (within && pairs.TextSizeBound() <= limits.bytes) return entry;
  pairs.ForEach([&](const FieldValue& pair) {
    within = within && pair.field.size() <= limits.bytes && pair.value.size() <= limits.bytes;
  });
  if (within) return entry;
  EntryOps::SetForm(entry, Entry::kFormPackedTable);
  return pairs.RoomNeeded() > kMostPackedHashTable ? ToTree(entry) : entry;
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
    .outside_bytes = HashValue::OutsideBytes,
    .share = HashValue::Share,
    .drop = HashValue::Drop,
    .drop_some = HashValue::DropSome,
    .read_once = HashValue::ReadOnce,
    .relocate = HashValue::Relocate,
    .repack = HashValue::Repack,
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
