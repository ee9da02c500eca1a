// The definition of a vector field, and the form of its values: little-endian elements without padding.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SPEC_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SPEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::storage::search {

enum class VectorAlgorithm : uint8_t { kFlat, kHnsw };

// Element types and metrics are numbered as in the RDB files of Redis.
enum class VectorType : uint8_t { kFloat32, kFloat64, kBfloat16, kFloat16, kInt8, kUint8 };
enum class VectorMetric : uint8_t {
  kL2,            // the squared Euclidean distance
  kInnerProduct,  // 1 minus the inner product
  kCosine,        // 1 minus the cosine; 1 if either vector is zero
};

inline constexpr uint32_t kMaxVectorDimension = 32768;
inline constexpr uint32_t kMaxVectorM = 512;
inline constexpr uint32_t kMaxEfConstruction = 4096;

struct VectorSpec {
  VectorAlgorithm algorithm = VectorAlgorithm::kFlat;
  VectorType type = VectorType::kFloat32;
  VectorMetric metric = VectorMetric::kL2;
  uint32_t dimension = 0;
  // The remaining members apply only to HNSW.
  uint32_t m = 16;                 // links per node; the bottom level has twice as many
  uint32_t ef_construction = 200;  // the search window of an insertion
  uint32_t ef_runtime = 100;       // the default search window of a query
  double epsilon = 0.01;           // the default for how far a range query looks beyond its radius, as a fraction

  bool operator==(const VectorSpec&) const = default;
};

// The names are those of FT.CREATE. Parsing ignores case.
std::string_view VectorAlgorithmName(VectorAlgorithm algorithm);
std::string_view VectorTypeName(VectorType type);
std::string_view VectorMetricName(VectorMetric metric);
std::optional<VectorAlgorithm> ParseVectorAlgorithm(std::string_view name);
std::optional<VectorType> ParseVectorType(std::string_view name);
std::optional<VectorMetric> ParseVectorMetric(std::string_view name);

// Returns an error that names the parameter if one is out of range.
absl::Status ValidateVectorSpec(const VectorSpec& spec);

// The size of one vector in bytes.
size_t VectorBytes(const VectorSpec& spec);

// Returns an error if `vector` has the wrong size, or contains NaN or an infinity.
absl::Status ValidateVector(const VectorSpec& spec, std::string_view vector);

// Converts the numbers of a JSON array to a valid vector. Fails if their count is wrong or one does not fit the type.
absl::StatusOr<std::string> EncodeVector(const VectorSpec& spec, std::span<const double> numbers);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SPEC_H_
