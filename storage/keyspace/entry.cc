#include "storage/keyspace/entry.h"

#include <cstring>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/keyspace/entry_blob.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/list_element.h"

namespace skein::storage {

std::string_view TypeName(const Entry& entry) {
  return entry.type() == ValueType::kModule ? ModuleEntry::FormatOf(entry).name : RowOf(entry.type()).name;
}

std::string_view EncodingName(Encoding encoding) {
  switch (encoding) {
    case Encoding::kInt:
      return "int";
    case Encoding::kEmbedded:
      return "embstr";
    case Encoding::kRaw:
      return "raw";
    case Encoding::kListPack:
      return "listpack";
    case Encoding::kListPackTimed:
      return "listpackex";
    case Encoding::kQuickList:
      return "quicklist";
    case Encoding::kIntSet:
      return "intset";
    case Encoding::kHashTable:
      return "hashtable";
    case Encoding::kSkipList:
      return "skiplist";
    case Encoding::kStream:
      return "stream";
  }
  return "unknown";
}

bool ParseCanonicalInteger(std::string_view text, int64_t* value) {
  if (!ListElement::MayBeNumber(text)) return false;
  const ListElement element = ListElement::Of(text);
  if (element.is_number()) *value = element.number();
  return element.is_number();
}

Encoding Entry::encoding() const {
  if (type() != ValueType::kString) return RowOf(type()).encoding(*this);
  switch (form()) {
    case kFormInt:
      return Encoding::kInt;
    case kFormEmbedded:
      return value_size_ <= kEmbeddedNameLimit ? Encoding::kEmbedded : Encoding::kRaw;
    case kFormRaw:
    case kFormExternal:
    case kFormPieces:
      break;
  }
  return Encoding::kRaw;
}

bool Entry::integer(int64_t* number) const {
  if (type() != ValueType::kString || form() != kFormInt) return false;
  *number = LoadNarrow(value(), value_size_);
  return true;
}

std::string_view Entry::string(IntText* scratch) const {
  DCHECK(type() == ValueType::kString);
  switch (form()) {
    case kFormEmbedded:
    case kFormRaw:
      return {value(), value_size_};
    case kFormInt:
      return scratch->Format(LoadNarrow(value(), value_size_));
    case kFormPieces: {
      const size_t size = EntryOps::GetLong(this)->size();
      scratch->whole = std::make_unique_for_overwrite<char[]>(size);
      char* at = scratch->whole.get();
      ForEachPart(0, size, [&](std::string_view part) {
        std::memcpy(at, part.data(), part.size());
        at += part.size();
      });
      return {scratch->whole.get(), size};
    }
    case kFormExternal:
      break;
  }
  const EntryOps::Blob* blob = EntryOps::GetBlob(this);
  return {blob->bytes, blob->size};
}

size_t Entry::string_size() const {
  if (in_pieces()) return EntryOps::GetLong(this)->size();
  IntText scratch;
  return string(&scratch).size();
}

void Entry::ForEachPart(size_t offset, size_t size, absl::FunctionRef<void(std::string_view)> fn) const {
  if (in_pieces()) return EntryOps::GetLong(this)->ForEach(offset, size, fn);
  IntText scratch;
  fn(string(&scratch).substr(offset, size));
}

size_t Entry::memory_usage() const {
  const size_t bytes = AllocationSize(EntryOps::SizeOf(this));
  if (type() != ValueType::kString) return bytes + RowOf(type()).outside_bytes(*this);
  if (form() == kFormPieces) return bytes + EntryOps::GetLong(this)->bytes();
  return form() == kFormExternal ? bytes + EntryOps::GetBlob(this)->footprint() : bytes;
}

}  // namespace skein::storage
