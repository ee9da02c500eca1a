// The packed lists within RDB files: listpacks, the ziplists of older versions, and zipmaps. Hostile input is expected.
#ifndef SKEIN_STORAGE_RDB_PACKED_LIST_H_
#define SKEIN_STORAGE_RDB_PACKED_LIST_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/keyspace/entry.h"
#include "storage/values/list_element.h"

namespace skein::storage {

class PackedList {
 public:
  enum class Kind : uint8_t { kListpack, kZiplist, kZipmap };

  // The fields and values of a hash at the default limit.
  static constexpr size_t kMostAtOnce = 1024;

  // All elements, valid until the thread's next call. None if there are more than kMostAtOnce, or the list is
  // malformed.
  static std::span<ListElement> ReadAll(Kind kind, std::string_view bytes);

  // Views the bytes.
  PackedList(Kind kind, std::string_view bytes);

  // The next element: a view of the bytes, or of *scratch if it is a number. False at the end, and if what follows is
  // malformed: see whole().
  bool Next(std::string_view* element, IntText* scratch);
  // The next elements, valid until the thread's next call; none where Next would return false. Only the last batch can
  // end within a pair or a triple.
  std::span<const std::string_view> NextBatch();
  // Whether the end has been reached, and was at the expected offset.
  bool whole() const { return whole_; }

 private:
  // These do not convert numeric strings to integers.
  bool NextAsWritten(ListElement* element);
  bool NextOfListpack(ListElement* element);
  bool NextOfZiplist(ListElement* element);
  bool NextOfZipmap(ListElement* element);
  bool Take(size_t size, std::string_view* taken);
  bool TakeText(size_t size, ListElement* element);
  bool TakeNumber(size_t size, ListElement* element);

  const Kind kind_;
  std::string_view left_;
  bool whole_ = false;
  bool is_value_ = false;  // in a zipmap: a value is next, followed by unused bytes
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_PACKED_LIST_H_
