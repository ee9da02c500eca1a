#include "node/api/memory_account.h"

#include <algorithm>

#include "storage/keyspace/keyspace.h"
#include "storage/log/backlog.h"
#include "storage/log/log.h"

namespace skein::node {

MemoryAccount MemoryAccount::Of(const storage::Shard& shard) {
  MemoryAccount account = WithoutData(shard);
  account.data = shard.keyspace().live_bytes();
  return account;
}

MemoryAccount MemoryAccount::WithoutData(const storage::Shard& shard) {
  const storage::Shard::Memory memory = shard.transient_memory();
  MemoryAccount account{.snapshot_buffer = memory.snapshot_buffer,
                        .snapshot_retained = memory.snapshot_retained,
                        .largest_retained = memory.largest_retained,
                        .lazy_free = memory.lazy_free};
  if (shard.log() == nullptr) return account;
  account.aof_buffer = shard.log()->pending_bytes();
  if (const storage::Backlog* const backlog = shard.log()->backlog()) {
    // In this order: the backlog can shrink in between, which must not raise the counted part.
    const uint64_t extra = backlog->extra_memory(), all = backlog->memory();
    account.replica_lag = std::min(all, extra);
    account.backlog = all - account.replica_lag;
  }
  return account;
}

MemoryAccount& MemoryAccount::operator+=(const MemoryAccount& other) {
  data += other.data;
  backlog += other.backlog;
  replica_lag += other.replica_lag;
  aof_buffer += other.aof_buffer;
  snapshot_buffer += other.snapshot_buffer;
  snapshot_retained += other.snapshot_retained;
  largest_retained = std::max(largest_retained, other.largest_retained);
  lazy_free += other.lazy_free;
  return *this;
}

}  // namespace skein::node
