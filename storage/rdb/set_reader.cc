// Sets as the RDB format has them.
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/set.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// The set that is being read.
class SetBuilder {
 public:
  explicit SetBuilder(RdbReader* reader) : reader_(reader) {}

  // Takes all members at once. False: they must be added one by one.
  bool TryPack(std::span<const ListElement> members) {
    entry_.reset(SetOps::TryPack(members));
    return entry_ != nullptr;
  }
  bool Add(std::string_view member) {
    bool added;
    entry_.reset(SetOps::Add(Take().release(), member, SetLimits::None(), &added));
    return added || reader_->Damaged("duplicate member in a set");
  }
  EntryPtr Take() {
    return entry_ != nullptr ? std::move(entry_) : EntryPtr(SetOps::New({}, kNoExpiry, 0, {}, SetLimits::None()));
  }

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
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  if (set->TryPack(PackedList::ReadAll(PackedList::Kind::kListpack, bytes))) return true;
  PackedList list(PackedList::Kind::kListpack, bytes);
  for (auto members = list.NextBatch(); !members.empty(); members = list.NextBatch()) {
    for (const std::string_view member : members) {
      if (!set->Add(member)) return false;
    }
  }
  return list.whole() || reader->Damaged("a packed set is damaged");
}

// Four bytes with the width of each, four with their number, the integers in ascending order.
bool ReadIntegers(RdbReader* reader, SetBuilder* set) {
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  uint32_t head[2];
  const bool has_head = bytes.size() >= sizeof(head);
  if (has_head) std::memcpy(head, bytes.data(), sizeof(head));
  if (!has_head || (head[0] != 2 && head[0] != 4 && head[0] != 8) ||
      bytes.size() - sizeof(head) != uint64_t{head[0]} * head[1]) {
    return reader->Damaged("a set of integers is damaged");
  }
  const size_t width = head[0], count = head[1];
  const auto integer = [&](size_t i) { return LoadNarrow(bytes.data() + sizeof(head) + i * width, width); };
  if (count <= PackedList::kMostAtOnce) {
    thread_local std::vector<ListElement> members;
    members.clear();
    for (size_t i = 0; i < count; ++i) members.push_back(ListElement::Of(integer(i)));
    if (set->TryPack(members)) return true;
  }
  IntText scratch;
  for (size_t i = 0; i < count; ++i) {
    if (!set->Add(scratch.Format(integer(i)))) return false;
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
