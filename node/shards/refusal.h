#ifndef SKEIN_NODE_SHARDS_REFUSAL_H_
#define SKEIN_NODE_SHARDS_REFUSAL_H_

#include <cstdint>

namespace skein::node {

// Why a command did not start, classified by what clients do next. A function that returns one has written the error.
enum class RefusalKind : uint8_t {
  kNone,
  kReroute,     // MOVED, CLUSTERDOWN or TRYAGAIN: a cluster client may repeat its whole pipeline
  kNotPrimary,  // READONLY or MASTERDOWN: a Sentinel client may do so
  kAsk,
  kOther,
};

constexpr bool IsRefusal(RefusalKind refusal) { return refusal != RefusalKind::kNone; }

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_REFUSAL_H_
