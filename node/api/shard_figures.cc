#include "node/api/shard_figures.h"

#include "node/util/random.h"
#include "storage/base/wall_clock.h"
#include "storage/keyspace/reclaimer.h"
#include "storage/log/log.h"
#include "storage/shard/eviction.h"

namespace skein::node {
namespace {

// The database has keys with a TTL.
double StaleFraction(const storage::Database& database) {
  constexpr size_t kSampledKeys = 16;
  const storage::UnixMillis now = storage::WallClock();
  double seen = 0, stale = 0;
  database.Sample(RandomBelow(UINT64_MAX), kSampledKeys, /*expiring=*/true, [&](const storage::Entry& entry) {
    ++seen;
    stale += entry.expire_at() < now ? 1 : 0;
  });
  return seen == 0 ? 0 : stale / seen;
}

}  // namespace

ShardFigures ShardFigures::Of(storage::Shard& shard) {
  ShardFigures f;
  f.index = shard.index();
  f.memory = MemoryAccount::Of(shard);
  f.used_bytes = shard.used_bytes();
  f.expired_keys = shard.expiration().stats().keys;
  f.evicted_keys = shard.eviction().evicted_keys();
  f.expired_fields = shard.expiration().stats().fields;
  f.actively_expired_fields = shard.expiration().stats().active_fields;
  f.changes = shard.effect_log().changes();
  f.snapshot_kept_bytes = shard.snapshots().kept_bytes();
  f.lazyfree_pending = shard.keyspace().reclaimer()->pending_objects();
  f.lazyfreed = shard.keyspace().reclaimer()->freed_objects();
  if (storage::Log* const log = shard.log(); log != nullptr) {
    f.end = log->end();
    f.durable = log->durable();
  }
  f.databases.resize(shard.databases());
  for (const uint32_t db : shard.database_ids()) {
    const uint64_t keys = shard.KeyCount(db), expires = shard.ExpiringKeyCount(db);
    if (keys == 0) continue;
    DatabaseFigures& d = f.databases[storage::DatabaseNumber(db)];
    d.keys += keys;
    d.expires += expires;
    d.partly_expires += shard.PartlyExpiringKeyCount(db);
    d.ttl_weight += shard.AverageTtlMillis(db, storage::WallClock()) * expires;
    const storage::Database& database = shard.keyspace().db(db);
    if (expires != 0) d.stale += StaleFraction(database) * static_cast<double>(expires);
    d.table_bytes += database.context().bytes;
    d.expiry_index_bytes += database.index_context().bytes;
    f.keys += keys;
  }
  return f;
}

}  // namespace skein::node
