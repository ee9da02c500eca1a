// Searches the consumer groups of a stream in a shard. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_GROUP_SEARCH_H_
#define SKEIN_STORAGE_SHARD_GROUP_SEARCH_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// `*stream` is the stream at `key`, and has a group. A search may change the index of the groups, which is not an
// effect. That renews `*stream`, and invalidates other views of the stream, but no pointers to groups.
void SearchGroups(Shard& shard, uint32_t db, const Key& key, Stream* stream,
                  absl::FunctionRef<void(const GroupSearch&)> fn);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_GROUP_SEARCH_H_
