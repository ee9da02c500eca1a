// The primary's end of a flow: reports the commit point, and keeps later records from those who must not have them.
#include <algorithm>
#include <string>
#include <utility>

#include "node/acl/access_control.h"
#include "node/catalog/catalog_service.h"
#include "node/replication/loop_replication.h"
#include "node/replication/send/flow_sender.h"

namespace skein::node {

void FlowSender::NoteMembership() {
  const bus::Topology* const topology = loop_->home().routing().topology();
  external_ &= topology != nullptr;
  if (topology == nullptr || std::exchange(noted_topology_, topology->version) == topology->version) return;
  const bool known = std::ranges::any_of(topology->nodes, [&](const auto& node) { return node.id() == replica(); });
  external_ &= !known && flow_.request.term == 0;
  stranger_ = !known && flow_.account != nullptr && flow_.account->name() == kMemberUser;
}

bool FlowSender::Withheld() const {
  const CatalogService* const catalog = loop_->node().catalog();
  return stranger_ || (catalog != nullptr && catalog->Withholds(replica()));
}

// Without write-commit quorum, or while too few copies are in sync, the commit itself may wait for this replica.
void FlowSender::UpdateSendLimit() {
  send_limit_ = ExportGate::kAll;
  if (external_ && loop_->home().routing().governed()) {
    const bus::QuorumStatus& quorum = loop_->home().topology()->quorum;
    if (!quorum.leading || quorum.awaited.size() >= loop_->config().min_replicas_to_write) {
      send_limit_ = loop_->exports().Limit(*host_, host_->end());
    }
  }
  if (streamer_ != nullptr) streamer_->SetLimit(send_limit_);
}

uint64_t FlowSender::Sendable() const {
  // In this order, because a message is queued before the records that follow it are appended.
  const uint64_t lag = cursor_->lag();
  const storage::Lsn limit = std::min(send_limit_, messages_.due_at());
  return std::min(lag, limit - std::min(limit, cursor_->lsn()));
}

void FlowSender::ReportCommit(std::string* out) {
  if (on_delegate()) return;  // the home loop does it at its next tick
  const storage::Lsn committed = loop_->exports().Reported(*host_);
  if (std::exchange(reported_, committed) != committed) *out += EncodeProbe(FrameType::kCommitted, committed);
}

}  // namespace skein::node
