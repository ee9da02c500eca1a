#ifndef SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_
#define SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_

#include <cstdint>

#include "storage/base/types.h"

namespace skein::node {

// Replication, as the replies that wait for it see it. One for each loop.
class LogFollowers {
 public:
  // Replicas are to acknowledge as soon as they have the log of any shard up to these points; 0: no matter.
  virtual void AskReplicas(uint32_t shard, storage::Lsn received, storage::Lsn durable) = 0;
  // The log of a home shard is as durable as its receiver has asked for.
  virtual void OnDurable(uint32_t shard) = 0;

 protected:
  ~LogFollowers() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOG_FOLLOWERS_H_
