// Whether this node's copy may be elected, given that it may have lost records while the node was down (rule 13).
//
// A copy is verified for a term once it has caught up with that term's primary, and then stands without delay. Any
// other copy first compares its logs with the other nodes of its group, and fetches what they have beyond them. It
// cannot tell a torn tail from lost acknowledged records, and does not need to: keeping an unacknowledged record is
// harmless.
#ifndef SKEIN_BUS_QUORUM_COPY_CHECK_H_
#define SKEIN_BUS_QUORUM_COPY_CHECK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "bus/api/copy_report.h"
#include "bus/quorum/acceptor.h"
#include "bus/quorum/cluster_view.h"
#include "bus/state/configuration.h"
#include "proto/bus.pb.h"

namespace skein::bus::quorum {

struct CopyState {
  uint64_t copy = 0;
  uint64_t leads_term = 0;        // 0 unless the node is an elected and promoted primary
  bool shortened = false;         // it is known to have lost records
  std::vector<LogTip> logs = {};  // empty while the data is not whole

  // ---- See snapshot_restore.h.
  std::vector<LogTip> replaced = {};  // LoadedCopy::replaced, while the node offers to restore the shard
  // The primary of `term` lets the node with `copy` restore the shard.
  struct Consent {
    uint64_t term = 0, copy = 0;
  };
  Consent consent = {0, 0};
  bool restored = false;  // the node has restored the shard
};
uint64_t OffsetOf(const std::vector<LogTip>& logs);
void Encode(const CopyState& state, proto::CopyState* out);
// Returns nothing if the message exceeds a limit.
std::optional<CopyState> Decode(const proto::CopyState& in);

class CopyCheck {
 public:
  // The pointers must outlive this object.
  CopyCheck(const ClusterView* cluster, const Acceptor* groups) : cluster_(cluster), groups_(groups) {}

  void OnReport(const CopyReport& report);
  void OnAnswer(const NodeId& from, CopyState state);
  // Updates the verdict. Returns the nodes to ask for their CopyState now.
  // `cut_off`: the flows from the primary are silent, although both nodes say that they are well.
  std::vector<NodeId> Tend(const Configuration& newest, const NodeId& self, bool cut_off = false);
  // Records that this copy belongs to the primary of `term`, or has caught up with that primary.
  void Verify(uint64_t term);

  enum class Verdict : uint8_t {
    kVerified,
    kComparing,  // it waits for answers or records
    kBest,       // nothing suggests that it lacks a record
    kShortened,  // it has lost records, and no running node can supply them
  };
  Verdict verdict() const { return verdict_; }
  bool may_stand() const { return verdict_ == Verdict::kVerified || verdict_ == Verdict::kBest; }
  // Whether the copy was verified in an earlier term, and the current primary became unreachable before the copy could
  // catch up. The verdict then ignores that primary and all unresponsive or unfit nodes. The voters decide whether the
  // primary has failed.
  bool stranded() const { return stranded_; }
  // Whether the copy is known to have lost records. This includes what the voters have reported since the last Tend.
  bool shortened() const;
  // For each storage shard, the node with the best log, if that log is better than this node's. The vector is empty if
  // no storage shard has such a node.
  const std::vector<NodeId>& sources() const { return sources_; }
  // Where the log of sources()[shard] ended when it was compared.
  uint64_t source_end(size_t shard) const { return source_ends_[shard]; }

  // The other nodes of the group, until the copy is verified.
  const std::vector<NodeId>& peers() const { return peers_; }
  // Returns null unless that peer has answered recently.
  const CopyState* AnswerOf(const NodeId& peer) const;
  // Whether `member` has answered, and nothing suggests that it lacks a record.
  bool IsIntact(const Member& member) const;
  // Whether `member` is intact, and this copy has all its records.
  bool HasAllOf(const Member& member) const;

 private:
  struct Answer {
    CopyState state;
    int64_t at_ms = 0;
  };

  bool HasFailed(const NodeId& primary) const { return stranded_ || cluster_->Suspected(primary); }
  bool IsPassedOver(const NodeId& peer) const;
  bool Awaits(const Configuration& newest, const NodeId& peer) const;
  void ChooseSources(const Configuration& newest);

  const ClusterView* cluster_;
  const Acceptor* groups_;
  std::vector<LogTip> logs_;  // the ends of the local logs when the data was last whole
  bool lost_synced_ = false;  // CopyReport::shortened
  int64_t started_ms_ = -1;
  int64_t progress_ms_ = 0;  // when the logs last changed, or a primary was last there to supply records
  NodeId group_;
  NodeId verified_in_;  // the group in which this process has last been verified

  uint64_t term_ = 0;    // the term to which the following fields refer
  int64_t term_ms_ = 0;  // when `term_` became known
  Verdict verdict_ = Verdict::kComparing;
  bool stranded_ = false;
  std::vector<NodeId> peers_;
  std::map<NodeId, Answer> answers_;  // the answers of `peers_`, each kept for one node timeout
  std::vector<LogTip> goal_;          // the first answer of the primary
  std::vector<NodeId> sources_;
  std::vector<uint64_t> source_ends_;
  int64_t next_query_ms_ = 0;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_COPY_CHECK_H_
