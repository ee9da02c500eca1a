#include "storage/search/vector/metric.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <vector>

#include "storage/search/vector/elements.h"

namespace skein::storage::search::ann {
namespace {

Kernel KernelFor(VectorType type, VectorMetric metric) {
  const Kernels& kernels = ChooseKernels()[static_cast<size_t>(type)];
  return metric == VectorMetric::kL2 ? kernels.squared_distance : kernels.inner_product;
}

}  // namespace

Metric::Metric(const VectorSpec& spec)
    : spec_(spec),
      vector_bytes_(VectorBytes(spec)),
      appends_length_(spec.metric == VectorMetric::kCosine && ElementBytes(spec.type) < sizeof(float)),
      kernel_(KernelFor(spec.type, spec.metric)) {}

std::string Metric::Prepare(std::string_view vector) const {
  std::string prepared(vector);
  if (spec_.metric != VectorMetric::kCosine) return prepared;
  prepared.resize(prepared_bytes());
  const std::vector<double> numbers = DecodeElements(spec_.type, vector);
  const double largest = LargestMagnitude(numbers);
  if (largest == 0) return prepared;
  // Scaling by a power of two changes no digit, and keeps the squares in range.
  const double scale = std::ldexp(1.0, -std::clamp(std::ilogb(largest), -1000, 1000));
  double squares = 0;
  for (const double number : numbers) squares += (number * scale) * (number * scale);
  double length = std::sqrt(squares);
  if (appends_length_) {
    EncodeElement(VectorType::kFloat64, scale / length, &prepared[vector_bytes_]);
    return prepared;
  }
  if (spec_.type == VectorType::kFloat32) length = static_cast<float>(length);  // gives the last digits of Redis
  ScaleElements(spec_.type, scale, length, prepared);
  return prepared;
}

double Metric::Distance(const char* a, const char* b) const {
  const double factor = appends_length_ ? InverseLength(a) * InverseLength(b) : 1;
  double sum = kernel_(a, b, spec_.dimension);
  // The products of very large or very small elements are outside the range of float.
  const bool out_of_range = !std::isfinite(sum) || factor > 1e30;
  if (out_of_range) sum = SumAsDoubles(a, b);
  if (spec_.metric == VectorMetric::kL2) return sum;
  if (std::isnan(sum)) return INFINITY;
  const double distance = 1 - sum * factor;
  return spec_.type == VectorType::kFloat64 || out_of_range ? distance : static_cast<float>(distance);
}

double Metric::InverseLength(const char* prepared) const {
  double inverse;
  std::memcpy(&inverse, prepared + vector_bytes_, sizeof(inverse));
  return inverse;
}

double Metric::SumAsDoubles(const char* a, const char* b) const {
  const std::vector<double> x = DecodeElements(spec_.type, {a, vector_bytes_});
  const std::vector<double> y = DecodeElements(spec_.type, {b, vector_bytes_});
  const Kernel kernel = KernelFor(VectorType::kFloat64, spec_.metric);
  return kernel(reinterpret_cast<const char*>(x.data()), reinterpret_cast<const char*>(y.data()), x.size());
}

}  // namespace skein::storage::search::ann
