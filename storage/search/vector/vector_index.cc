#include "storage/search/vector/vector_index.h"

#include "glog/logging.h"
#include "storage/search/vector/hnsw_graph.h"
#include "storage/search/vector/saved_graph.h"
#include "storage/search/vector/vector_search.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search {

VectorIndex::VectorIndex(const VectorSpec& spec) {
  CHECK(ValidateVectorSpec(spec).ok());
  store_ = std::make_unique<ann::VectorStore>(spec);
  if (spec.algorithm == VectorAlgorithm::kHnsw) graph_ = std::make_unique<ann::HnswGraph>(*store_);
}

VectorIndex::~VectorIndex() = default;

const VectorSpec& VectorIndex::spec() const { return store_->spec(); }

VectorStats VectorIndex::Stats() const {
  VectorStats stats;
  stats.documents = store_->documents();
  stats.deleted = store_->deleted().size();
  stats.vectors = store_->size() - stats.deleted;
  stats.unlinked = graph_ ? graph_->unlinked().size() : 0;
  stats.graph_changes = graph_ ? graph_->changes() : 0;
  const size_t node_bytes = store_->node_bytes() + (graph_ ? graph_->bytes() : 0);
  stats.bytes = node_bytes + store_->owner_bytes() + sizeof(ann::VectorStore) + (graph_ ? sizeof(ann::HnswGraph) : 0);
  if (stats.deleted > 0) stats.reclaimable_bytes = node_bytes / store_->size() * stats.deleted;
  return stats;
}

void VectorIndex::Set(uint32_t document, std::string_view vectors) {
  store_->Set(document, vectors);
  if (graph_) return graph_->AppendNewNodes();
  while (!store_->deleted().empty()) store_->FreeLastDeleted();
}

absl::StatusOr<VectorResult> VectorIndex::Nearest(const VectorQuery& query, size_t k) const {
  return ann::SearchVectors(*store_, graph_.get(), query, k, std::nullopt);
}

absl::StatusOr<VectorResult> VectorIndex::Within(const VectorQuery& query, double radius) const {
  return ann::SearchVectors(*store_, graph_.get(), query, SIZE_MAX, radius);
}

bool VectorIndex::Maintain(size_t steps) {
  for (; steps > 0 && NeedsMaintenance(); --steps) {
    // Freeing comes first, so that no work is spent on new links to deleted nodes.
    if (!store_->deleted().empty()) {
      if (graph_->TryRemove(store_->LastDeleted())) store_->FreeLastDeleted();
    } else if (graph_->has_unchecked()) {
      graph_->CheckRestored();
    } else {
      graph_->ApplyLinks(*graph_->PlanLinks(0));
    }
  }
  return NeedsMaintenance();
}

bool VectorIndex::NeedsMaintenance() const {
  return graph_ && (!store_->deleted().empty() || graph_->has_unchecked() || !graph_->unlinked().empty());
}

std::optional<VectorLinkPlan> VectorIndex::PlanLinks(size_t lane) const {
  return graph_ ? graph_->PlanLinks(lane) : std::nullopt;
}

bool VectorIndex::ApplyLinks(const VectorLinkPlan& plan) { return graph_ && graph_->ApplyLinks(plan); }

std::string VectorIndex::SaveGraph(GraphSaveCursor* cursor) const {
  if (graph_) return ann::SaveGraphBlock(*store_, *graph_, cursor);
  cursor->remaining = 0;
  return {};
}

absl::Status VectorIndex::LoadGraph(std::string_view block) {
  return graph_ ? ann::LoadGraphBlock(block, *store_, graph_.get()) : absl::OkStatus();
}

void VectorIndex::CheckInvariants() const {
  store_->CheckInvariants();
  if (graph_) graph_->CheckInvariants();
}

}  // namespace skein::storage::search
