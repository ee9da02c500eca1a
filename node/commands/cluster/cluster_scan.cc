// CLUSTERSCAN: iterates over the keys of the whole cluster in slot order. Replies were compared with Valkey 9.1.
//
// A cursor is `FINGERPRINT-{TAG}-NUMBER`. The tag hashes to the slot that is being scanned, so clients route a cursor
// like a key. The number is a ScanCursor within that slot, and the fingerprint is a longer one of the same process:
// after a restart, failover or migration, the slot is scanned again from its start.
//
// SCAN on proxy-port runs here too. Its cursor is only the number, which has the slot in bits 0..13. At the start of a
// slot it has no other bits, and suits every process.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster.h"
#include "node/commands/cluster/cluster_change.h"
#include "node/commands/generic/scan_cursor.h"
#include "node/commands/generic/scan_filter.h"
#include "node/commands/parse.h"
#include "node/replication/replication.h"
#include "node/shards/routing.h"
#include "storage/base/slot.h"
#include "storage/keyspace/entry.h"

namespace skein::node {
namespace {

struct ClusterScanQuery {
  ScanFilter filter;
  std::optional<uint16_t> only_slot;  // SLOT
  bool initial = false;               // the cursor is 0
  uint16_t slot = 0;
  ScanCursor cursor;
};

std::string_view ScanFingerprint(const Call& call) {
  return std::string_view(call.node->process().run_id).substr(0, 8);
}

bool HasNumericCursor(const Call& call) { return call.session != nullptr && call.session->state().forwarded; }

bool ParseNumericCursor(const Call& call, ClusterScanQuery* query) {
  uint64_t cursor = 0;
  if (!ParseUint64(call.argv[1], &cursor)) return false;
  query->slot = cursor % storage::kSlots;
  query->cursor = ScanCursor(*call.node, cursor == query->slot ? 0 : cursor);
  return true;
}

// The smallest number that hashes to the slot.
uint32_t NumericTagOf(uint16_t slot) {
  static const std::vector<uint32_t> kTags = [] {
    std::vector<uint32_t> tags(storage::kSlots);
    for (uint32_t number = 1, missing = storage::kSlots; missing != 0; ++number) {
      uint32_t& tag = tags[storage::KeySlot(std::to_string(number))];
      if (tag != 0) continue;
      tag = number;
      --missing;
    }
    return tags;
  }();
  return kTags[slot];
}

bool ParseClusterCursor(const Call& call, ClusterScanQuery* query) {
  const std::string_view cursor = call.argv[1];
  query->initial = cursor == "0";
  if (query->initial) return true;
  const size_t open = cursor.find("-{"), close = cursor.find("}-");
  if (open == cursor.npos || close == cursor.npos || close <= open + 2) return false;
  uint64_t number = 0;
  if (!ParseUint64(cursor.substr(close + 2), &number)) return false;
  query->cursor = ScanCursor(*call.node, number, cursor.substr(0, open) != ScanFingerprint(call));
  query->slot = storage::KeySlot(cursor);
  return true;
}

// Returns the error, or null.
const char* ParseClusterScan(const Call& call, ClusterScanQuery* query) {
  const bool numeric = HasNumericCursor(call);
  if (numeric && !ParseNumericCursor(call, query)) return "ERR invalid cursor";
  for (Args words = call.argv.subspan(2); !words.empty(); words = words.subspan(2)) {
    if (words.size() < 2) return "ERR syntax error";
    if (numeric || !IsWord(words[0], "SLOT")) {
      if (const char* const error = query->filter.Set(words[0], words[1])) return error;
    } else if (query->only_slot.has_value()) {
      return "ERR SLOT option can only be specified once";
    } else if (query->only_slot = ParseSlot(words[1]); !query->only_slot.has_value()) {
      return "ERR Invalid or out of range slot";
    }
  }
  if (const char* const error = query->filter.SetCaller(call)) return error;
  if (numeric) return nullptr;
  if (!ParseClusterCursor(call, query)) return "ERR Invalid cursor";
  const bool mismatch = !query->initial && query->only_slot.value_or(query->slot) != query->slot;
  return mismatch ? "ERR Cursor slot mismatch with SLOT argument" : nullptr;
}

// While a slot moves key by key, neither node has all of its keys.
Verdict RouteScan(const Call& call, uint16_t slot) {
  const Routing& routing = call.loop->routing();
  if (routing.state(slot) == SlotState::kImporting) return Verdict::kMoved;
  if (call.node->replication()->catching_up()) return Verdict::kDown;
  return routing.Decide(slot, *call.spec, call.caller, /*multiple_keys=*/true,
                        call.config->cluster_allow_reads_when_down,
                        [] { return Routing::Presence{.missing = 1, .existing = 1}; });
}

// `slot` above `last` ends the iteration. `number` is a ScanCursor, or 0 at the start of the slot.
void ReplyScanPage(Call& call, uint32_t slot, uint32_t last, uint64_t number,
                   const std::vector<std::string_view>& keys) {
  call.reply->Array(2);
  if (slot > last) {
    call.reply->Bulk("0");
  } else if (HasNumericCursor(call)) {
    call.reply->Bulk(std::to_string(number == 0 ? slot : number));
  } else {
    call.reply->Bulk(fmt::format("{}-{{{}}}-{}", number == 0 ? "0" : ScanFingerprint(call),
                                 NumericTagOf(static_cast<uint16_t>(slot)), number));
  }
  call.reply->Array(keys.size());
  for (const std::string_view key : keys) call.reply->Bulk(key);
}

}  // namespace

void ClusterScan(Call& call) {
  ClusterScanQuery query;
  if (const char* const error = ParseClusterScan(call, &query)) return call.reply->Error(error);
  const uint16_t only = query.only_slot.value_or(storage::SlotIn(call.caller.db, SlotOfPattern(query.filter.pattern)));
  const uint32_t first = only == storage::kNoSlot ? 0 : only;
  const uint32_t last = only == storage::kNoSlot ? storage::kSlots - 1 : only;
  if (query.initial || query.slot < first) return ReplyScanPage(call, first, last, 0, {});

  std::vector<storage::Shard*> shards;
  call.loop->ForEachShard([&shards](storage::Shard& shard, const SlotStats*) { shards.push_back(&shard); });
  const auto count = static_cast<uint64_t>(query.cursor.Count(query.filter.count));
  std::vector<std::string_view> keys;
  uint32_t slot = query.slot;
  uint64_t position = query.cursor.position(), visited = 0;
  for (; slot <= last && visited < count; ++slot) {
    const auto one = static_cast<uint16_t>(slot);
    storage::Shard& shard = *shards[slot % shards.size()];
    Verdict verdict = RouteScan(call, one);
    if (verdict == Verdict::kServe && shard.migration().pinned_slots().IsHidden(one)) verdict = Verdict::kHandingOver;
    if (verdict != Verdict::kServe) {
      if (slot != query.slot) break;
      return call.loop->routing().WriteRedirect(verdict, one, *call.config, call.caller, call.reply);
    }
    position = shard.Scan(call.caller.db, position, count - visited, one, [&](const storage::Entry& entry) {
      ++visited;
      if (query.filter.Matches(entry) && !shard.expiration().OmitIfExpired(call.caller.db, entry))
        keys.push_back(entry.key());
    });
    if (position != 0) break;
  }
  if (slot != query.slot) query.cursor.ForgetRestarts();
  const std::optional<uint64_t> next = query.cursor.Next(position);
  next ? ReplyScanPage(call, slot, last, *next, keys) : call.reply->Error(ScanCursor::kTooManyRestarts);
  // The end of this pass deletes the omitted keys, and the reply waits for that.
  if (call.loop->routing().governs()) call.loop->ForEachShard([](storage::Shard&, const SlotStats*) {});
}

}  // namespace skein::node
