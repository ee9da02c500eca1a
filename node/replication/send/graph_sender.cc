#include "node/replication/send/graph_sender.h"

#include <utility>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/search/graph_piece.h"
#include "node/search/search_service.h"

namespace skein::node {
namespace {

constexpr int kMostWaitingGraphRequests = 64;
constexpr std::string_view kNoGraph = "NOGRAPH this node has not built such a graph";

DeferredReply::Write GraphReply(LiveIndex& index, const GraphRequest& request, const std::string& sender) {
  search::GraphSaveCursor cursor{request.cursor};
  std::string piece;
  index.ReadGraph(request.field, [&](const search::VectorIndex& vectors) {
    // If most links are missing here, the replica's own file may be better.
    const search::VectorStats stats = vectors.Stats();
    if (request.cursor != UINT32_MAX || LinkedVectors(stats) >= stats.unlinked)
      piece = SaveGraphPiece(vectors, &cursor);
  });
  if (piece.empty()) return [](ReplyWriter& reply) { reply.Error(kNoGraph); };
  piece.insert(0, fmt::format("GRAPH {} {}\n", cursor.remaining, sender));
  return [piece = std::move(piece)](ReplyWriter& reply) { reply.Bulk(piece); };
}

}  // namespace

void GraphSender::Answer(Call& call, const GraphRequest& request, const std::string& proof) const {
  SearchService& service = *call.node->search();
  const IndexSetPtr indexes = service.indexes();
  const auto found = indexes->registry().Find(request.index);
  if (!found.ok()) return call.reply->Error(kNoGraph);
  const LiveIndexPtr index = indexes->live().at(found->id);
  if (index->restore_state().awaited) return call.reply->Error("TRYAGAIN this node is restoring the graph itself");
  if (service.workers().threads() == 0 || waiting_.use_count() > kMostWaitingGraphRequests)
    return call.reply->Error("ERR LOGSYNC: no search thread is available");
  const std::string sender = call.node->process().run_id + (proof.empty() ? "" : " " + proof);
  const auto owed = std::make_shared<DeferredReply>(call.loop->Defer(call));
  service.workers().Submit(SearchWorkers::Kind::kIndexing, [index, request, sender, owed, counted = waiting_] {
    owed->Complete(GraphReply(*index, request, sender));
  });
}

}  // namespace skein::node
