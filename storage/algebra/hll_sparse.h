// The sparse encoding: a sequence of runs of equal registers. Pure. A body comes from a client and may be corrupt.
//
//   00llllll           l + 1 zero registers (up to 64)
//   01llllll llllllll  l + 1 zero registers (up to 16384)
//   1rrrrrll           l + 1 registers (up to 4) of rank r + 1 (up to 32)
#ifndef SKEIN_STORAGE_ALGEBRA_HLL_SPARSE_H_
#define SKEIN_STORAGE_ALGEBRA_HLL_SPARSE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/algebra/hll_format.h"

namespace skein::storage::hll {

// Raises each register to at least its value in `body`. False if the body is corrupt.
[[nodiscard]] bool MergeSparse(std::string_view body, Registers* registers);

// Nullopt if the body is corrupt.
std::optional<Histogram> HistogramOfSparse(std::string_view body);

// The runs as PFDEBUG DECODE shows them: "Z:8436 v:1,1 z:20".
std::string DescribeSparse(std::string_view body);

// Raises registers of a sparse value. The same registers can be encoded in many ways; this splits and joins runs so
// that the bytes equal those of Redis after the same updates.
class SparseEditor {
 public:
  enum class Outcome : uint8_t { kUnchanged, kRaised, kNeedsDense, kCorrupt };

  // `value` includes the header and outlives the editor. It is copied at the first change, and does not grow beyond
  // `max_bytes`.
  SparseEditor(std::string_view value, size_t max_bytes) : value_(value), max_bytes_(max_bytes) {}
  SparseEditor(const SparseEditor&) = delete;
  SparseEditor& operator=(const SparseEditor&) = delete;

  // Changes the value only if it returns kRaised. Ascending indexes take one pass over the value in total.
  Outcome Raise(Observation observation);

  std::string_view value() const { return value_; }

 private:
  // The start of a run.
  struct Position {
    size_t offset = kHeaderSize;
    uint32_t index = 0;
  };

  // Finds the run that holds a register, and sets previous_ to the run before it, if any.
  std::optional<Position> Locate(uint32_t index);
  void JoinRunsAfterPrevious();

  std::string_view value_;  // the original, or edited_
  std::string edited_;
  size_t max_bytes_;
  Position previous_;
};

}  // namespace skein::storage::hll

#endif  // SKEIN_STORAGE_ALGEBRA_HLL_SPARSE_H_
