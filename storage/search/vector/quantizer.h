// Scalar quantization. The code of a vector has one byte per element, so a search reads much less memory. Each code
// records its own rounding error, which shows when the exact vector is needed instead.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_QUANTIZER_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_QUANTIZER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "storage/search/vector/kernels.h"
#include "storage/search/vector/vector_spec.h"

namespace skein::storage::search::ann {

class Quantizer {
 public:
  // Whether codes save enough time to be worth their memory.
  static bool Suits(const VectorSpec& spec);

  explicit Quantizer(const VectorSpec& spec);

  // Takes the result of Metric::Prepare.
  std::string Encode(std::string_view prepared) const;
  size_t code_bytes() const;

  // Returns the approximate distance, or nothing if the codes are too coarse for vectors that are this close.
  std::optional<double> Estimate(const char* a, const char* b) const;
  // Returns a number that is not greater than Metric::Distance.
  double LowerBound(const char* a, const char* b) const;

 private:
  struct Header;
  struct Comparison;
  Comparison Compare(const char* a, const char* b) const;

  const VectorSpec spec_;
  const size_t padded_dimension_;
  const double tolerance_;  // the largest ratio of squared error to squared distance that Estimate accepts
  const Kernel kernel_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_QUANTIZER_H_
