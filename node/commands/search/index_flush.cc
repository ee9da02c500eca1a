#include "node/commands/search/index_flush.h"

#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <utility>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/refusals.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/server/shared_change.h"
#include "node/search/search_service.h"

namespace skein::node {
namespace {

// It changes whenever this node is elected.
using ElectionMark = std::pair<uint64_t, uint64_t>;

ElectionMark ElectionMarkOf(const bus::Topology& topology) {
  return {topology.me().config_epoch, topology.quorum.term};
}

struct PendingIndexDrop final : Continuation {
  std::future<absl::Status> result;
  ElectionMark elected;
};

bool FlushMayWait(const Call& call) { return call.session != nullptr && !call.caller.queued && !call.caller.scripted; }

bool FlushesWholeCluster(const Call& call) {
  const bus::Topology* const topology = call.loop != nullptr ? call.loop->topology() : nullptr;
  if (topology == nullptr || topology->unsharded || topology->me().slot_count == topology->slots_assigned) return true;
  // proxy-port sends the command to every shard.
  return call.session != nullptr && !call.caller.scripted && call.session->state().forwarded;
}

IndexCatalogPtr IndexCatalogOf(const Call& call) {
  return call.node != nullptr && call.node->catalog() != nullptr ? call.node->catalog()->applier().indexes() : nullptr;
}

void BeginIndexDrop(Call& call, const IndexCatalogPtr& indexes) {
  const auto result = std::make_shared<std::promise<absl::Status>>();
  auto pending = std::make_unique<PendingIndexDrop>();
  pending->result = result->get_future();
  pending->elected = ElectionMarkOf(*call.loop->topology());
  call.session->continuation() = std::move(pending);
  const auto edit = [indexes](const CatalogEntries& entries, bool) { return indexes->DropFrom(entries); };
  const auto done = [result, &resume = call.node->search()->resume(), loop = call.loop->index(),
                     client = call.caller.client_id](const absl::Status& status) {
    result->set_value(status);
    resume(loop, client);
  };
  SubmitSharedChange(call, edit, done);
}

void ContinueIndexDrop(Call& call) {
  auto& pending = static_cast<PendingIndexDrop&>(*call.session->continuation());
  if (pending.result.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
  if (const absl::Status status = pending.result.get(); !status.ok()) {
    call.reply->Error(IndexesMayRemain(status));
  } else if (pending.elected != ElectionMarkOf(*call.loop->topology())) {
    call.reply->Error("INDOUBT A failover may have undone the flush; repeat it");
  } else {
    call.reply->Ok();
  }
  call.session->continuation().reset();
}

}  // namespace

bool IsFlushContinued(const Call& call) { return FlushMayWait(call) && call.session->continuation() != nullptr; }

void FlushLocalIndexes(Call& call) {
  if (IndexCatalogOf(call) == nullptr && FlushesWholeCluster(call)) call.shard->index_store().Clear();
}

void FinishFlush(Call& call) {
  if (IsFlushContinued(call)) return ContinueIndexDrop(call);
  const IndexCatalogPtr indexes = IndexCatalogOf(call);
  if (indexes == nullptr || indexes->definitions().empty() || !FlushMayWait(call) || !FlushesWholeCluster(call))
    return call.reply->Ok();
  BeginIndexDrop(call, indexes);
}

}  // namespace skein::node
