#ifndef SKEIN_NODE_MIGRATION_MIGRATION_PARTS_H_
#define SKEIN_NODE_MIGRATION_MIGRATION_PARTS_H_

#include "node/replication/host.h"
#include "node/replies/commit_queue.h"
#include "node/replies/deferred_replies.h"
#include "node/runtime/event_loop.h"
#include "node/scripting/scripts.h"
#include "node/shards/executor.h"
#include "node/shards/home_shards.h"
#include "node/shards/memory_limit.h"
#include "node/shards/shard_locks.h"

namespace skein::node {

// The parts of a loop that migration uses.
struct MigrationParts {
  ReplicationHost* node;
  EventLoop* loop;
  ShardLocks* locks;
  HomeShards* home;
  MemoryLimit* memory;
  Executor* executor;
  CommitQueue* commits;
  DeferredReplies* deferred;
  Scripts* scripts;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MIGRATION_PARTS_H_
