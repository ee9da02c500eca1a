// Decides whether an RDB file that an operator has put into a stopped node's directory becomes the data of its shard.
//
// The file replaces the AOF that the node had closed, as on a single server. It may replace the shard's data as well if
// no write has been acknowledged since then, and the shard has no running primary. Only the primary of the newest
// configuration knows both. It restores its own file if it has stopped in this term. If it has restarted with an intact
// copy instead, and has taken no write since its promotion, it gives way to a node whose AOF had all its writes.
// That is the primary that handed over to it.
//
// The restoring node proposes itself as the only member. Any election in the meantime makes that proposal fail.
#ifndef SKEIN_BUS_QUORUM_SNAPSHOT_RESTORE_H_
#define SKEIN_BUS_QUORUM_SNAPSHOT_RESTORE_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "bus/api/copy_report.h"
#include "bus/api/topology.h"
#include "bus/quorum/copy_check.h"

namespace skein::bus::quorum {

class SnapshotRestore {
 public:
  // Call once, if the node's group was governed when the node stopped. `elected_epoch` is set if it was a primary.
  void OnLoad(uint64_t term, std::optional<uint64_t> elected_epoch) {
    saved_term_ = term;
    elected_epoch_ = elected_epoch;
  }
  // `may_lead`: the node's settings allow it to restore its shard.
  void OnReport(const CopyReport& report, bool may_lead);
  void OnAnswer(const CopyState& state);
  // Call after CopyCheck::Tend. `committed` is the offset that the voters know.
  void Tend(const Configuration& newest, const Member& self, const CopyCheck& check, uint64_t committed);
  enum class Role : uint8_t {
    kReplica,
    kPrimary,
    kRecoveringPrimary,  // Before it serves, it fetches what the other nodes have.
  };
  // Call when the copy has caught up with a primary, or becomes the primary's. Returns whether that decides the
  // outcome.
  bool Conclude(Role role);
  // Fills in the fields that concern a restore.
  void Describe(CopyState* state) const;

  // Whether this node has a file that may still become the shard's data.
  bool offers() const { return may_lead_ && as_loaded_ && !resumed_ && !loaded_->replaced.empty(); }
  // Whether this node must now propose the restore.
  bool due() const { return due_ && offers(); }
  // Whether this node must not stand for election, because another one restores the shard.
  bool defers() const { return defers_; }
  PlacedSnapshot outcome() const { return outcome_; }

 private:
  // Returns the copy to which this primary gives way, or 0.
  uint64_t ChooseRestorer(const CopyCheck& check) const;
  // For a node that offers its file, and is the primary of `newest`.
  void JudgeOwnFile(const Configuration& newest, const Member& self, const CopyCheck& check, uint64_t committed);

  uint64_t saved_term_ = 0;
  std::optional<uint64_t> elected_epoch_;
  std::shared_ptr<const LoadedCopy> loaded_;
  bool may_lead_ = false;
  bool as_loaded_ = false;         // The logs are whole, and have not changed since `loaded_`.
  bool outranked_ = false;         // A peer has longer logs.
  bool resumed_ = false;           // The shard has had a running primary since this node's AOF was closed.
  bool primary_restored_ = false;  // The last running primary that has answered serves a file of its own.
  bool due_ = false, defers_ = false;
  CopyState::Consent consent_;
  PlacedSnapshot outcome_ = PlacedSnapshot::kNone;
  bool concluded_ = false;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_SNAPSHOT_RESTORE_H_
