// The configuration of a replica group: the value on which its voters agree.
#ifndef SKEIN_BUS_STATE_CONFIGURATION_H_
#define SKEIN_BUS_STATE_CONFIGURATION_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "bus/state/ids.h"
#include "bus/state/slots.h"
#include "proto/bus.pb.h"

namespace skein::bus::quorum {

inline constexpr size_t kMaxMembers = 65;  // a primary and as many replicas as it accepts
inline constexpr size_t kMaxVoters = 11;

struct Version {
  uint64_t generation = 0;  // the epoch at which the first configuration of this sequence was created
  uint64_t founder = 0;     // random; orders sequences that were created in the same epoch
  uint64_t number = 0;
  auto operator<=>(const Version&) const = default;
};

// A copy of the group's data, and the node that holds it.
struct Member {
  NodeId node;
  uint64_t copy = 0;
  bool operator==(const Member&) const = default;
};

// One group's side of a slot migration.
struct Transfer {
  // The numbers are part of the protocol.
  enum class Stage : uint8_t {
    kExpected = 1,  // target: keys are arriving
    kInDoubt = 2,   // target: the job has ended, and the source has not decided yet
    kGiven = 4,     // source: the target has every write; the slots are not served here
    kLeftOver = 5,  // either: the keys are to be deleted
    kAborted = 6,   // source: the slots will never be given
    // Only a key-by-key migration has these.
    kOffered = 7,     // source: the target is not known to import the slot
    kMigrating = 8,   // source: the target serves the keys that are not here
    kRecalling = 9,   // source: the slot is closed until the target's keys are back
    kImporting = 10,  // target: serves the keys that the source does not have
  };
  NodeId id;
  Stage stage = Stage::kExpected;
  NodeId peer_group;
  std::vector<SlotRange> slots;
  uint64_t epoch = 0;    // the source's epoch when this side's entry was created
  Version peer_version;  // the other group's version at that time
  bool by_key = false;   // it moves one slot, key by key
  // Key by key. Target: the source's term whose requests it accepts. Source: the term in which the entries were paired.
  uint64_t source_term = 0;

  bool incoming() const { return stage == Stage::kExpected || stage == Stage::kInDoubt || stage == Stage::kImporting; }
  // Whether it is a key-by-key migration that has not ended.
  bool open() const { return by_key && stage != Stage::kAborted && stage != Stage::kLeftOver; }
  uint16_t slot() const { return slots.front().first; }
  bool operator==(const Transfer&) const = default;
};

struct Configuration {
  NodeId group;
  Version version;
  NodeId primary;
  uint64_t term = 0;               // random; identifies the election of `primary`
  uint64_t epoch = 0;              // the config epoch with which gossip routes clients; it never decreases
  std::vector<Member> members;     // the in-sync copies, including the primary's
  std::vector<NodeId> voters;      // they choose the successor; sorted
  std::vector<uint64_t> admitted;  // the tokens of voters that were once restored (rule 14)
  std::vector<SlotRange> slots;
  std::vector<Transfer> transfers;
  bool ended = false;      // the group has returned to asynchronous replication; nobody chooses a successor
  uint32_t takeovers = 0;  // how often an operator or cluster-replace-lost-shards has accepted the loss of data
  // When the group last received slots other than by a migration. This time resolves conflicts between groups that were
  // assigned the same slot.
  int64_t assigned_unix_ms = 0;

  bool HasMember(const Member& member) const;
  bool HasVoter(const NodeId& node) const;
  bool Admits(uint64_t token) const;
  size_t majority() const { return voters.size() / 2 + 1; }
  // Null if there is none.
  const Transfer* FindTransfer(const NodeId& id) const;
  // Returns a copy of this configuration with the next version number.
  Configuration Successor() const;
  bool IsSuccessorOf(const Configuration& other) const;
  bool operator==(const Configuration&) const = default;
};
using ConfigurationPtr = std::shared_ptr<const Configuration>;

void Encode(const Configuration& configuration, proto::GroupConfiguration* out);
// Null if it is malformed or exceeds a limit.
ConfigurationPtr Decode(const proto::GroupConfiguration& in);

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_STATE_CONFIGURATION_H_
