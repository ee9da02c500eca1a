// Collects the nearest documents within a radius. It holds at most twice as many hits as it returns.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_HIT_COLLECTOR_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_HIT_COLLECTOR_H_

#include <cstddef>
#include <vector>

#include "storage/search/vector/vector_query.h"

namespace skein::storage::search::ann {

class HitCollector {
 public:
  // `k` must be positive. The query orders ties, and must outlive the collector.
  HitCollector(const VectorQuery& query, size_t k, double radius) : query_(query), k_(k), limit_(radius) {}

  // No hit at a greater distance can be part of the result.
  double limit() const { return limit_; }
  // Whether `k` documents have been collected. The flag may lag behind Add, but is up to date after Sorted.
  bool full() const { return full_; }

  // If a document is added several times, its lowest distance counts.
  void Add(VectorHit hit);
  const std::vector<VectorHit>& Sorted();

 private:
  const VectorQuery& query_;
  const size_t k_;
  double limit_;
  bool full_ = false;
  std::vector<VectorHit> hits_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_HIT_COLLECTOR_H_
