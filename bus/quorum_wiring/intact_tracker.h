// Maintains the IntactHistory of this node's copy.
//
// A process that has caught up with its primary holds every write that is acknowledged for as long as it stays in sync.
// If it is elected, whatever other copies have beyond its logs was therefore never acknowledged. A copy that has
// restarted cannot claim that, because its files may have been damaged unnoticed, so this state is not saved. It needs
// a second in-sync copy that has nothing more.
// A primary that is elected again after a restart can still repeat what it announced about its previous election, if
// its logs reach that election. Such an announcement keeps its earlier term, and covers only older records.
#ifndef SKEIN_BUS_QUORUM_WIRING_INTACT_TRACKER_H_
#define SKEIN_BUS_QUORUM_WIRING_INTACT_TRACKER_H_

#include <cstdint>
#include <vector>

#include "bus/api/copy_report.h"
#include "bus/api/intact_history.h"
#include "bus/state/configuration.h"
#include "bus/state/node.h"

namespace skein::bus {

class IntactTracker {
 public:
  // Call with each configuration of this node's group, beginning with the saved one.
  void OnConfiguration(const quorum::ConfigurationPtr& next, const quorum::Member& self);
  void OnReport(const CopyReport& report);
  // Call when this replica has caught up with the primary of the newest configuration. `primary` is null if that node
  // is unknown.
  void OnVerified(const Node* primary);
  // Call when this member has all records of another intact member. Each acknowledged write had reached both.
  void OnCorroborated() {
    if (own_.from.empty()) own_ = {.from = ends_};
  }

  // What this node announces when it is promoted. `saved` is its last announcement.
  IntactHistory Announcement(const IntactHistory& saved) const;
  // What `primary` announces, unless that is outdated or this node has a reason to doubt it.
  IntactHistory Of(const Node* primary) const;

 private:
  quorum::ConfigurationPtr newest_;
  uint64_t elected_epoch_ = 0;  // the epoch of the first known configuration of the newest term
  std::vector<uint64_t> ends_;  // of the local logs
  uint64_t log_epoch_ = 0;      // the lowest epoch in which a local log ends
  // The previous term, if this node was re-elected as its own successor and its logs reach that term.
  uint64_t resumed_term_ = 0;
  IntactHistory own_;
  bool verified_ = false;  // this copy has been verified in the newest term
  bool doubts_ = false;    // since this copy last caught up, a primary was chosen that it did not know to be in sync
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_INTACT_TRACKER_H_
