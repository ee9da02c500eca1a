// An array of rows of equal size. It consists of chunks, so it grows and shrinks without copying more than one chunk.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_ROW_ARRAY_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_ROW_ARRAY_H_

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <vector>

#include "storage/base/prefetch.h"

namespace skein::storage::search::ann {

class RowArray {
 public:
  explicit RowArray(size_t row_bytes);

  uint32_t size() const { return size_; }
  size_t bytes() const;

  // The address is valid until the size changes.
  char* operator[](uint32_t row) const {
    const auto chunk = static_cast<uint32_t>(static_cast<__uint128_t>(reciprocal_) * row >> 64);
    return chunks_[chunk].get() + (row - chunk * chunk_rows_) * row_bytes_;
  }

  // Fetches the start of a row. The processor fetches the rest of a long row by itself.
  void Prefetch(uint32_t row) const {
    const char* const start = (*this)[row];
    const size_t last = row_bytes_ < 512 ? row_bytes_ - 1 : 511;
    for (size_t at = 0; at < last; at += 64) PrefetchToRead(start + at);
    PrefetchToRead(start + last);
  }

  // Returns the new row, which is not initialized.
  char* Append();
  // Removes a row, and moves the last one into its place.
  void SwapRemove(uint32_t row);

 private:
  struct Free {
    void operator()(char* chunk) const { std::free(chunk); }
  };

  size_t ChunkBytes(size_t rows) const { return (rows * row_bytes_ + 63) / 64 * 64; }
  size_t RowsInLastChunk() const { return size_ - (chunks_.size() - 1) * chunk_rows_; }
  // Resizing the last chunk copies its rows several times. In a large array, the memory saved is not worth that cost.
  bool IsLarge() const { return chunks_.size() > 16; }
  void ResizeLastChunk(size_t rows);

  const size_t row_bytes_;
  const size_t chunk_rows_;
  const uint64_t reciprocal_;  // 2^64 / chunk_rows_, rounded up, which replaces a division
  std::vector<std::unique_ptr<char, Free>> chunks_;
  size_t last_capacity_ = 0;  // in rows; all other chunks are full
  uint32_t size_ = 0;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_ROW_ARRAY_H_
