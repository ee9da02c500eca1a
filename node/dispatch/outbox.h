// Commands on their way from one loop to another.
#ifndef SKEIN_NODE_DISPATCH_OUTBOX_H_
#define SKEIN_NODE_DISPATCH_OUTBOX_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "node/dispatch/handover.h"

namespace skein::node {

struct Outbox {
  std::unique_ptr<HandoverBatch> open;
  uint32_t outstanding = 0;       // batches with the target, the open one included
  std::vector<uint64_t> waiting;  // sessions without credit
};
// As many batches may be outstanding.
inline constexpr uint32_t kCredits = 32;

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_OUTBOX_H_
