// The keys of one slot: CLUSTER COUNTKEYSINSLOT, GETKEYSINSLOT and FLUSHSLOT.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "node/acl/visibility.h"
#include "node/api/command.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster.h"
#include "node/commands/cluster/cluster_change.h"
#include "node/commands/parse.h"
#include "node/shards/routing.h"
#include "storage/keyspace/entry.h"
#include "storage/shard/slot_export.h"

namespace skein::node {
namespace {

// The other side of an atomic migration would not learn of a flush, or not in time.
bool InAtomicMigration(const Call& call, uint16_t slot) {
  const storage::SlotExport* const running = call.shard->migration().running_export();
  if (call.shard->migration().pinned_slots().IsHidden(slot) || (running != nullptr && running->Covers(slot)))
    return true;
  const bus::TopologyPtr topology = call.node->topology();
  return std::ranges::any_of(topology->transfers, [slot](const bus::SlotTransfer& transfer) {
    const auto has_slot = [slot](bus::SlotRange range) { return range.first <= slot && slot <= range.last; };
    return transfer.stage == bus::TransferStage::kGiven && std::ranges::any_of(transfer.slots, has_slot);
  });
}

// Whether the slot's keys are where they belong. Otherwise, a tool may be listing them in order to move them.
bool IsSettled(const Call& call, uint16_t slot) {
  const SlotState state = call.loop->routing().state(slot);
  return state == SlotState::kOwned || state == SlotState::kReplica;
}

std::vector<std::string> VisibleKeysInSlot(const Call& call, const Visibility& visibility, uint16_t slot,
                                           size_t limit) {
  constexpr size_t kBatch = 256;
  std::vector<std::string> keys;
  if (call.shard->KeyCountInSlot(call.caller.db, slot) == 0) return keys;
  uint64_t cursor = 0;
  do {
    cursor = call.shard->Scan(call.caller.db, cursor, kBatch, slot, [&](const storage::Entry& entry) {
      if (keys.size() < limit && visibility.ShowsKey(call.caller.db, entry.key())) keys.emplace_back(entry.key());
    });
  } while (cursor != 0 && keys.size() < limit);
  return keys;
}

}  // namespace

void ClusterCountKeysInSlot(Call& call) {
  int64_t slot;
  if (!ParseInt64(call.argv[2], &slot)) return call.reply->NotAnInteger();
  if (call.shard == nullptr) return call.reply->Error("ERR Invalid slot");
  call.reply->Integer(static_cast<int64_t>(call.shard->KeyCountInSlot(call.caller.db, static_cast<uint16_t>(slot))));
}

void ClusterGetKeysInSlot(Call& call) {
  int64_t slot, limit;
  if (!ParseInt64(call.argv[2], &slot) || !ParseInt64(call.argv[3], &limit)) return call.reply->NotAnInteger();
  if (call.shard == nullptr || limit < 0) return call.reply->Error("ERR Invalid slot or number of keys");
  std::vector<std::string> keys;
  call.shard->KeysInSlot(call.caller.db, static_cast<uint16_t>(slot), static_cast<size_t>(limit),
                         [&keys](std::string_view key) { keys.emplace_back(key); });
  const Visibility visibility = Visibility::Of(call);
  if (!std::ranges::all_of(keys, [&](const std::string& key) { return visibility.ShowsKey(call.caller.db, key); })) {
    // A tool that sees no more keys hands the slot over, and the hidden ones would be lost.
    if (!IsSettled(call, static_cast<uint16_t>(slot))) {
      return call.reply->Error(
          fmt::format("NOPERM Slot {} has keys that this user may not read: move it as a user with all keys", slot));
    }
    keys = VisibleKeysInSlot(call, visibility, static_cast<uint16_t>(slot), static_cast<size_t>(limit));
  }
  call.reply->Array(keys.size());
  for (const std::string& key : keys) call.reply->Bulk(key);
}

void ClusterFlushSlot(Call& call) {
  constexpr size_t kBatch = 256;
  if (call.argv.size() > 4) return WrongArity(*call.spec, call.reply);
  const std::optional<uint16_t> slot = ParseSlot(call.argv[2]);
  if (!slot.has_value()) return BadSlot(call);
  const bool lazy = call.argv.size() == 4 ? IsWord(call.argv[3], "ASYNC") : call.config->lazyfree_lazy_user_flush;
  if (call.argv.size() == 4 && !lazy && !IsWord(call.argv[3], "SYNC")) return call.reply->SyntaxError();
  if (InAtomicMigration(call, *slot))
    return call.reply->Error(fmt::format("ERR Slot {} is part of an atomic migration: wait for it to finish", *slot));
  std::vector<std::string> keys;
  for (const uint32_t db : call.shard->database_ids()) {
    uint64_t cursor = 0;
    do {
      keys.clear();
      cursor = call.shard->Scan(db, cursor, kBatch, *slot,
                                [&keys](const storage::Entry& entry) { keys.emplace_back(entry.key()); });
      for (const std::string& key : keys) call.shard->Delete(db, storage::Key(key, *slot), "del", lazy);
    } while (cursor != 0);
  }
  call.reply->Ok();
}

}  // namespace skein::node
