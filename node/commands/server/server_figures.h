// Figures of all loops and shards at one time, for INFO, MEMORY and ROLE.
#ifndef SKEIN_NODE_COMMANDS_SERVER_SERVER_FIGURES_H_
#define SKEIN_NODE_COMMANDS_SERVER_SERVER_FIGURES_H_

#include <sys/time.h>

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "node/api/diagnostics.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/pubsub/registry.h"
#include "node/scripting/scripts.h"
#include "storage/base/types.h"

namespace skein::node {

inline int64_t Micros(const timeval& t) { return t.tv_sec * int64_t{1000000} + t.tv_usec; }

struct LoopFigures {
  LoopStats stats;
  std::vector<ShardFigures> shards;
  std::vector<CommandStats> commands;
  ScriptFigures scripts;
  ErrorStats errors;
  int64_t cpu_user_micros = 0, cpu_system_micros = 0;
  uint64_t published_dropped = 0;
  uint64_t migrate_cached_sockets = 0;
  WatchFigures watched;
  RecentFigures recent;
  double busy_nanos = 0, command_nanos = 0;  // not waiting for events; of that, running commands
};

struct Figures {
  std::vector<LoopFigures> loops;
  std::array<size_t, kSubscriptionKinds> subscribed_names{};

  LoopStats Total() const;
  RecentFigures Recent() const;
  // The sum of one field over all storage shards.
  uint64_t Sum(uint64_t ShardFigures::*field) const;
  // In order of index.
  std::vector<ShardFigures> Shards() const;
  std::vector<DatabaseFigures> Databases() const;
  ScriptFigures Scripts() const;
  uint64_t used_bytes() const;  // of all shards
  MemoryAccount memory() const;
  uint64_t expired_keys() const;
  uint64_t evicted_keys() const;
  uint64_t expired_fields() const;
  uint64_t actively_expired_fields() const;
  uint64_t keys() const;
  uint64_t changes() const;
  uint64_t snapshot_kept_bytes() const;
  // Sum of the logs' ends: what clients know as the replication offset.
  uint64_t offset() const;
  uint64_t client_bytes() const;
  uint64_t published_dropped() const;
  WatchFigures watched() const;
  uint64_t watched_keys() const;
  uint64_t awaited_keys() const;
  // Names that any client is subscribed to.
  size_t subscriptions(SubscriptionKind kind) const { return subscribed_names[static_cast<size_t>(kind)]; }
};

// Each loop fills its part on its own thread, then `whole` on the caller's loop writes the reply.
void GatherFigures(Call& call, std::function<void(ReplyWriter&, const Figures&)> whole);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_SERVER_FIGURES_H_
