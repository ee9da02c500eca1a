// Admits a restored voter in the groups that cannot admit it by a vote, because most of their voters were restored, as
// when a whole cluster has been copied (rule 14).
//
// That happens only while a majority of the voters, every member of any group and every other running node have the
// same records as this one. None of them has then acted on a decision that this voter lacks, and every proposer knows
// that this voter's earlier answers no longer count. A silent replica that is a voter of its shard is awaited too,
// because it may have been elected since the backup. A node that another has replaced is never awaited.
#ifndef SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_
#define SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_

#include "bus/placement/successors.h"
#include "bus/quorum/consensus.h"
#include "bus/quorum_wiring/quorum_view.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

void AdmitRestoredVoter(const NodeTable& table, const Successors& successors, const QuorumView& view,
                        quorum::Consensus* consensus, Outbox* out);

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_RESTORED_VOTERS_H_
