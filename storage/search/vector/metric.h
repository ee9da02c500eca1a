// Exact distances between vectors.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_METRIC_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_METRIC_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "storage/search/vector/kernels.h"
#include "storage/search/vector/vector_spec.h"

namespace skein::storage::search::ann {

class Metric {
 public:
  explicit Metric(const VectorSpec& spec);

  // Converts a valid vector to the form that Distance takes. Under COSINE, FLOAT32 and FLOAT64 are normalized. The
  // narrower types would lose precision, so the inverse of their length is appended instead.
  std::string Prepare(std::string_view vector) const;
  size_t prepared_bytes() const { return vector_bytes_ + (appends_length_ ? sizeof(double) : 0); }

  // The result is never NaN.
  double Distance(const char* a, const char* b) const;

 private:
  double InverseLength(const char* prepared) const;
  double SumAsDoubles(const char* a, const char* b) const;

  const VectorSpec spec_;
  const size_t vector_bytes_;
  const bool appends_length_;
  const Kernel kernel_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_METRIC_H_
