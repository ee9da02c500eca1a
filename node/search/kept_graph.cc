#include "node/search/kept_graph.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "absl/strings/escaping.h"
#include "glog/logging.h"
#include "node/search/graph_piece.h"

namespace skein::node {
namespace {

// Linking fewer vectors than this takes too little time to be worth a file or a connection.
constexpr uint64_t kFewestKeptVectors = 100;
// A graph is saved when one in so many of its vectors has changed.
constexpr uint64_t kUnsavedShare = 32;
constexpr std::chrono::minutes kSavePeriodOfChangingGraph(1), kPatienceForPrimaryGraph(1);

}  // namespace

std::optional<search::VectorStats> KeptGraph::Stats() {
  std::optional<search::VectorStats> stats;
  index_->ReadGraph(name_.field, [&](const search::VectorIndex& vectors) { stats = vectors.Stats(); });
  workers_.Wake();
  return stats;
}

// Links from two graphs are never mixed, because no link would lead from the vectors of the first to the others.
bool KeptGraph::Restore(uint64_t attempt, GraphSource* primary, GraphFiles& files, const std::atomic<bool>& cancel) {
  const std::optional<search::VectorStats> stats = Stats();
  if (!stats.has_value()) return true;
  seen_changes_ = stats->graph_changes;
  unsaved_ = LinkedVectors(*stats);
  if (unsaved_ != 0 || stats->vectors < kFewestKeptVectors) return true;

  const Loaded fetched = primary == nullptr ? Loaded() : LoadFrom(*primary, "the primary", attempt, cancel);
  unsaved_ = fetched.vectors;
  const bool first_try = !waiting_since_.has_value();
  const bool restored =
      fetched.vectors != 0 || (first_try && LoadFrom(files, "its file", attempt, cancel).vectors != 0);
  const auto now = SearchClock::now(), since = waiting_since_.value_or(now);
  const bool waits = !restored && absl::IsAborted(fetched.status) && now < since + kPatienceForPrimaryGraph;
  waiting_since_ = waits ? std::optional(since) : std::nullopt;
  return !waits;
}

KeptGraph::Loaded KeptGraph::LoadFrom(GraphSource& source, const char* origin, uint64_t attempt,
                                      const std::atomic<bool>& cancel) {
  Loaded loaded;
  const absl::Status read = source.Read(name_, [&](std::string_view piece) {
    GraphLoad load{.field = name_.field, .piece = piece};
    const bool current = index_->LoadGraph(attempt, &load);
    workers_.Wake();
    loaded.vectors += load.restored;
    loaded.status.Update(load.status);
    return current && !cancel;
  });
  loaded.status.Update(read);
  const std::string subject = "search index \"" + absl::CHexEscape(name_.index) + "\": ";
  LOG_IF(INFO, loaded.vectors != 0) << subject << "restored the links of " << loaded.vectors << " vectors from "
                                    << origin;
  LOG_IF(WARNING, !loaded.status.ok() && !absl::IsNotFound(read) && !absl::IsAborted(read) && !cancel)
      << subject << "cannot restore a whole graph from " << origin
      << ", so it may take longer to build: " << loaded.status.message();
  return loaded;
}

bool KeptGraph::NeedsSave(bool stopping) {
  const std::optional<search::VectorStats> stats = Stats();
  if (!stats.has_value() || index_->restore_state().awaited) return false;
  const uint64_t changes = stats->graph_changes - std::exchange(seen_changes_, stats->graph_changes);
  unsaved_ += changes;
  if (stopping) return unsaved_ != 0 && LinkedVectors(*stats) >= kFewestKeptVectors;
  if (unsaved_ < std::max<uint64_t>(kFewestKeptVectors, LinkedVectors(*stats) / kUnsavedShare)) return false;
  return (changes == 0 && stats->unlinked == 0) || SearchClock::now() >= last_save_ + kSavePeriodOfChangingGraph;
}

absl::Status KeptGraph::Save(GraphFiles& files, absl::FunctionRef<bool()> give_up) {
  search::GraphSaveCursor cursor;
  absl::Status status = files.Write(name_, [&]() -> absl::StatusOr<std::string> {
    std::string piece;
    if (cursor.done()) return piece;
    const bool exists =
        index_->ReadGraph(name_.field, [&](const auto& vectors) { piece = SaveGraphPiece(vectors, &cursor); });
    workers_.Wake();
    if (!exists || index_->restore_state().awaited || give_up()) return absl::CancelledError();
    return piece;
  });
  last_save_ = SearchClock::now();
  if (status.ok()) unsaved_ = 0;
  return status;
}

}  // namespace skein::node
