// An entry: one key with its value, in one allocation where the value is small.
//
// The layout is private to entry.cc and the keyspace; commands use the accessors. Owned by the keyspace's tables.
#ifndef SKEIN_STORAGE_KEYSPACE_ENTRY_H_
#define SKEIN_STORAGE_KEYSPACE_ENTRY_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/values/narrow_integer.h"

namespace skein::storage {

class Entry;

// kModule stands for all types of storage/modules/registry.h.
enum class ValueType : uint8_t { kString = 0, kList, kSet, kSortedSet, kHash, kStream, kModule };

// What OBJECT ENCODING answers.
enum class Encoding : uint8_t {
  kInt = 0,
  kEmbedded,
  kRaw,
  kListPack,
  kListPackTimed,
  kQuickList,
  kIntSet,
  kHashTable,
  kSkipList,
  kStream
};

// "string", "list", … as TYPE answers.
std::string_view TypeName(const Entry& entry);
// "int", "embstr", "raw", … as OBJECT ENCODING answers.
std::string_view EncodingName(Encoding encoding);

// Room for the text of a value that has none in memory, or not in one piece: an integer, a long string.
struct IntText : NumberText {
  std::unique_ptr<char[]> whole;  // a long string's, once it has been asked for
};

// The number that `text` is the one and only decimal form of: no sign but '-', no leading zeros, not "-0", within 64
// bits. What Redis stores in the int encoding. Any thread.
bool ParseCanonicalInteger(std::string_view text, int64_t* value);

// In memory, without padding:
//   uint32  24 bits access data, 3 bits type, 1 bit "has expiry", 1 bit "long key", 3 bits form of the value
//   uint16  bytes of the value that stand in the entry
//   uint8   key size, or uint32 with "long key"
//   int64   expiry, if it has one
//   key bytes, value bytes
// The value bytes are a string, a narrow integer, a small collection, or a pointer to a value of its own.
// 16-byte key, 16-byte string and expiry come to 47 bytes, which is one allocation of 48.
class Entry {
 public:
  Entry() = delete;
  Entry(const Entry&) = delete;
  Entry& operator=(const Entry&) = delete;

  std::string_view key() const {
    uint32_t size;
    const char* at = AfterKeySize(&size);
    return {at + (has_expiry() ? sizeof(UnixMillis) : 0), size};
  }
  ValueType type() const { return static_cast<ValueType>((head_ >> kTypeShift) & 7); }
  Encoding encoding() const;
  bool has_expiry() const { return (head_ & kHasExpiry) != 0; }
  // kNoExpiry if none.
  UnixMillis expire_at() const {
    if (!has_expiry()) return kNoExpiry;
    uint32_t size;
    UnixMillis at;
    std::memcpy(&at, AfterKeySize(&size), sizeof(at));
    return at;
  }
  // The bytes of a string value (type() == kString). An integer is written into `scratch`, which the view then points
  // to; so is a long string, all of it: who needs a part, or one after the other, takes ForEachPart.
  std::string_view string(IntText* scratch) const;
  size_t string_size() const;
  // Whether it is a string that stands outside of the entry, as those of more than kEmbedLimit bytes do.
  bool is_large_string() const { return type() == ValueType::kString && form() >= kFormExternal; }
  // Whether it is a string that stands in pieces, as those of more than kBlobLimit bytes do.
  bool in_pieces() const { return type() == ValueType::kString && form() == kFormPieces; }
  // Shows `size` bytes of a string from `offset` on, in order; there are so many.
  void ForEachPart(size_t offset, size_t size, absl::FunctionRef<void(std::string_view)> fn) const;
  // The value, if it is a string in the int encoding.
  bool integer(int64_t* value) const;
  // 24 bits of access data: LRU clock (see LruClock) or LFU counter, as maxmemory-policy says.
  uint32_t access() const { return head_ & kAccessMask; }
  void set_access(uint32_t bits) { head_ = (head_ & ~kAccessMask) | (bits & kAccessMask); }
  // Bytes the allocator gave to this entry and what it has a share in.
  size_t memory_usage() const;

 private:
  friend class EntryOps;  // storage/keyspace/entry_ops.h: makes, changes and frees entries
  friend class HashOps;   // storage/keyspace/hash.h: the same of hashes
  friend class Hash;
  template <typename Piece>
  friend class PackedValue;  // storage/keyspace/packed_value.h
  template <typename Piece, typename Tree>
  friend class PackedOrTree;
  friend class SetOps;  // storage/keyspace/set.h: of sets
  friend class Set;
  friend class ListOps;  // storage/keyspace/list.h: of lists
  friend class List;
  friend class SortedSetOps;  // storage/keyspace/sorted_set.h: of sorted sets
  friend class SortedSet;
  friend class ModuleEntry;
  friend class StreamOps;  // storage/keyspace/stream.h: of streams

  // How the value bytes are to be read; each type numbers its forms from 0.
  enum Form : uint32_t {
    // strings
    kFormInt = 0,
    kFormEmbedded = 1,
    kFormRaw = 2,
    kFormExternal = 3,
    kFormPieces = 4,
    // sorted sets; hashes, and sets that are held like them
    kFormPacked = 0,
    kFormPackedTable = 1,  // packed, but too large for the name "listpack" once
    kFormTree = 2,
    // sets
    kFormIntegers = 3,
    kFormBlock = 4,
    // lists, whose first three forms are those of hashes
    kFormTreeListpack = 3,  // a tree, but small enough for the name "listpack"
  };

  static constexpr uint32_t kTypeShift = 24;
  static constexpr uint32_t kHasExpiry = 1u << 27;
  static constexpr uint32_t kLongKey = 1u << 28;
  static constexpr uint32_t kFormShift = 29;

  Form form() const { return static_cast<Form>(head_ >> kFormShift); }
  const char* bytes() const { return reinterpret_cast<const char*>(this); }
  const char* AfterKeySize(uint32_t* key_size) const {
    const char* at = bytes() + kFixedSize;
    if (__builtin_expect((head_ & kLongKey) == 0, 1)) {
      *key_size = static_cast<unsigned char>(*at);
      return at + 1;
    }
    std::memcpy(key_size, at, sizeof(*key_size));
    return at + sizeof(*key_size);
  }
  const char* value() const {
    const std::string_view k = key();
    return k.data() + k.size();
  }

  static constexpr size_t kFixedSize = 6;

  uint32_t head_;
  uint16_t value_size_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_ENTRY_H_
