// The memory of a storage shard or a node by kind, in bytes. Eviction, write throttling and INFO all use this account.
#ifndef SKEIN_NODE_API_MEMORY_ACCOUNT_H_
#define SKEIN_NODE_API_MEMORY_ACCOUNT_H_

#include <cstdint>

#include "storage/shard/shard.h"

namespace skein::node {

struct MemoryAccount {
  // With the shard's lock.
  static MemoryAccount Of(const storage::Shard& shard);
  // The same without `data`. See Shard::transient_memory.
  static MemoryAccount WithoutData(const storage::Shard& shard);
  // What each of aof_buffer, snapshot_retained and lazy_free may take beyond maxmemory before writes wait.
  static uint64_t TransientLimit(uint64_t maxmemory) {
    return maxmemory == 0 ? 0 : (uint64_t{8} << 20) + maxmemory / 128;
  }

  MemoryAccount& operator+=(const MemoryAccount& other);
  // Only this causes eviction and OOM errors.
  uint64_t counted() const { return data + backlog; }
  // Memory that is freed in the background, without any command.
  uint64_t transient() const { return replica_lag + aof_buffer + snapshot_buffer + snapshot_retained + lazy_free; }

  uint64_t data = 0;
  uint64_t backlog = 0;      // up to its configured size
  uint64_t replica_lag = 0;  // the rest of the backlog
  uint64_t aof_buffer = 0;
  uint64_t snapshot_buffer = 0, snapshot_retained = 0, largest_retained = 0, lazy_free = 0;  // see Shard::Memory
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_MEMORY_ACCOUNT_H_
