// Seeded vectors, a filter, and reference answers for the tests of the vector index.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_TESTING_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_TESTING_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "storage/search/vector/vector_index.h"

namespace skein::storage::search::ann {

// Returns a spec whose graph is small enough to be built quickly under sanitizers.
VectorSpec SmallSpec(uint32_t dimension, VectorMetric metric = VectorMetric::kL2,
                     VectorType type = VectorType::kFloat32);

std::string VectorOf(const VectorSpec& spec, const std::vector<double>& numbers);

// The same seed gives the same vector. Floating-point elements lie within `spread` of `centre`, and integers use their
// whole range.
std::string SeededVector(const VectorSpec& spec, uint64_t seed, double centre = 0, double spread = 1);

// Gives each document in [from, to) a SeededVector, using the document's number as the seed.
void Fill(VectorIndex* index, uint32_t from, uint32_t to);

// Computes a distance with a plain loop.
double ReferenceDistance(const VectorSpec& spec, std::string_view a, std::string_view b);

// The share of the ten nearest documents that walks find, for seeded queries around `centre`. A query that has to
// fall back to a scan counts as finding none.
double WalkRecall(const VectorIndex& index, uint32_t ef, const VectorFilter* filter = nullptr, double centre = 0);

std::vector<std::string> SaveBlocks(const VectorIndex& index);

class SetFilter : public VectorFilter {
 public:
  size_t Size() const override { return documents.size(); }
  bool Contains(uint32_t document) const override { return documents.contains(document); }
  void ForEach(absl::FunctionRef<bool(uint32_t)> visit) const override;

  std::set<uint32_t> documents;
};

SetFilter EveryNth(uint32_t n, uint32_t end);

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_TESTING_H_
