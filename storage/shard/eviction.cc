#include "storage/shard/eviction.h"

#include <string_view>

#include "glog/logging.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/expiration.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/write_context.h"

namespace skein::storage {

Evicted Eviction::EvictSome(const EvictionRule& rule, uint64_t bytes, uint64_t limit, uint64_t floor) {
  DCHECK(expiration_.enabled());
  Evicted gone;
  const uint64_t before = context_.keyspace().RunningEntryBytes();
  const auto pinned = [this](uint32_t db, std::string_view key) {
    return !context_.migration().pinned_slots().MayEvict(db, key);
  };
  while (gone.keys < limit && gone.bytes < bytes) {
    const auto [next, spared] =
        evictor_.Next(context_.keyspace(), rule, context_.access().rule(), context_.clock().now, floor, pinned);
    gone.more = next.has_value() || spared;
    gone.spared = spared;
    if (!next.has_value()) break;
    DCHECK(!Evictor::MissedManyKeys()) << "slot lock rule 6: a key is evicted although much of the sample was locked";
    ++gone.keys;
    // A key whose time has passed counts as expired instead.
    if (DeleteKey(context_, expiration_, next->db, next->key, "evicted")) ++evicted_keys_;
    gone.bytes = before - context_.keyspace().RunningEntryBytes();
  }
  return gone;
}

}  // namespace skein::storage
