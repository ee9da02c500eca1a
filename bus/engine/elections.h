// What the engine keeps of elections, votes and failovers by hand.
#ifndef SKEIN_BUS_ENGINE_ELECTIONS_H_
#define SKEIN_BUS_ENGINE_ELECTIONS_H_

#include <cstdint>
#include <vector>

#include "bus/engine/ids.h"
#include "bus/engine/slots.h"

namespace skein::bus {

// A request for a vote.
struct AskedVote {
  NodeId candidate, primary;
  uint64_t primary_version, epoch, offset;
  std::vector<SlotRange> claims;
  bool agreed, forced;
  uint32_t valid_ms;
  int64_t until_ms;
};
// Our own candidacy.
struct Election {
  enum Phase : uint8_t { kNone, kWaiting, kSaving, kVoting };
  Phase phase = kNone;
  NodeId primary;
  int64_t at_ms = 0;     // kWaiting: when to stand; kVoting: until when votes count
  int64_t asked_ms = 0;  // kVoting: since when
  uint64_t epoch = 0;
  uint64_t primary_version = 0;  // of the record that says who decides
  uint32_t quorum = 0;           // when it stood
  uint32_t rank = 0, attempts = 0;
  bool agreed = false, forced = false;
  SlotSet claims;
  std::vector<NodeId> granted, refused;
  std::vector<NodeId> confirming;  // of `granted`: their votes bind them for as long as this node's lease lasts
  int64_t primary_lease_ms = 0;    // until then the primary may rely on one of `granted`

  // It may be won.
  bool open() const { return phase == kSaving || phase == kVoting; }
};

// The newest election that this node has won.
struct Victory {
  uint64_t epoch = 0;
  int64_t asked_ms = 0;       // for the votes
  bool agreed = false;        // so clients are to see no error
  int64_t hold_until_ms = 0;  // writes may wait for the first lease; 0: not any more
  bool holds = false;         // they do
};

// A failover by hand that this replica has begun.
struct ByHand {
  NodeId primary;
  uint64_t token = 0;    // 0: without the primary's agreement
  int64_t until_ms = 0;  // 0: none
  bool frozen = false;   // the primary's writes, at `target`
  std::vector<uint64_t> target;
  bool primary_lost_data = false;  // so `target` is not waited for
};
// The same, seen by the primary.
struct Freeze {
  NodeId replica;
  uint64_t token = 0;
  int64_t until_ms = 0;  // 0: none
  bool frozen = false;   // the data plane has done it
};
struct HandOver {
  uint64_t request = 0;  // 0: none
  int64_t until_ms = 0;
  NodeId to;
  bool settled = false;  // it has our voting right
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_ELECTIONS_H_
