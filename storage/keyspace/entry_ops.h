// Making, changing and freeing entries. For the keyspace only: commands change values through the shard's effects.
#ifndef SKEIN_STORAGE_KEYSPACE_ENTRY_OPS_H_
#define SKEIN_STORAGE_KEYSPACE_ENTRY_OPS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "storage/keyspace/entry.h"
#include "storage/values/long_string.h"

namespace skein::storage {

// Strings up to this size stand in the entry itself; longer ones in an allocation of their own.
inline constexpr size_t kEmbedLimit = 4096;
// Still longer ones stand in pieces, which snapshots and copies share (storage/values/long_string.h).
inline constexpr size_t kBlobLimit = size_t{64} << 10;
// Strings up to this size are called "embstr", longer ones "raw" (as Redis names them).
inline constexpr size_t kEmbeddedNameLimit = 44;

// What a string entry shall hold.
struct StringValue {
  // A number if the text is one, else the text.
  static StringValue Of(std::string_view text) {
    StringValue v;
    v.text = text;
    v.is_integer = ParseCanonicalInteger(text, &v.integer);
    return v;
  }
  static StringValue Of(int64_t number) {
    StringValue v;
    v.is_integer = true;
    v.integer = number;
    return v;
  }
  bool is_integer = false;
  int64_t integer = 0;
  std::string_view text;
};

class EntryOps {
 public:
  // A new entry; the caller owns it until it is in a table.
  static Entry* NewString(std::string_view key, const StringValue& value, UnixMillis expire_at, uint32_t access);
  // The same without an expiry, for a string of `size` bytes that the caller writes to *data. kEmbedLimit < size <=
  // kBlobLimit.
  static Entry* NewUnwrittenString(std::string_view key, size_t size, uint32_t access, char** data);
  // Gives the entry this value and expiry within the memory it has; false, and nothing changed, if the result would
  // belong in another size class or if `value` points into the entry.
  static bool RewriteString(Entry* entry, const StringValue& value, UnixMillis expire_at);
  // The same for a string that is longer than kEmbedLimit, before and after. Its memory_usage() may change.
  static bool RewriteLargeString(Entry* entry, std::string_view text, UnixMillis expire_at);
  // Of the entry itself, without what it points to.
  static size_t SizeOf(const Entry* entry);
  // Sets or (kNoExpiry) clears the expiry. Returns the entry, or the one that replaces it (the old one is freed).
  static Entry* WithExpiry(Entry* entry, UnixMillis expire_at);
  // Overwrites a string from `offset` on; it is "raw" then, and has grown where it had to, with zeros up to `offset`.
  // `bytes` may be a part of what string() shows. Returns the entry, or the one that replaces it (the old one is
  // freed).
  static Entry* WriteString(Entry* entry, size_t offset, std::string_view bytes);
  // The same value and expiry under another key; what can be shared is.
  static Entry* CopyAs(const Entry* entry, std::string_view key);
  // An entry without a key that keeps the string readable on any thread, whatever happens to `entry`. It shares the
  // bytes of a string that is longer than kEmbedLimit.
  static Entry* ShareString(const Entry* entry);
  // The same value and expiry under another key; frees `entry`.
  static Entry* RenameAs(Entry* entry, std::string_view key);
  static void Free(Entry* entry);
  // The same in bounded steps; true if more is left, and the entry holds nothing that can be read any more.
  static bool FreeSome(Entry* entry);
  // Relocates what the value has outside of its entry, from `cursor` on, until the budget is spent. Returns where to go
  // on. The cursor is 0 at the start and at the end; any other is safe, even if it came from another value.
  static uint64_t RelocateValue(Entry* entry, uint64_t cursor, Relocator* relocator);

  // ---- Entries on their way in a snapshot (storage/shard/snapshot_chunk.h) ----
  // A packed entry is a copy of one, to be read through Entry's accessors, in memory that its maker owns, aligned as an
  // Entry. Of whatever stands outside of the entry, it is one of the owners, until Unpack.
  // What Pack will write, a multiple of alignof(Entry). Of a packed entry: how far on the next one stands.
  static size_t PackedSize(const Entry* entry);
  // The shard's thread. Returns the bytes of the value it now shares, as the allocator counts them; 0: none.
  static size_t Pack(const Entry* entry, char* to);
  // The value will be read by one ForEach more: what has been read of a large one is given up at once, so that whoever
  // changes it meanwhile copies less. Any thread.
  static void ReadOnce(Entry* packed);
  // Gives up the share in the value, if there is one. Any thread, once.
  static void Unpack(const Entry* packed);

 private:
  struct Blob;
  friend class Entry;
  template <typename Piece>
  friend class PackedValue;
  template <typename Piece, typename Tree>
  friend class PackedOrTree;
  friend class HashOps;
  friend class SetOps;
  friend class ListOps;
  friend class SortedSetOps;
  friend class StreamOps;
  friend class ModuleEntry;

  static size_t SizeOf(size_t key_size, bool has_expiry, size_t value_size);
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access, ValueType type, Entry::Form form,
                    size_t value_size);
  // A copy of the entry alone, which takes no share in what is outside of it.
  static Entry* CopyEntry(const Entry* entry, std::string_view key, UnixMillis expire_at);
  static char* Value(Entry* entry) { return const_cast<char*>(entry->value()); }
  static LongString* GetLong(const Entry* entry);
  static Blob* GetBlob(const Entry* entry);
  static void SetPointer(Entry* entry, const void* pointer);
  static void SetForm(Entry* entry, Entry::Form form);
  // The same string in pieces.
  static Entry* ToPieces(Entry* entry);
  // Makes a string that is not in pieces `new_size` bytes long, no shorter than it was; *data: its bytes.
  static Entry* Grow(Entry* entry, size_t new_size, char** data);
  static Blob* NewBlob(size_t size);
  static void DropBlob(Blob* blob);
};

// An entry that is in no table.
struct FreeEntry {
  void operator()(Entry* entry) const { EntryOps::Free(entry); }
};
using EntryPtr = std::unique_ptr<Entry, FreeEntry>;

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_ENTRY_OPS_H_
