// Sets as the RDB format has them.
#include <charconv>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

#include "storage/keyspace/set.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// The set that is being read.
class SetBuilder {
 public:
  explicit SetBuilder(RdbReader* reader)
      : reader_(reader), entry_(SetOps::New({}, kNoExpiry, 0, {}, SetLimits::None())) {}

  // Makes room for the first members.
  void Reserve(std::span<const std::string_view> members) {
    entry_.reset(SetOps::New({}, kNoExpiry, 0, members, SetLimits::None()));
  }
  bool Add(std::string_view member) {
    bool added;
    entry_.reset(SetOps::Add(entry_.release(), member, SetLimits::None(), &added));
    return added || reader_->Damaged("duplicate member in a set");
  }
  EntryPtr Take() { return std::move(entry_); }

 private:
  RdbReader* const reader_;
  EntryPtr entry_;
};

bool ReadSetMembers(RdbReader* reader, SetBuilder* set) {
  uint64_t count;
  if (!reader->Length(&count)) return false;
  RdbScratch storage;
  for (std::string_view member; count > 0; --count) {
    if (!reader->String(&storage.text, &member) || !set->Add(member)) return false;
  }
  return true;
}

bool ReadPackedSet(RdbReader* reader, SetBuilder* set) {
  RdbScratch storage;
  std::string_view bytes;
  if (!reader->String(&storage.text, &bytes)) return false;
  PackedList list(PackedList::Kind::kListpack, bytes);
  std::span<const std::string_view> members = list.NextBatch();
  for (set->Reserve(members); !members.empty(); members = list.NextBatch()) {
    for (const std::string_view member : members) {
      if (!set->Add(member)) return false;
    }
  }
  return list.whole() || reader->Damaged("a packed set is damaged");
}

// Four bytes with the width of each, four with their number, the integers in ascending order.
bool ReadIntegers(RdbReader* reader, SetBuilder* set) {
  RdbScratch storage;
  std::string_view bytes;
  if (!reader->String(&storage.text, &bytes)) return false;
  uint32_t head[2];
  const bool has_head = bytes.size() >= sizeof(head);
  if (has_head) std::memcpy(head, bytes.data(), sizeof(head));
  if (!has_head || (head[0] != 2 && head[0] != 4 && head[0] != 8) ||
      bytes.size() - sizeof(head) != uint64_t{head[0]} * head[1]) {
    return reader->Damaged("a set of integers is damaged");
  }
  for (const char* at = bytes.data() + sizeof(head); at != bytes.data() + bytes.size(); at += head[0]) {
    int64_t value = 0;
    std::memcpy(&value, at, head[0]);
    const int unused = 64 - 8 * static_cast<int>(head[0]);
    value = static_cast<int64_t>(static_cast<uint64_t>(value) << unused) >> unused;
    char digits[24];
    const char* const end = std::to_chars(digits, digits + sizeof(digits), value).ptr;
    if (!set->Add({digits, static_cast<size_t>(end - digits)})) return false;
  }
  return true;
}

}  // namespace

EntryPtr ReadSet(uint8_t form, RdbReader* reader) {
  SetBuilder set(reader);
  bool read = false;
  switch (form) {
    case rdb::kTypeSet:
      read = ReadSetMembers(reader, &set);
      break;
    case rdb::kTypeSetIntset:
      read = ReadIntegers(reader, &set);
      break;
    case rdb::kTypeSetListpack:
      read = ReadPackedSet(reader, &set);
      break;
    default:
      break;
  }
  return read ? set.Take() : nullptr;
}

}  // namespace skein::storage
