#include "storage/search/vector/vector_search.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/search/vector/graph_walk.h"
#include "storage/search/vector/hit_collector.h"

namespace skein::storage::search::ann {
namespace {

constexpr size_t kWorkPerCharge = 256;
constexpr size_t kScanBatch = 64;

class VectorSearch {
 public:
  VectorSearch(const VectorStore& store, const VectorQuery& query, size_t k, std::optional<double> radius)
      : store_(store),
        query_(query),
        k_(k),
        radius_(radius),
        matches_(std::min(store.documents(), query.filter != nullptr ? query.filter->Size() : SIZE_MAX)),
        prepared_(store.metric().Prepare(query.vector)),
        code_(store.quantizer() ? store.quantizer()->Encode(prepared_) : ""),
        point_{prepared_.data(), code_.empty() ? nullptr : code_.data()},
        hits_(query, k, radius.value_or(INFINITY)) {}

  absl::StatusOr<VectorResult> Run(const HnswGraph* graph);

 private:
  bool Walk(const HnswGraph& graph);
  bool Rerank(std::span<const Neighbour> found);
  bool IsComplete(std::span<const Neighbour> found);
  void Scan();
  bool Enqueue(Node node);
  void ScanQueued();
  bool Allows(uint32_t document) const { return query_.filter == nullptr || query_.filter->Contains(document); }
  bool HasAllowedOwner(Node node);
  void AddOwners(Node node, double distance);
  void AddOtherVectorsOfHits();
  bool HasTooManyHits() const { return k_ > query_.max_hits && hits_.full(); }
  bool Charge(size_t work);

  const VectorStore& store_;
  const VectorQuery& query_;
  const size_t k_;
  const std::optional<double> radius_;
  const size_t matches_;  // the estimated number of documents that pass the filter
  const std::string prepared_, code_;
  const Point point_;
  HitCollector hits_;
  std::vector<Node> queued_;  // nodes are scanned in batches, so that they can be prefetched
  size_t uncharged_ = 0;
  absl::Status status_;
};

absl::StatusOr<VectorResult> VectorSearch::Run(const HnswGraph* graph) {
  const bool walked = graph != nullptr && query_.strategy != VectorStrategy::kScan && Walk(*graph);
  if (walked) {
    AddOtherVectorsOfHits();
  } else {
    Scan();
  }
  if (status_.ok() && query_.charge) status_ = query_.charge(uncharged_);
  if (!status_.ok()) return status_;
  const std::vector<VectorHit>& hits = hits_.Sorted();
  if (HasTooManyHits()) {
    return absl::ResourceExhaustedError(absl::StrCat("The vector query has more than ", query_.max_hits, " results"));
  }
  return VectorResult{.hits = hits, .strategy = walked ? VectorStrategy::kWalk : VectorStrategy::kScan};
}

// Returns false if a scan is cheaper, or is needed for a complete answer.
bool VectorSearch::Walk(const HnswGraph& graph) {
  // A partly restored graph has many dead ends, and its unlinked nodes have to be scanned anyway.
  if (matches_ == 0 || graph.unlinked().size() * 4 > store_.size()) return false;
  const double share = static_cast<double>(matches_) / store_.documents();
  const double matching_nodes = share * (store_.size() - store_.deleted().size());
  // A walk may compute as many distances as a scan would.
  double allowance = query_.strategy == VectorStrategy::kWalk ? INFINITY : matching_nodes - graph.unlinked().size();
  const auto proceed = [&](size_t distances) { return Charge(distances) && (allowance -= distances) >= 0; };
  const bool accepts_all = query_.filter == nullptr && store_.deleted().empty();
  const auto accept = [&](Node node) { return accepts_all || HasAllowedOwner(node); };

  size_t window = std::max<size_t>(query_.ef_runtime.value_or(store_.spec().ef_runtime), radius_ ? 1 : k_);
  // The hits of a filter are farther from the query, where a walk misses more.
  window += static_cast<size_t>(window * (1 - share));
  Point point = point_;
  for (;;) {
    const double expected_distances = 0.75 * store_.spec().m * window * store_.size() / matching_nodes;
    if (expected_distances > allowance) return false;
    const auto found = GraphWalk(store_, graph.links(), point, *graph.Entry()).Search(0, window, accept, proceed);
    if (found.size() < window) return false;
    if (!Rerank(found) && point.code != nullptr) {
      point.code = nullptr;
    } else if (IsComplete(found)) {
      break;
    } else {
      window *= 3;
    }
  }
  for (const Node node : graph.unlinked()) {
    if (!(accept(node) ? Enqueue(node) : Charge(1))) break;
  }
  ScanQueued();
  return true;
}

// Adds the nodes with their exact distances. Returns false if the estimates were too coarse to tell them apart, as
// happens when a query is far from a dense cluster.
bool VectorSearch::Rerank(std::span<const Neighbour> found) {
  double errors = 0;
  size_t measured = 0;
  for (const Neighbour& next : found) {
    if (!Charge(1)) break;
    if (store_.IsBeyond(point_, next.node, hits_.limit())) continue;
    const double distance = store_.Distance(point_, next.node);
    AddOwners(next.node, distance);
    errors += std::abs(distance - next.distance);
    if (++measured == k_) hits_.Sorted();  // lowers the limit early
  }
  return errors <= 0.1 * measured * (found.back().distance - found.front().distance);
}

// Whether the window was large enough. Several of its nodes may belong to one document.
bool VectorSearch::IsComplete(std::span<const Neighbour> found) {
  if (hits_.Sorted().size() == k_) return true;
  if (!radius_) return false;
  // Walks miss most near the edge of their window, so half of it must lie outside the range.
  const double margin = std::abs(*radius_) * query_.epsilon.value_or(store_.spec().epsilon);
  return found[found.size() / 2].distance > *radius_ + margin;
}

void VectorSearch::Scan() {
  // Looking up the nodes of a document costs several times as much as testing a node against the filter.
  if (query_.filter != nullptr && matches_ * 6 < store_.size()) {
    NumberSet shared;
    query_.filter->ForEach([&](uint32_t document) {
      return Charge(1) && store_.nodes_by_document().ForEach(document, [&](Node node) {
        return (store_.IsShared(node) && !shared.insert(node).second) || Enqueue(node);
      });
    });
  } else {
    for (Node node = 0; node < store_.size(); ++node) {
      if (!(HasAllowedOwner(node) ? Enqueue(node) : Charge(1))) break;
    }
  }
  ScanQueued();
}

// Returns whether the query may continue.
bool VectorSearch::Enqueue(Node node) {
  queued_.push_back(node);
  if (queued_.size() == kScanBatch) ScanQueued();
  return Charge(1);
}

void VectorSearch::ScanQueued() {
  constexpr size_t kAhead = 4;
  for (size_t i = 0; i < queued_.size() + kAhead; ++i) {
    if (i < queued_.size()) store_.Prefetch(point_, queued_[i]);
    if (i < kAhead) continue;
    const Node node = queued_[i - kAhead];
    if (!store_.IsBeyond(point_, node, hits_.limit())) AddOwners(node, store_.Distance(point_, node));
  }
  queued_.clear();
}

bool VectorSearch::HasAllowedOwner(Node node) {
  return !store_.ForEachOwner(node, [this](uint32_t document) { return !Allows(document) && Charge(1); });
}

void VectorSearch::AddOwners(Node node, double distance) {
  if (distance > hits_.limit()) return;
  store_.ForEachOwner(node, [&](uint32_t document) {
    if (Allows(document)) hits_.Add({document, distance});
    return Charge(1);
  });
}

// A walk may have found a document by a vector other than its nearest.
void VectorSearch::AddOtherVectorsOfHits() {
  if (store_.nodes_by_document().size() == store_.documents()) return;
  for (const VectorHit& hit : std::vector<VectorHit>(hits_.Sorted())) {
    const bool proceed = store_.nodes_by_document().ForEach(hit.document, [&](Node node) {
      hits_.Add({hit.document, store_.Distance(point_, node)});
      return Charge(1);
    });
    if (!proceed) return;
  }
}

// Returns whether the query may continue.
inline bool VectorSearch::Charge(size_t work) {
  uncharged_ += work;
  if (uncharged_ >= kWorkPerCharge && query_.charge && status_.ok())
    status_ = query_.charge(std::exchange(uncharged_, 0));
  return status_.ok() && !HasTooManyHits();
}

}  // namespace

absl::StatusOr<VectorResult> SearchVectors(const VectorStore& store, const HnswGraph* graph, const VectorQuery& query,
                                           size_t k, std::optional<double> radius) {
  constexpr char kPrefix[] = "Error parsing vector similarity query: ";
  if (const absl::Status valid = ValidateVector(store.spec(), query.vector); !valid.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(kPrefix, "query ", valid.message(), "."));
  }
  if (radius && std::isnan(*radius))
    return absl::InvalidArgumentError(absl::StrCat(kPrefix, "the radius is not a number."));
  k = std::min(k, store.documents());
  if (k == 0) return VectorResult();
  if (k > query.max_hits) k = query.max_hits + 1;  // one more shows that the limit is exceeded
  return VectorSearch(store, query, k, radius).Run(graph);
}

}  // namespace skein::storage::search::ann
