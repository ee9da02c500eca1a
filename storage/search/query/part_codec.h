// The encoding of partial results. An integer is a LEB128 varint, a double is its eight bytes in little-endian order,
// and a string is its length followed by its bytes.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_PART_CODEC_H_
#define SKEIN_STORAGE_SEARCH_QUERY_PART_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace skein::storage::search {

class PartEncoder {
 public:
  void Integer(uint64_t value);
  void Double(double value);
  void String(std::string_view value);
  std::string Finish() && { return std::move(bytes_); }

 private:
  std::string bytes_;
};

// Accepts any input. After a failure, every method returns zero or an empty string.
class PartDecoder {
 public:
  explicit PartDecoder(std::string_view bytes) : rest_(bytes) {}

  uint64_t Integer(uint64_t max = UINT64_MAX);
  // Reads a number of items, and fails unless the remaining input has `item_bytes` for each.
  size_t Count(size_t item_bytes);
  double Double();
  std::string_view String();
  void Fail();

  bool ok() const { return ok_; }
  // Whether the whole input has been read without a failure.
  bool complete() const { return ok_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_PART_CODEC_H_
