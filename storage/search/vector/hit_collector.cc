#include "storage/search/vector/hit_collector.h"

#include <algorithm>

namespace skein::storage::search::ann {

void HitCollector::Add(VectorHit hit) {
  if (hit.distance > limit_) return;
  hits_.push_back(hit);
  if (hits_.size() / 2 >= k_) Sorted();
}

const std::vector<VectorHit>& HitCollector::Sorted() {
  std::sort(hits_.begin(), hits_.end(), [](const VectorHit& a, const VectorHit& b) {
    return a.document != b.document ? a.document < b.document : a.distance < b.distance;
  });
  const auto same = [](const VectorHit& a, const VectorHit& b) { return a.document == b.document; };
  hits_.erase(std::unique(hits_.begin(), hits_.end(), same), hits_.end());
  std::sort(hits_.begin(), hits_.end(), [this](const VectorHit& a, const VectorHit& b) {
    if (a.distance != b.distance) return a.distance < b.distance;
    return query_.before ? query_.before(a.document, b.document) : a.document < b.document;
  });
  full_ = hits_.size() >= k_;
  if (full_) {
    hits_.resize(k_);
    limit_ = hits_.back().distance;
  }
  return hits_;
}

}  // namespace skein::storage::search::ann
