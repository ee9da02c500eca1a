#include "storage/keyspace/entry_ops.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string>

#include "glog/logging.h"
#include "storage/base/cold_copy.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/entry_blob.h"
#include "storage/keyspace/value_type.h"

namespace skein::storage {
namespace {

constexpr size_t kPointerSize = sizeof(void*);  // of a value that stands outside its entry
constexpr size_t kShortKeyLimit = 255;
// Pieces of a long string that are freed in a tenth of a millisecond.
constexpr size_t kStepPieces = 128;

constexpr size_t RoundUp(size_t n, size_t to) { return (n + to - 1) / to * to; }

}  // namespace

size_t EntryOps::SizeOf(size_t key_size, bool has_expiry, size_t value_size) {
  const size_t size = Entry::kFixedSize + (key_size <= kShortKeyLimit ? 1 : sizeof(uint32_t)) +
                      (has_expiry ? sizeof(UnixMillis) : 0) + key_size + value_size;
  return std::max(size, sizeof(Entry));
}

size_t EntryOps::SizeOf(const Entry* entry) {
  return SizeOf(entry->key().size(), entry->has_expiry(), entry->value_size_);
}

EntryOps::Blob* EntryOps::GetBlob(const Entry* entry) {
  Blob* blob;
  std::memcpy(static_cast<void*>(&blob), entry->value(), kPointerSize);
  return blob;
}

LongString* EntryOps::GetLong(const Entry* entry) {
  LongString* string;
  std::memcpy(static_cast<void*>(&string), entry->value(), kPointerSize);
  return string;
}

void EntryOps::SetPointer(Entry* entry, const void* pointer) {
  std::memcpy(Value(entry), static_cast<const void*>(&pointer), kPointerSize);
}

void EntryOps::SetForm(Entry* entry, Entry::Form form) {
  entry->head_ = (entry->head_ & ((1u << Entry::kFormShift) - 1)) | (uint32_t{form} << Entry::kFormShift);
}

EntryOps::Blob* EntryOps::NewBlob(size_t size) {
  const size_t bytes = AllocationSize(sizeof(Blob) + size);
  auto* blob = new (Allocate(bytes)) Blob;
  blob->size = size;
  blob->units = Blob::UnitsOf(bytes);
  blob->owners.store(1, std::memory_order_relaxed);
  return blob;
}

void EntryOps::DropBlob(Blob* blob) {
  // A sole owner needs no atomic change: nobody else could add one.
  if (!blob->shared() || blob->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(blob);
}

Entry* EntryOps::New(std::string_view key, UnixMillis expire_at, uint32_t access, ValueType type, Entry::Form form,
                     size_t value_size) {
  DCHECK(value_size <= kEmbedLimit || type != ValueType::kString);
  DCHECK_LE(value_size, UINT16_MAX);
  const bool has_expiry = expire_at != kNoExpiry;
  const bool long_key = key.size() > kShortKeyLimit;
  auto* entry = static_cast<Entry*>(Allocate(SizeOf(key.size(), has_expiry, value_size)));
  entry->head_ = (access & kAccessMask) | (static_cast<uint32_t>(type) << Entry::kTypeShift) |
                 (has_expiry ? Entry::kHasExpiry : 0) | (long_key ? Entry::kLongKey : 0) |
                 (static_cast<uint32_t>(form) << Entry::kFormShift);
  entry->value_size_ = static_cast<uint16_t>(value_size);
  char* at = reinterpret_cast<char*>(entry) + Entry::kFixedSize;
  if (long_key) {
    const auto size = static_cast<uint32_t>(key.size());
    std::memcpy(at, &size, sizeof(size));
    at += sizeof(size);
  } else {
    *at++ = static_cast<char>(key.size());
  }
  if (has_expiry) {
    std::memcpy(at, &expire_at, sizeof(expire_at));
    at += sizeof(expire_at);
  }
  if (!key.empty()) std::memcpy(at, key.data(), key.size());
  return entry;
}

[[gnu::flatten]] Entry* EntryOps::NewString(std::string_view key, const StringValue& value, UnixMillis expire_at,
                                            uint32_t access) {
  if (value.is_integer) {
    Entry* entry = New(key, expire_at, access, ValueType::kString, Entry::kFormInt, NarrowWidth(value.integer));
    StoreNarrow(Value(entry), entry->value_size_, value.integer);
    return entry;
  }
  if (value.text.size() <= kEmbedLimit) {
    Entry* entry = New(key, expire_at, access, ValueType::kString, Entry::kFormEmbedded, value.text.size());
    if (!value.text.empty()) std::memcpy(Value(entry), value.text.data(), value.text.size());
    return entry;
  }
  if (value.text.size() > kBlobLimit) {
    Entry* entry = New(key, expire_at, access, ValueType::kString, Entry::kFormPieces, kPointerSize);
    SetPointer(entry, LongString::New(value.text));
    return entry;
  }
  Entry* entry = New(key, expire_at, access, ValueType::kString, Entry::kFormExternal, kPointerSize);
  Blob* blob = NewBlob(value.text.size());
  CopyToColdMemory(blob->bytes, value.text.data(), value.text.size());
  SetPointer(entry, blob);
  return entry;
}

Entry* EntryOps::NewUnwrittenString(std::string_view key, size_t size, uint32_t access, char** data) {
  DCHECK(size > kEmbedLimit && size <= kBlobLimit);
  Entry* const entry = New(key, kNoExpiry, access, ValueType::kString, Entry::kFormExternal, kPointerSize);
  Blob* const blob = NewBlob(size);
  SetPointer(entry, blob);
  *data = blob->bytes;
  return entry;
}

[[gnu::flatten]] bool EntryOps::RewriteString(Entry* entry, const StringValue& value, UnixMillis expire_at) {
  if (entry->type() != ValueType::kString || entry->form() >= Entry::kFormExternal) return false;
  if (!value.is_integer && value.text.size() > kEmbedLimit) return false;
  const std::string_view key = entry->key();
  const bool has_expiry = expire_at != kNoExpiry;
  const size_t value_size = value.is_integer ? NarrowWidth(value.integer) : value.text.size();
  const size_t capacity = AllocationSize(SizeOf(entry));
  if (AllocationSize(SizeOf(key.size(), has_expiry, value_size)) != capacity) return false;
  // A value that points into this entry could be overwritten before it is copied.
  const auto begin = reinterpret_cast<uintptr_t>(entry);
  const auto text = reinterpret_cast<uintptr_t>(value.text.data());
  if (!value.is_integer && text >= begin && text < begin + capacity) return false;

  if (has_expiry != entry->has_expiry()) {
    const size_t key_size = key.size();
    char* const from = const_cast<char*>(key.data());
    char* const to = has_expiry ? from + sizeof(UnixMillis) : from - sizeof(UnixMillis);
    std::memmove(to, from, key_size);
    entry->head_ ^= Entry::kHasExpiry;
  }
  SetForm(entry, value.is_integer ? Entry::kFormInt : Entry::kFormEmbedded);
  entry->value_size_ = static_cast<uint16_t>(value_size);
  if (has_expiry) {
    std::memcpy(const_cast<char*>(entry->key().data()) - sizeof(UnixMillis), &expire_at, sizeof(expire_at));
  }
  if (value.is_integer) {
    StoreNarrow(Value(entry), entry->value_size_, value.integer);
  } else if (value_size != 0) {
    std::memcpy(Value(entry), value.text.data(), value_size);
  }
  return true;
}

bool EntryOps::RewriteLargeString(Entry* entry, std::string_view text, UnixMillis expire_at) {
  if (entry->type() != ValueType::kString || entry->has_expiry() != (expire_at != kNoExpiry)) return false;
  if (text.size() > kBlobLimit) {
    if (!entry->in_pieces() || !GetLong(entry)->Assign(text)) return false;
  } else {
    if (entry->form() != Entry::kFormExternal) return false;
    Blob* const blob = GetBlob(entry);
    const auto offset = reinterpret_cast<uintptr_t>(text.data()) - reinterpret_cast<uintptr_t>(blob);
    if (blob->shared() || AllocationSize(sizeof(Blob) + text.size()) != blob->allocated() ||
        offset < blob->allocated()) {
      return false;
    }
    CopyToColdMemory(blob->bytes, text.data(), text.size());
    blob->size = text.size();
  }
  return WithExpiry(entry, expire_at) == entry;
}

Entry* EntryOps::CopyEntry(const Entry* entry, std::string_view key, UnixMillis expire_at) {
  if (const auto repack = RowOf(entry->type()).repack) {
    if (Entry* const repacked = repack(*entry, key, expire_at)) return repacked;
  }
  Entry* const copy = New(key, expire_at, entry->access(), entry->type(), entry->form(), entry->value_size_);
  std::memcpy(Value(copy), entry->value(), entry->value_size_);
  return copy;
}

Entry* EntryOps::WithExpiry(Entry* entry, UnixMillis expire_at) {
  const std::string_view key = entry->key();
  const bool has_expiry = expire_at != kNoExpiry;
  if (has_expiry == entry->has_expiry()) {
    if (has_expiry) std::memcpy(const_cast<char*>(key.data()) - sizeof(expire_at), &expire_at, sizeof(expire_at));
    return entry;
  }
  if (AllocationSize(SizeOf(entry)) == AllocationSize(SizeOf(key.size(), has_expiry, entry->value_size_))) {
    char* const from = const_cast<char*>(key.data());
    char* const to = has_expiry ? from + sizeof(expire_at) : from - sizeof(expire_at);
    std::memmove(to, from, key.size() + entry->value_size_);
    entry->head_ ^= Entry::kHasExpiry;
    if (has_expiry) std::memcpy(from, &expire_at, sizeof(expire_at));
    return entry;
  }
  Entry* const fresh = CopyEntry(entry, key, expire_at);
  std::free(entry);
  return fresh;
}

Entry* EntryOps::ToPieces(Entry* entry) {
  IntText scratch;
  LongString* const string = LongString::New(entry->string(&scratch));
  if (entry->form() == Entry::kFormExternal) {
    DropBlob(GetBlob(entry));
    SetForm(entry, Entry::kFormPieces);
    SetPointer(entry, string);
    return entry;
  }
  Entry* const fresh =
      New(entry->key(), entry->expire_at(), entry->access(), ValueType::kString, Entry::kFormPieces, kPointerSize);
  SetPointer(fresh, string);
  std::free(entry);
  return fresh;
}

Entry* EntryOps::WriteString(Entry* entry, size_t offset, std::string_view bytes) {
  DCHECK(entry->type() == ValueType::kString);
  const size_t old_size = entry->string_size();
  const size_t size = std::max(old_size, offset + bytes.size());
  std::string copy;
  if (!entry->in_pieces()) {
    // What is a part of the string may be freed or moved before it is written.
    IntText scratch;
    const auto old = reinterpret_cast<uintptr_t>(entry->string(&scratch).data());
    const auto at = reinterpret_cast<uintptr_t>(bytes.data());
    if (at >= old && at < old + old_size) bytes = copy = bytes;
    if (size <= kBlobLimit) {
      char* data;
      entry = Grow(entry, size, &data);
      if (!bytes.empty()) std::memcpy(data + offset, bytes.data(), bytes.size());
      return entry;
    }
    entry = ToPieces(entry);
  }
  LongString* const string = LongString::Own(GetLong(entry));
  SetPointer(entry, string);
  string->Write(offset, bytes);
  return entry;
}

Entry* EntryOps::Grow(Entry* entry, size_t new_size, char** data) {
  if (entry->form() == Entry::kFormExternal) {
    Blob* blob = GetBlob(entry);
    if (blob->shared()) {
      // A snapshot reads the old one.
      Blob* const fresh = NewBlob(new_size);
      fresh->size = blob->size;
      std::memcpy(fresh->bytes, blob->bytes, fresh->size);
      DropBlob(blob);
      blob = fresh;
      SetPointer(entry, blob);
    } else if (new_size > blob->capacity()) {
      // Size classes grow geometrically, so repeated appends take linear time without a further reserve.
      const size_t bytes = AllocationSize(sizeof(Blob) + new_size);
      blob = static_cast<Blob*>(Reallocate(blob, bytes));
      blob->units = Blob::UnitsOf(bytes);
      SetPointer(entry, blob);
    }
    if (new_size > blob->size) std::memset(blob->bytes + blob->size, 0, new_size - blob->size);
    blob->size = new_size;
    *data = blob->bytes;
    return entry;
  }

  IntText scratch;
  const std::string_view old = entry->string(&scratch);
  const std::string_view key = entry->key();
  const size_t kept = old.size();
  if (new_size > kEmbedLimit) {
    Blob* blob = NewBlob(new_size);
    std::memcpy(blob->bytes, old.data(), kept);
    std::memset(blob->bytes + kept, 0, new_size - kept);
    Entry* fresh =
        New(key, entry->expire_at(), entry->access(), ValueType::kString, Entry::kFormExternal, kPointerSize);
    SetPointer(fresh, blob);
    std::free(entry);
    *data = blob->bytes;
    return fresh;
  }
  if (AllocationSize(SizeOf(entry)) == AllocationSize(SizeOf(key.size(), entry->has_expiry(), new_size))) {
    if (entry->form() == Entry::kFormInt) std::memcpy(Value(entry), old.data(), kept);
    SetForm(entry, Entry::kFormRaw);
    entry->value_size_ = static_cast<uint16_t>(new_size);
    *data = Value(entry);
    std::memset(*data + kept, 0, new_size - kept);
    return entry;
  }
  Entry* fresh = New(key, entry->expire_at(), entry->access(), ValueType::kString, Entry::kFormRaw, new_size);
  *data = Value(fresh);
  std::memcpy(*data, old.data(), kept);
  std::memset(*data + kept, 0, new_size - kept);
  std::free(entry);
  return fresh;
}

Entry* EntryOps::CopyAs(const Entry* entry, std::string_view key) {
  Entry* const copy = CopyEntry(entry, key, entry->expire_at());
  if (entry->type() == ValueType::kString && entry->form() == Entry::kFormExternal) {
    const Blob* blob = GetBlob(entry);
    Blob* fresh = NewBlob(blob->size);
    std::memcpy(fresh->bytes, blob->bytes, blob->size);
    SetPointer(copy, fresh);
    return copy;
  }
  if (entry->in_pieces()) GetLong(entry)->Share();
  if (entry->type() != ValueType::kString) RowOf(entry->type()).share(*entry);
  return copy;
}

Entry* EntryOps::ShareString(const Entry* entry) {
  DCHECK(entry->type() == ValueType::kString);
  if (entry->form() != Entry::kFormExternal) return CopyAs(entry, {});
  Entry* const share = New({}, kNoExpiry, 0, ValueType::kString, Entry::kFormExternal, kPointerSize);
  GetBlob(entry)->owners.fetch_add(1, std::memory_order_relaxed);
  SetPointer(share, GetBlob(entry));
  return share;
}

Entry* EntryOps::RenameAs(Entry* entry, std::string_view key) {
  Entry* const fresh = CopyEntry(entry, key, entry->expire_at());
  std::free(entry);
  return fresh;
}

void EntryOps::Free(Entry* entry) {
  Unpack(entry);
  std::free(entry);
}

bool EntryOps::FreeSome(Entry* entry) {
  if (entry->type() != ValueType::kString && RowOf(entry->type()).drop_some(*entry)) return true;
  if (entry->in_pieces()) {
    if (LongString::DropSome(GetLong(entry), kStepPieces)) return true;
  } else if (entry->type() == ValueType::kString) {
    Unpack(entry);
  }
  std::free(entry);
  return false;
}

uint64_t EntryOps::RelocateValue(Entry* entry, uint64_t cursor, Relocator* relocator) {
  if (entry->type() != ValueType::kString) return RowOf(entry->type()).relocate(entry, cursor, relocator);
  if (entry->in_pieces()) {
    SetPointer(entry, LongString::Relocate(GetLong(entry), &cursor, relocator));
    return cursor;
  }
  if (entry->form() == Entry::kFormExternal) {
    SetPointer(entry, relocator->RelocateOwned(GetBlob(entry), GetBlob(entry)->owners));
  }
  return 0;
}

// ---- Packed entries ------------------------------------------------------------------------------------------------

size_t EntryOps::PackedSize(const Entry* entry) { return RoundUp(SizeOf(entry), alignof(Entry)); }

size_t EntryOps::Pack(const Entry* entry, char* to) {
  std::memcpy(to, static_cast<const void*>(entry), SizeOf(entry));
  if (entry->type() != ValueType::kString) {
    const ValueTypeRow& row = RowOf(entry->type());
    if (row.share_to_read != nullptr) {
      row.share_to_read(reinterpret_cast<Entry*>(to));
    } else {
      row.share(*entry);
    }
    return row.outside_bytes(*entry);
  }
  if (entry->in_pieces()) return GetLong(entry)->Share()->bytes();
  if (entry->form() != Entry::kFormExternal) return 0;
  GetBlob(entry)->owners.fetch_add(1, std::memory_order_relaxed);
  return GetBlob(entry)->footprint();
}

void EntryOps::ReadOnce(Entry* packed) {
  if (packed->type() != ValueType::kString) RowOf(packed->type()).read_once(packed);
}

void EntryOps::Unpack(const Entry* packed) {
  if (packed->type() != ValueType::kString) {
    RowOf(packed->type()).drop(*packed);
  } else if (packed->in_pieces()) {
    LongString::Drop(GetLong(packed));
  } else if (packed->form() == Entry::kFormExternal) {
    DropBlob(GetBlob(packed));
  }
}

}  // namespace skein::storage
