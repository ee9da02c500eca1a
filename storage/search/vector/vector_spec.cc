#include "storage/search/vector/vector_spec.h"

#include <cmath>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "storage/search/vector/elements.h"

namespace skein::storage::search {
namespace {

constexpr const char* kAlgorithmNames[] = {"FLAT", "HNSW"};
constexpr const char* kTypeNames[] = {"FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"};
constexpr const char* kMetricNames[] = {"L2", "IP", "COSINE"};

template <typename Enum>
std::optional<Enum> FindByName(std::span<const char* const> names, std::string_view name) {
  for (size_t i = 0; i < names.size(); ++i) {
    if (absl::EqualsIgnoreCase(names[i], {name.data(), name.size()})) return static_cast<Enum>(i);
  }
  return std::nullopt;
}

absl::Status CheckParameter(const char* name, uint32_t value, uint32_t lowest, uint32_t highest) {
  if (value >= lowest && value <= highest) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(name, " must be between ", lowest, " and ", highest));
}

}  // namespace

std::string_view VectorAlgorithmName(VectorAlgorithm algorithm) {
  return kAlgorithmNames[static_cast<size_t>(algorithm)];
}
std::string_view VectorTypeName(VectorType type) { return kTypeNames[static_cast<size_t>(type)]; }
std::string_view VectorMetricName(VectorMetric metric) { return kMetricNames[static_cast<size_t>(metric)]; }

std::optional<VectorAlgorithm> ParseVectorAlgorithm(std::string_view name) {
  return FindByName<VectorAlgorithm>(kAlgorithmNames, name);
}
std::optional<VectorType> ParseVectorType(std::string_view name) { return FindByName<VectorType>(kTypeNames, name); }
std::optional<VectorMetric> ParseVectorMetric(std::string_view name) {
  return FindByName<VectorMetric>(kMetricNames, name);
}

absl::Status ValidateVectorSpec(const VectorSpec& spec) {
  absl::Status status = CheckParameter("DIM", spec.dimension, 1, kMaxVectorDimension);
  if (spec.algorithm == VectorAlgorithm::kFlat) return status;
  status.Update(CheckParameter("M", spec.m, 2, kMaxVectorM));
  status.Update(CheckParameter("EF_CONSTRUCTION", spec.ef_construction, 1, kMaxEfConstruction));
  status.Update(CheckParameter("EF_RUNTIME", spec.ef_runtime, 1, UINT32_MAX));
  if (!std::isfinite(spec.epsilon) || spec.epsilon < 0) {
    status.Update(absl::InvalidArgumentError("EPSILON must be a finite number that is not negative"));
  }
  return status;
}

size_t VectorBytes(const VectorSpec& spec) { return spec.dimension * ann::ElementBytes(spec.type); }

absl::Status ValidateVector(const VectorSpec& spec, std::string_view vector) {
  if (vector.size() != VectorBytes(spec)) {
    return absl::InvalidArgumentError(absl::StrCat("vector blob size (", vector.size(),
                                                   ") does not match index's expected size (", VectorBytes(spec), ")"));
  }
  const std::vector<double> numbers = ann::DecodeElements(spec.type, vector);
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (!std::isfinite(numbers[i])) {
      return absl::InvalidArgumentError(absl::StrCat("vector element ", i, " is not a finite number"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> EncodeVector(const VectorSpec& spec, std::span<const double> numbers) {
  if (numbers.size() != spec.dimension) {
    return absl::InvalidArgumentError(
        absl::StrCat("vector has ", numbers.size(), " elements, but the index expects ", spec.dimension));
  }
  std::string vector(VectorBytes(spec), '\0');
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (!ann::EncodeElement(spec.type, numbers[i], &vector[i * ann::ElementBytes(spec.type)])) {
      return absl::InvalidArgumentError(
          absl::StrCat("vector element ", i, " does not fit the type ", std::string(VectorTypeName(spec.type))));
    }
  }
  return vector;
}

}  // namespace skein::storage::search
