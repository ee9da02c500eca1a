// Events that the engine reports to the timeline because no topology shows them. They affect no decision.
#ifndef SKEIN_BUS_API_FACT_H_
#define SKEIN_BUS_API_FACT_H_

#include <cstdint>
#include <string>

namespace skein::bus {

// The numbers are part of the protocol.
enum class FailoverCause : uint8_t {
  kHandedOver = 0,  // by a primary that has not said why
  kRequested = 1,   // by a client
  kForced = 2,
  kTakeover = 3,
  kShutdown = 4,
  kDrain = 5,
  kSpread = 6,  // of primaries over zones and hosts
  kLostData = 7,
  kDisk = 8,
  kStalled = 9,
  kRefused = 10,  // connections to the primary
  kSilent = 11,
  kUnusable = 12,  // the primary answers on the bus, but does not serve
  kRestarted = 13,
  kPortUnreachable = 14,  // its client port
  kNoMajority = 15,       // it cannot reach a majority of the voters
  kOtherNode = 16,        // answers at its address
  kForgotten = 17,
};
inline FailoverCause ToFailoverCause(uint32_t number) {
  return static_cast<FailoverCause>(number <= static_cast<uint32_t>(FailoverCause::kForgotten) ? number : 0);
}

struct Fact {
  enum class Type : uint8_t {
    kFailoverAsked,  // this node is to replace its primary, for `cause`
    kElected,        // it replaces `node`, in which it has seen `cause` since `since_ms`
    kRemoving,       // it proposes to remove `node` from the in-sync set, because that node `reason`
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
