#ifndef SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_
#define SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_

#include <cstdint>

#include "storage/base/types.h"

namespace skein::node {

// The interface through which waiting replies reach replication. One for each loop.
class LogFollowers {
 public:
  // Asks the replicas to acknowledge once they have received or synced the log up to these LSNs (0: no request). The
  // shard need not be a home shard.
  virtual void AskReplicas(uint32_t shard, storage::Lsn received, storage::Lsn durable) = 0;
  // The log of a home shard has been written or synced as far as its replication receiver was waiting for.
  virtual void OnDurable(uint32_t shard) = 0;

 protected:
  ~LogFollowers() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_
