#include "storage/search/vector/vector_testing.h"

#include <algorithm>
#include <cmath>

#include "storage/search/vector/elements.h"

namespace skein::storage::search::ann {

VectorSpec SmallSpec(uint32_t dimension, VectorMetric metric, VectorType type) {
  return {.algorithm = VectorAlgorithm::kHnsw,
          .type = type,
          .metric = metric,
          .dimension = dimension,
          .m = 6,
          .ef_construction = 24,
          .ef_runtime = 16};
}

std::string VectorOf(const VectorSpec& spec, const std::vector<double>& numbers) {
  return EncodeVector(spec, numbers).value();
}

std::string SeededVector(const VectorSpec& spec, uint64_t seed, double centre, double spread) {
  std::vector<double> numbers(spec.dimension);
  for (double& number : numbers) {
    // SplitMix64 is much cheaper to seed than the standard generators.
    uint64_t bits = seed += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    const double unit = (bits >> 11) * 0x1p-53;
    number = centre + spread * (2 * unit - 1);
    if (ElementBytes(spec.type) == 1) number = std::floor(unit * 256) - (spec.type == VectorType::kInt8 ? 128 : 0);
  }
  return VectorOf(spec, numbers);
}

void Fill(VectorIndex* index, uint32_t from, uint32_t to) {
  for (uint32_t document = from; document < to; ++document) index->Set(document, SeededVector(index->spec(), document));
}

double ReferenceDistance(const VectorSpec& spec, std::string_view a, std::string_view b) {
  const std::vector<double> xs = DecodeElements(spec.type, a), ys = DecodeElements(spec.type, b);
  long double xy = 0, xx = 0, yy = 0, differences = 0;
  for (size_t i = 0; i < spec.dimension; ++i) {
    const long double x = xs[i], y = ys[i];
    xy += x * y;
    xx += x * x;
    yy += y * y;
    differences += (x - y) * (x - y);
  }
  if (spec.metric == VectorMetric::kL2) return differences;
  return spec.metric == VectorMetric::kInnerProduct || xy == 0 ? 1 - xy : 1 - xy / std::sqrt(xx * yy);
}

double WalkRecall(const VectorIndex& index, uint32_t ef, const VectorFilter* filter, double centre) {
  const size_t queries = std::max<size_t>(20, index.Stats().documents / 20);
  double found = 0;
  for (size_t i = 0; i < queries; ++i) {
    const std::string vector = SeededVector(index.spec(), 1'000'000 + i, centre);
    VectorQuery query = {.vector = vector, .filter = filter, .ef_runtime = ef, .strategy = VectorStrategy::kScan};
    const double limit = index.Nearest(query, 10).value().hits.back().distance;
    query.strategy = VectorStrategy::kWalk;
    const VectorResult result = index.Nearest(query, 10).value();
    for (const VectorHit& hit : result.hits) found += result.strategy == VectorStrategy::kWalk && hit.distance <= limit;
  }
  return found / 10 / queries;
}

std::vector<std::string> SaveBlocks(const VectorIndex& index) {
  std::vector<std::string> blocks;
  for (GraphSaveCursor cursor; !cursor.done();) blocks.push_back(index.SaveGraph(&cursor));
  return blocks;
}

void SetFilter::ForEach(absl::FunctionRef<bool(uint32_t)> visit) const {
  for (const uint32_t document : documents) {
    if (!visit(document)) return;
  }
}

SetFilter EveryNth(uint32_t n, uint32_t end) {
  SetFilter filter;
  for (uint32_t document = 0; document < end; document += n) filter.documents.insert(document);
  return filter;
}

}  // namespace skein::storage::search::ann
