// Loading what bases and RDB files hold.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "glog/logging.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/rdb/item.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/shard.h"

namespace skein::storage {

void Shard::Load(const RdbItem& item, const Key& key) {
  CHECK(IsDatabaseId(item.db, databases())) << item.db;
  effect_log().RemoveListeners();
  keyspace().AnnounceReplaced(item.db);
  const uint32_t access = context_.access().AccessOfLoaded(item.use);
  if (item.entry != nullptr) {
    return PutEntry(context_, item.db, key,
                    AdoptEntry(context_, EntryOps::CopyAs(item.entry, key.bytes), item.expire_at, access));
  }
  Entry* const replaced = keyspace().db(item.db).Put(key, StringValue::Of(item.string), item.expire_at,
                                                     /*keep_expiry=*/false, access);
  if (replaced != nullptr) keyspace().FreeLater(replaced);
}

void Shard::LoadItem(const RdbItem& item) { Load(item, Key(item.key)); }

void Shard::LoadItems(std::span<const RdbItem> items) {
  constexpr size_t kTogether = 32;
  thread_local std::vector<Key> keys;
  // It is on the heap, because every thread of the process pays for the size of a thread_local variable.
  thread_local const auto prefetcher = std::make_unique<Prefetcher>();
  for (size_t first = 0; first < items.size(); first += kTogether) {
    const std::span<const RdbItem> some = items.subspan(first, std::min(kTogether, items.size() - first));
    keys.clear();
    for (const RdbItem& item : some) {
      const Key& key = keys.emplace_back(item.key);
      Prefetch(item.db, key, prefetcher.get());
      PrefetchToRead(item.entry);
    }
    prefetcher->Run();
    for (size_t i = 0; i < some.size(); ++i) {
      keyspace().db(some[i].db).PrefetchForInsert(keys[i], some[i].expire_at != kNoExpiry);
    }
    for (size_t i = 0; i < some.size(); ++i) Load(some[i], keys[i]);
  }
}

}  // namespace skein::storage
