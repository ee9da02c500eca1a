// KEYS and SCAN.
//
// SCAN walks the shards one after the other. Its cursor (scan_cursor.h) is all the state there is. The position in it
// is a cursor of storage::Shard::Scan, whose slot also names the shard; the first slot of a shard is the shard's index.
//
// 0 starts and ends. A call goes on in the cursor's shard, and then takes each following shard whole for as long as
// that stays within COUNT. A key that is there throughout is in one shard throughout, and that shard's scan delivers
// it; so the guarantee of one shard is the guarantee of the node.
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "node/api/node.h"
#include "node/commands/generic/generic.h"
#include "node/commands/generic/scan_cursor.h"
#include "node/commands/generic/scan_filter.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/config/config.h"
#include "node/util/buffer.h"
#include "node/util/glob.h"
#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::kNoSlot;

struct ScanQuery {
  ScanCursor cursor;
  uint64_t first_shard = 0;
  ScanFilter filter;
};

// One shard's partial of SCAN, followed by its keys as bulk strings.
struct ScanPage {
  uint64_t next = 0;  // the shard's own cursor
  uint64_t visited = 0, keys = 0;
};

// Returns the error, or null.
const char* ParseScan(const Call& call, ScanQuery* query) {
  const Args argv = call.argv;
  uint64_t number = 0;
  if (!ParseUint64(argv[1], &number)) return "ERR invalid cursor";
  for (size_t i = 2; i < argv.size(); i += 2) {
    if (i + 1 == argv.size()) return "ERR syntax error";
    if (const char* const error = query->filter.Set(argv[i], argv[i + 1])) return error;
  }
  query->cursor = ScanCursor(*call.node, number);
  query->first_shard = query->cursor.position() % storage::kSlots % call.node->shard_count();
  query->filter.count = query->cursor.Count(query->filter.count);
  return query->filter.SetCaller(call);
}

// Writes the reply up to its keys, or else an error.
bool BeginScanReply(Call& call, const ScanQuery& query, uint64_t position, uint64_t keys) {
  const std::optional<uint64_t> next = query.cursor.Next(position);
  if (!next) {
    call.reply->Error(ScanCursor::kTooManyRestarts);
    return false;
  }
  call.reply->Array(2);
  call.reply->Bulk(std::to_string(*next));
  call.reply->Array(keys);
  return true;
}

// The storage shard that has the database writes the entire reply.
void ScanWholeDatabase(Call& call, const ScanQuery& query) {
  storage::Shard& shard = *call.shard;
  const uint32_t db = call.caller.db;
  if (!shard.keyspace().OwnsSlot(storage::WholeSlot(db))) return;
  std::vector<std::string_view> keys;
  const auto collect = [&](const Entry& entry) {
    if (query.filter.Matches(entry) && !shard.expiration().OmitIfExpired(db, entry)) keys.push_back(entry.key());
  };
  const uint64_t position =
      shard.Scan(db, query.cursor.position(), query.filter.count, storage::WholeSlot(db), collect);
  if (!BeginScanReply(call, query, position, keys.size())) return;
  for (const std::string_view key : keys) call.reply->Bulk(key);
}

}  // namespace

// A partial is the number of keys, as eight bytes, and the keys as bulk strings.
void RunKeys(Call& call) {
  const std::string_view pattern = call.argv[1];
  Buffer* out = call.reply->buffer();
  const size_t head = out->size();
  uint64_t count = 0;
  out->Append({reinterpret_cast<const char*>(&count), sizeof(count)});
  const bool all = pattern == "*";
  const Visibility visibility = Visibility::Of(call);
  const uint16_t slot = storage::SlotIn(call.caller.db, SlotOfPattern(pattern));
  if (slot == kNoSlot || slot % call.node->shard_count() == call.shard->index()) {
    constexpr size_t kAtOnce = 4096;
    uint64_t cursor = 0;
    do {
      cursor = call.shard->Scan(call.caller.db, cursor, kAtOnce, slot, [&](const Entry& entry) {
        if (call.shard->migration().pinned_slots().IsHidden(call.caller.db, entry.key()) ||
            (!all && !GlobMatch(pattern, entry.key())) || call.shard->expiration().OmitIfExpired(call.caller.db, entry))
          return;
        if (!visibility.ShowsKey(call.caller.db, entry.key())) return;
        call.reply->Bulk(entry.key());
        ++count;
      });
    } while (cursor != 0);
  }
  std::memcpy(out->data() + head, &count, sizeof(count));
}

void MergeKeys(Call& call, Partials partials) {
  uint64_t total = 0;
  for (const std::string_view partial : partials) {
    uint64_t count = 0;
    std::memcpy(&count, partial.data(), sizeof(count));
    total += count;
  }
  call.reply->Array(total);
  for (const std::string_view partial : partials) call.reply->Raw(partial.substr(sizeof(uint64_t)));
}

std::optional<uint16_t> RouteKeys(Args argv) {
  const uint16_t slot = SlotOfPattern(argv[1]);
  return slot == kNoSlot ? std::nullopt : std::optional(slot);
}

// Writes nothing for a shard that the call cannot reach.
void RunScan(Call& call) {
  ScanQuery query;
  if (ParseScan(call, &query) != nullptr) return;
  if (storage::IsWhole(call.caller.db)) return ScanWholeDatabase(call, query);
  storage::Shard& shard = *call.shard;
  const uint64_t first = query.first_shard;
  const auto count = static_cast<uint64_t>(query.filter.count);
  // In a sharded cluster, as in Redis, a pattern with a hash tag visits only the keys of that slot.
  const uint16_t slot = Sharded(*call.config) ? SlotOfPattern(query.filter.pattern) : kNoSlot;
  const uint64_t keys = slot == kNoSlot ? shard.KeyCount(call.caller.db) : shard.KeyCountInSlot(call.caller.db, slot);
  if (shard.index() < first || (shard.index() > first && keys > count)) return;

  ScanPage page;
  Buffer* const out = call.reply->buffer();
  const size_t head = out->size();
  out->Append({reinterpret_cast<const char*>(&page), sizeof(page)});
  const uint64_t from = shard.index() == first ? query.cursor.position() : 0;
  page.next = shard.Scan(call.caller.db, from, count, slot, [&](const Entry& entry) {
    ++page.visited;
    if (!query.filter.Matches(entry) || shard.migration().pinned_slots().IsHidden(call.caller.db, entry.key()) ||
        shard.expiration().OmitIfExpired(call.caller.db, entry))
      return;
    call.reply->Bulk(entry.key());
    ++page.keys;
  });
  std::memcpy(out->data() + head, &page, sizeof(page));
}

void MergeScan(Call& call, Partials partials) {
  ScanQuery query;
  if (const char* const error = ParseScan(call, &query)) return call.reply->Error(error);
  if (storage::IsWhole(call.caller.db)) {
    for (const std::string_view partial : partials) call.reply->Raw(partial);
    return;
  }
  const uint64_t first = query.first_shard;
  uint64_t end = first, next = 0, visited = 0, keys = 0;
  for (; end < partials.size() && next == 0; ++end) {
    ScanPage page;
    if (!partials[end].empty()) std::memcpy(static_cast<void*>(&page), partials[end].data(), sizeof(page));
    visited += page.visited;
    if (end > first && (partials[end].empty() || visited > static_cast<uint64_t>(query.filter.count))) {
      next = end;
      break;
    }
    keys += page.keys;
    next = page.next;
  }
  if (!BeginScanReply(call, query, next, keys)) return;
  for (uint64_t i = first; i < end; ++i) call.reply->Raw(partials[i].substr(sizeof(ScanPage)));
}

}  // namespace skein::node
