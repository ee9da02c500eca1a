#include "storage/reload.h"

#include <functional>

#include "storage/folder/layout.h"
#include "storage/folder/log_set.h"
#include "storage/folder/recovery.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {
namespace {

void ForEachEntryOf(const Shard& shard, const std::function<void(uint32_t db, const Entry&)>& fn) {
  constexpr size_t kStep = 1024;
  for (const uint32_t db : shard.database_ids()) {
    uint64_t cursor = 0;
    do {
      cursor = shard.Scan(db, cursor, kStep, kNoSlot, [&](const Entry& entry) { fn(db, entry); });
    } while (cursor != 0);
  }
}

void CopyKeys(const Shard& from, Shard* to) {
  ForEachEntryOf(from, [&from, to](uint32_t db, const Entry& entry) {
    IntText scratch;
    RdbItem item;
    item.db = db;
    item.key = entry.key();
    item.expire_at = entry.expire_at();
    item.use = from.access().UseOf(entry);
    SetValue(entry, &scratch, &item);
    to->LoadItem(item);
  });
}

}  // namespace

absl::Status ReplayLogs(const DataSetOptions& options, LogSet* logs, const std::vector<Shard*>& live,
                        const std::vector<std::unique_ptr<Shard>>& into) {
  for (const Shard* const shard : live) {
    Log& log = logs->log(shard->index());
    if (absl::Status status = log.MayWrite(); !status.ok()) return status;
    log.Kick();
    if (absl::Status status = logs->WaitDurable(shard->index(), log.end()); !status.ok()) return status;
  }
  const Manifest manifest = logs->manifest();
  return InParallel(logs->shard_count(), [&](uint32_t i) {
    ShardSink sink(into[i].get());
    return RecoverShard(logs->fs(), AppendDir(options), manifest, i, &sink).status();
  });
}

bool SharesKeys(const Shard& a, Shard& b) {
  bool shares = false;
  ForEachEntryOf(a, [&](uint32_t db, const Entry& entry) {
    shares = shares || b.keyspace().db(db).Find(Key(entry.key())) != nullptr;
  });
  return shares;
}

void CopyContent(const Shard& from, Shard* to) {
  CopyKeys(from, to);
  to->LoadDefinitions(from.definitions());
}

void ReplaceWithEqual(const Shard& from, Shard* to) {
  Keyspace& keyspace = to->keyspace();
  for (const uint32_t db : to->database_ids()) keyspace.FreeLater(keyspace.Detach(db));
  CopyKeys(from, to);
}

}  // namespace skein::storage
