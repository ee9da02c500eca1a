// Admits a restored voter in the groups that cannot admit it by a vote, because most of their voters were restored, as
// when a whole cluster has been copied (rule 14).
//
// That happens only while every node is running and has the same records as this one. No node has then acted on a
// decision that this voter lacks, and every proposer knows that this voter's earlier answers no longer count.
#ifndef SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_
#define SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_

#include "bus/quorum/consensus.h"
#include "bus/quorum_wiring/quorum_view.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

void AdmitRestoredVoter(const NodeTable& table, const QuorumView& view, quorum::Consensus* consensus, Outbox* out);

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_
