// The changes of slots and transfers that a primary proposes (rule 10). It lasts for one term, as do the migration
// jobs that it serves.
#ifndef SKEIN_BUS_QUORUM_SLOT_CHANGES_H_
#define SKEIN_BUS_QUORUM_SLOT_CHANGES_H_

#include <string>
#include <utility>
#include <vector>

#include "bus/quorum/acceptor.h"
#include "bus/quorum/cluster_view.h"
#include "bus/state/configuration.h"

namespace skein::bus::quorum {

// For a configuration that gets slots other than by a migration.
void MarkAssigned(const ClusterView& cluster, Configuration* configuration);

class SlotChanges {
 public:
  // The pointers must outlive this object. `groups` has the configurations of the other groups.
  SlotChanges(const ClusterView* cluster, const Acceptor* groups) : cluster_(cluster), groups_(groups) {}

  // ---- From migration jobs. `saved` is the group's configuration on disk. These return an error reply, or "".
  // The target's job repeats it until the transfer is saved; until then the error starts with TRYAGAIN.
  std::string Expect(const Configuration& saved, Transfer transfer);
  // The target's job has ended.
  void Abandon(const NodeId& id);
  std::string MayGive(const Configuration& saved, const Transfer& transfer) const;
  // The target has committed every write, and no command runs on the slots.
  std::string Give(const Configuration& saved, Transfer transfer);
  // The keys of a transfer in kLeftOver are deleted, and that is committed.
  void Swept(const Configuration& saved, const NodeId& id);

  // ---- From operators.
  void Add(const SlotSet& slots) { added_ |= slots; }
  // Replaces the entries of key-by-key migrations that the next proposal is to add or replace. They must have been
  // derived from the configuration that it succeeds.
  void Want(std::vector<Transfer> moves) { wanted_ = std::move(moves); }
  // Why `transfer` cannot be added now, as an error reply, or "".
  std::string WhyBusy(const Configuration& saved, const Transfer& transfer) const;
  // Every node of `group` has been forgotten, so slots that were given to it are served here again.
  void Revoke(const Configuration& saved, const NodeId& group);

  // Applies what is due to `next`. `released`: slots of the configuration that the data plane has let go of, because
  // another group has claimed them with a higher epoch or an operator has deleted them.
  void Propose(const SlotSet& released, Configuration* next);
  void OnSaved(const Configuration& saved);

  // The transfers that the data plane must obey: a slot stops being served before "given" is proposed.
  std::vector<Transfer> Effective(const Configuration& saved) const;
  // Nothing has been requested that is not saved, and no job runs.
  bool idle() const { return expected_.empty() && given_.empty() && wanted_.empty() && added_.none(); }

 private:
  void ApplyWanted(Configuration* next) const;
  // These return false if the transfer is over.
  bool Advance(Transfer* transfer, const SlotSet& released, Configuration* next) const;
  bool AdvanceIncoming(Transfer* transfer, Configuration* next) const;
  bool AdvanceOutgoing(Transfer* transfer, const SlotSet& released, Configuration* next) const;
  void AbortDoubts(Configuration* next) const;

  const ClusterView* cluster_;
  const Acceptor* groups_;
  struct Job {
    Transfer transfer;
    bool saved = false;
    // It is kept until it is saved, so that no other import gets its slots: its leftover keys will be deleted.
    bool ended = false;
  };
  std::vector<Job> expected_;    // imports
  std::vector<Transfer> given_;  // not saved yet
  std::vector<Transfer> wanted_;
  std::vector<NodeId> swept_, revoked_;
  SlotSet added_;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_SLOT_CHANGES_H_
