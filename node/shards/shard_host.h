// A shard as its loop keeps it. The loop's thread, but for `end`.
#ifndef SKEIN_NODE_SHARDS_SHARD_HOST_H_
#define SKEIN_NODE_SHARDS_SHARD_HOST_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "storage/log/log.h"
#include "storage/shard/shard.h"

namespace skein::node {

struct ShardHost {
  uint32_t index = 0;
  storage::Shard* shard = nullptr;
  storage::Log* log() const { return shard->log(); }  // null: off
  bool dirty = false;                                 // appended since the last Kick
  std::vector<storage::Lsn> slots;  // end of the last record of each slot of the shard (index: slot / shard count)
  storage::Lsn whole = 0;           // end of the last record that belongs to no single slot
  bool beyond_slot = false;         // the script that runs has looked at another slot than that of its keys
  bool expiry_due = false;          // active expiry has not finished since the last tick
  std::atomic<storage::Lsn> end{0};
  // Up to so many bytes of its entries nobody looks how much memory the node uses, unless that is near maxmemory.
  uint64_t room_until = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_HOST_H_
