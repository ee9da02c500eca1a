// Events that the engine reports to the timeline because no topology shows them. They affect no decision.
#ifndef SKEIN_BUS_API_FACT_H_
#define SKEIN_BUS_API_FACT_H_

#include <cstdint>
#include <string>

namespace skein::bus {

// The numbers are part of the protocol.
enum class FailoverCause : uint8_t {
  kHandedOver = 0,  // the primary handed over its role without giving a reason
  kRequested = 1,   // by a client
  kForced = 2,
  kTakeover = 3,
  kShutdown = 4,
  kDrain = 5,
  kSpread = 6,  // primaries are being spread over zones and hosts
  kLostData = 7,
  kDisk = 8,
  kStalled = 9,
  kRefused = 10,  // connections to the primary are refused
  kSilent = 11,
  kUnusable = 12,  // the primary answers on the bus, but does not serve
  kRestarted = 13,
  kPortUnreachable = 14,  // the primary's client port is unreachable
  kNoMajority = 15,       // the primary cannot reach a majority of the voters
  kOtherNode = 16,        // a different node answers at the primary's address
  kForgotten = 17,
};
inline FailoverCause ToFailoverCause(uint32_t number) {
  return static_cast<FailoverCause>(number <= static_cast<uint32_t>(FailoverCause::kForgotten) ? number : 0);
}

struct Fact {
  enum class Type : uint8_t {
    kFailoverAsked,  // this node is to replace its primary, for `cause`
    kElected,        // this node replaces `node`, which has shown the fault `cause` since `since_ms`
    kRemoving,       // this node proposes to remove `node` from the in-sync set; `reason` completes "because it ..."
  };
  Type type;
  FailoverCause cause = FailoverCause::kHandedOver;
  std::string node = "";  // 40 hex digits
  int64_t since_ms = 0;   // monotonic
  std::string reason = "";
  bool responsive = false;  // kElected: `node` answers on the bus at this moment
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_FACT_H_
