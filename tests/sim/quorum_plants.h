// Violations of the rules in bus/quorum/README.md, planted to show that each rule is needed and that the checks work.
#ifndef SKEIN_TESTS_SIM_QUORUM_PLANTS_H_
#define SKEIN_TESTS_SIM_QUORUM_PLANTS_H_

#include <cstdint>

#include "bus/api/engine.h"
#include "bus/state/configuration.h"

namespace skein::sim {

// A name starts with the number of its rule.
enum class QuorumPlant : uint8_t {
  kNone,
  kHiddenVotes,        // a promise does not mention the accepted value
  kForgottenVotes,     // a voter restarts without its promises
  kCommitsAlone,       // the primary waits for no replica
  kConfirmsUnsynced,   // a replica confirms what it has only received
  kCommitsUnsynced,    // the primary does not wait for its own disk
  kOutsiderStands,     // a replica believes that it is a member
  kAnswersOldPrimary,  // an elected replica still confirms to its predecessor
  kAnyTerm,            // a primary accepts flows of any term
  kDropsSilent,        // the primary stops waiting for a replica before its removal is decided
  kBelowMinimum,       // the engine ignores min-replicas-to-write
  kAwaitsMembersOnly,  // the primary starts waiting for a replica only when it is a member
  kOneShardBehind,     // a replica counts as caught up when its first storage shard has
  kKeepsCopyId,        // an empty folder has the ID of the lost one
  kServesUnelected,    // a restarted primary serves at once
  kTrustsInherited,    // a new primary treats its log as committed
  kNoProbe,            // a read does not ask the replicas
  kNoPromise,          // a replica answers with a lease promise, but does not keep it
  kReadsUncommitted,   // a read does not wait for the write that it saw
  kNoFreeze,           // the source accepts writes during the cutover
  kImportUncommitted,  // the target acknowledges keys that are not committed
  kServesGiven,        // the source resumes when its job ends
  kSweepsInDoubt,      // the target discards keys before the source has decided
  kSideDoor,           // a restarted primary ignores its configuration and raises its epoch
  kDeniesDoubt,        // a write that could not commit is reported as not executed
  kComparesNothing,    // a restarted member does not see that another's log is longer
  kForgetsSynced,      // it does not know how far it had synced
  kRestoredVotes,      // a restored voter does not abstain
  kLast = kRestoredVotes,
};

// Violations of the single rules under "Read leases". Each shows only within a few milliseconds, which random faults
// seldom hit, so read_lease_test.cc has a scenario for it.
enum class LeasePlant : uint8_t {
  kNone,
  kNoBusPromise,    // a node keeps no promise that the bus has given or assumed
  kAnyAnswer,       // an answer without a promise gives a lease
  kFromAnswer,      // the lease counts from the arrival of the answer
  kAnyCopy,         // the promise of one awaited copy is enough
  kSkipsJoining,    // a new member does not count until the primary knows that it is one
  kSkipsSilent,     // a silent member stops counting before its removal is saved
  kNoMargin,        // the lease is as long as the promise
  kEarlyDeadline,   // a winner reads the end of its promise before its flows are closed
  kForgetsPromise,  // a restarted node assumes no promise
  kStaleClock,      // the lease is checked with a clock reading from before the request
};
const char* Name(QuorumPlant plant);

// What arrives instead of `message` at `receiver`, a node of `group`.
bus::MessagePtr Tamper(QuorumPlant plant, bus::MessagePtr message, const bus::quorum::Member& receiver,
                       const bus::NodeId& group);
// What a node finds on its disk when it restarts.
void Tamper(QuorumPlant plant, proto::NodeState* state);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_PLANTS_H_
