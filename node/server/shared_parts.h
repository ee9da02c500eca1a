#ifndef SKEIN_NODE_SERVER_SHARED_PARTS_H_
#define SKEIN_NODE_SERVER_SHARED_PARTS_H_

#include <cstdint>
#include <utility>

#include "node/api/reports.h"
#include "node/dispatch/blocking.h"
#include "node/net/client_memory.h"
#include "node/net/client_placement.h"
#include "node/pubsub/broker.h"
#include "node/runtime/loops.h"
#include "node/scripting/function_cache.h"
#include "node/scripting/sources.h"
#include "node/search/search_service.h"
#include "node/shards/shard_set.h"
#include "node/stats/client_health.h"
#include "node/stats/command_logs.h"
#include "node/stats/hot_keys.h"

namespace skein::node {

// What the loops of a node have in common. Each part is safe on any thread.
struct SharedParts {
  SharedParts(uint32_t loop_count, ConfigPtr config);

  AccessControl acl;
  Loops loops;
  PerLoop<Loop> apis{&loops};
  PerLoop<Blocking> blocking{&loops};
  ClientPlacement placement{&loops};
  ClientMemory client_memory;
  CommandLogs command_logs;
  ClientHealth client_health;
  HotKeys hot_keys{loops.count()};
  Broker broker;
  ScriptSources scripts;
  LibrarySources libraries;
  StatefulLibraries stateful_libraries{&libraries};
  mutable SearchService search;
  ShardSet shards;
  Reports reports;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_SHARED_PARTS_H_
