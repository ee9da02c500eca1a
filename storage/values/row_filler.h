// Writes all rows of an empty block (packed_rows.h) in order. Their number and width are known, so nothing moves.
#ifndef SKEIN_STORAGE_VALUES_ROW_FILLER_H_
#define SKEIN_STORAGE_VALUES_ROW_FILLER_H_

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/values/packed_rows.h"

namespace skein::storage {

class PackedRows::Filler {
 public:
  // The block must have room. It stays empty until Finish.
  Filler(const PackedRows& rows, size_t count, size_t width)
      : rows_(rows), count_(count), width_(width), payload_(rows.at_ + rows.room()) {}

  // Whether a row that has been added has this tag, and its place `matches`.
  template <typename F>
  bool Has(uint8_t tag, F&& matches) const {
    if (!tags_[tag]) return false;
    const std::string_view tags(rows_.TagPlace(0), added_);
    for (size_t at = 0; (at = tags.find(static_cast<char>(tag), at)) != std::string_view::npos; ++at) {
      if (matches(at)) return true;
    }
    return false;
  }
  // Returns where the caller writes the payload, which must not be outside.
  char* Add(uint8_t tag, size_t code, int64_t integer) {
    tags_[tag] = true;
    *rows_.TagPlace(added_) = static_cast<char>(tag);
    *rows_.CodePlace(count_, added_) = static_cast<char>(code);
    StoreNarrow(rows_.IntegerPlace(count_, 0) + added_ * width_, width_, integer);
    ++added_;
    return payload_ -= SizeOfCode(code);
  }
  void Finish() {
    rows_.Put(kCountAt, count_);
    rows_.Put(kUsedAt, static_cast<size_t>(rows_.at_ + rows_.room() - payload_));
    rows_.at_[kWidthAt] = static_cast<char>(width_);
  }

 private:
  PackedRows rows_;
  const size_t count_, width_;
  char* payload_;
  uint32_t added_ = 0;
  std::bitset<256> tags_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_ROW_FILLER_H_
