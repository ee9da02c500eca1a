// Brings the keys of commands into the cache before they run. Loop thread only.
#ifndef SKEIN_NODE_DISPATCH_KEY_PREFETCH_H_
#define SKEIN_NODE_DISPATCH_KEY_PREFETCH_H_

#include <cstdint>
#include <span>

#include "node/dispatch/batch.h"
#include "node/net/connection_handler.h"
#include "node/shards/shard_locks.h"
#include "storage/base/epochs.h"
#include "storage/keyspace/prefetcher.h"

namespace skein::node {

class KeyPrefetch {
 public:
  explicit KeyPrefetch(ShardLocks* locks) : locks_(*locks), shards_(locks->shards()) {}

  // These two need no lock. FetchKeys returns whether FetchFields has anything to do.
  bool FetchKeys(CommandBatch& batch, uint32_t db);
  // For the first commands of several sessions, which have not been parsed yet.
  void GuessKeys(std::span<const ConnectionHandler::Input> inputs);
  // The fields of hashes and the members of sets, in the shards whose locks the loop holds. If `shared`, it briefly
  // locks the slots that are free instead.
  void FetchFields(const CommandBatch& batch, uint32_t db, bool shared) const;

 private:
  storage::EpochReader reader_;
  ShardLocks& locks_;
  const ShardSet& shards_;
  storage::Prefetcher prefetcher_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_KEY_PREFETCH_H_
