// What collections have in common: a small one is a `Piece` within its entry, and a large one a pointer to a `Tree`.
#ifndef SKEIN_STORAGE_KEYSPACE_PACKED_VALUE_H_
#define SKEIN_STORAGE_KEYSPACE_PACKED_VALUE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "storage/base/memory.h"
#include "storage/base/relocator.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/values/shared_nodes.h"

namespace skein::storage {

// Resize and Shrink free the entry if they return another.
template <typename Piece>
class PackedValue {
 public:
  static Piece PieceOf(const Entry& entry) { return Piece(entry.value()); }

  // An entry with an empty piece of at least `room` bytes, which takes the rest of the allocation.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access, ValueType type, Entry::Form form,
                    size_t room) {
    const size_t around = EntryOps::SizeOf(key.size(), expire_at != kNoExpiry, room) - room;
    room = std::min(AllocationSize(around + room) - around, Piece::kMostRoom);
    Entry* const entry = EntryOps::New(key, expire_at, access, type, form, room);
    Piece::Make(EntryOps::Value(entry), room);
    return entry;
  }
  [[gnu::flatten, gnu::noinline]] static Entry* Resize(Entry* entry, size_t room) {
    Entry* const fresh = Copy(*entry, entry->key(), entry->expire_at(), room);
    std::free(entry);
    return fresh;
  }
  // Releases unused capacity beyond `spare` bytes.
  static Entry* Shrink(Entry* entry, size_t spare = 0) {
    const size_t needed = PieceOf(*entry).RoomNeeded() + spare;
    const auto around = static_cast<size_t>(entry->value() - entry->bytes());
    return IsWorthShrinking(around + needed, around + entry->value_size_) ? Resize(entry, needed) : entry;
  }
  // Keeps capacity for one average element, so that a collection of a steady size is not reallocated.
  static Entry* ShrinkAfterErase(Entry* entry) {
    const Piece piece = PieceOf(*entry);
    return piece.size() == 0 ? entry : Shrink(entry, static_cast<uint32_t>(piece.RoomNeeded()) / piece.size());
  }
  // See ValueTypeRow::repack.
  static Entry* Repack(const Entry& entry, std::string_view key, UnixMillis expire_at) {
    return Copy(entry, key, expire_at, PieceOf(entry).RoomNeeded());
  }

 private:
  static Entry* Copy(const Entry& entry, std::string_view key, UnixMillis expire_at, size_t room) {
    Entry* const fresh = New(key, expire_at, entry.access(), entry.type(), entry.form(), room);
    const Piece piece = PieceOf(entry);
    PieceOf(*fresh).Take(piece, 0, piece.size());
    return fresh;
  }
};

template <typename Piece, typename Tree>
class PackedOrTree : public PackedValue<Piece> {
 public:
  using PackedValue<Piece>::PieceOf;

  // Null if the value is packed.
  static Tree* TreeOf(const Entry& entry) { return entry.form() < Entry::kFormTree ? nullptr : PointerOf(entry); }
  // The entry's tree, to be changed.
  static Tree* OwnTree(Entry* entry) {
    Tree* const tree = PointerOf(*entry);
    Tree* const own = Tree::Own(tree);
    if (own != tree) EntryOps::SetPointer(entry, own);
    return own;
  }
  // Creates an entry modelled on `like`, which takes over the reference to `tree`.
  static Entry* NewTree(const Entry& like, Tree* tree) {
    Entry* const entry =
        EntryOps::New(like.key(), like.expire_at(), like.access(), like.type(), Entry::kFormTree, sizeof(void*));
    EntryOps::SetPointer(entry, tree);
    return entry;
  }

  // ---- For the ValueTypeRow
  static size_t OutsideBytes(const Entry& entry) {
    const Tree* const tree = TreeOf(entry);
    return tree != nullptr ? tree->bytes() : PieceOf(entry).OutsideBytes();
  }
  static void Share(const Entry& entry) {
    Tree* const tree = TreeOf(entry);
    if (tree == nullptr) return PieceOf(entry).ShareOutside();
    tree->Share();
  }
  static void Drop(const Entry& entry) {
    if (Tree* const tree = TreeOf(entry)) return Tree::Drop(tree);
    PieceOf(entry).DropOutside();
  }
  static bool DropSome(const Entry& entry) {
    constexpr size_t kLeaves = 512;  // freed in a tenth of a millisecond
    if (Tree* const tree = TreeOf(entry)) return Tree::DropSome(tree, kLeaves);
    PieceOf(entry).DropOutside();
    return false;
  }
  static void ReadOnce(Entry* entry) {
    if (TreeOf(*entry) != nullptr) OwnTree(entry)->ReadOnce();
  }
  static uint64_t Relocate(Entry* entry, uint64_t cursor, Relocator* relocator) {
    if (Tree* const tree = TreeOf(*entry)) {
      EntryOps::SetPointer(entry, Tree::Relocate(tree, &cursor, relocator));
      return cursor;
    }
    PieceOf(*entry).RelocateOutside(relocator);
    return 0;
  }
  static Entry* Repack(const Entry& entry, std::string_view key, UnixMillis expire_at) {
    return TreeOf(entry) != nullptr ? nullptr : PackedValue<Piece>::Repack(entry, key, expire_at);
  }

 private:
  static Tree* PointerOf(const Entry& entry) {
    Tree* tree;
    std::memcpy(static_cast<void*>(&tree), entry.value(), sizeof(void*));
    return tree;
  }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PACKED_VALUE_H_
