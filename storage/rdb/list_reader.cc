// Lists as the RDB format has them.
#include <span>
#include <string>
#include <string_view>

#include "storage/keyspace/list.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// How a node of a quicklist is written.
constexpr uint64_t kPlain = 1;   // one element, which is too large for others beside it
constexpr uint64_t kPacked = 2;  // a listpack

// The list that is being read.
class ListBuilder {
 public:
  explicit ListBuilder(RdbReader* reader) : reader_(reader) {}

  // A string, which is the next element.
  bool ReadElement() {
    std::string_view element;
    if (!reader_->String(&storage_.text, &element)) return false;
    Add({&element, 1});
    return true;
  }
  // A string with the next ones.
  bool ReadPacked(PackedList::Kind kind) {
    std::string_view bytes;
    if (!reader_->PackedString(&bytes)) return false;
    if (entry_ == nullptr && TryPack(PackedList::ReadAll(kind, bytes))) return true;
    PackedList list(kind, bytes);
    for (auto elements = list.NextBatch(); !elements.empty(); elements = list.NextBatch()) Add(elements);
    return list.whole() || reader_->Damaged("a packed list is damaged");
  }
  EntryPtr Take() { return entry_ != nullptr ? std::move(entry_) : EntryPtr(ListOps::New({}, kNoExpiry, 0)); }

 private:
  bool TryPack(std::span<const ListElement> elements) {
    if (!elements.empty()) entry_.reset(ListOps::TryPack(elements));
    return entry_ != nullptr;
  }
  // What it is called is for the shard to say that takes it.
  void Add(std::span<const std::string_view> elements) {
    if (entry_ == nullptr) entry_.reset(ListOps::New({}, kNoExpiry, 0, elements));
    entry_.reset(ListOps::Push(entry_.release(), ListEnd::kRight, elements, {}));
  }

  RdbReader* const reader_;
  EntryPtr entry_;
  RdbScratch storage_;
};

bool ReadNode(RdbReader* reader, ListBuilder* list) {
  uint64_t kind;
  if (!reader->Length(&kind)) return false;
  if (kind == kPlain) return list->ReadElement();
  if (kind == kPacked) return list->ReadPacked(PackedList::Kind::kListpack);
  return reader->Damaged("unknown quicklist container type");
}

}  // namespace

EntryPtr ReadList(uint8_t form, RdbReader* reader) {
  ListBuilder list(reader);
  uint64_t parts = 1;
  if (form != rdb::kTypeListZiplist && !reader->Length(&parts)) return nullptr;
  for (; parts > 0; --parts) {
    const bool read = form == rdb::kTypeList             ? list.ReadElement()
                      : form == rdb::kTypeListQuicklist2 ? ReadNode(reader, &list)
                                                         : list.ReadPacked(PackedList::Kind::kZiplist);
    if (!read) return nullptr;
  }
  return list.Take();
}

}  // namespace skein::storage
