// The hash commands that only read.
#include <cstdint>
#include <limits>
#include <vector>

#include "node/commands/draw.h"
#include "node/commands/element_scan.h"
#include "node/commands/hash/hash.h"
#include "node/commands/hash/hash_lookup.h"
#include "node/commands/parse.h"
#include "node/util/buffer.h"

namespace skein::node {
namespace {

using storage::FieldValue;
using storage::FoundField;

std::optional<LiveHash> Read(Call& call, bool* refused) { return AsHash(call, FindToRead(call, call.key(1)), refused); }

// After the reply of a command that asks for fields: those whose time has come are deleted now, as in Redis.
void ExpireAsked(Call& call, const std::optional<LiveHash>& hash) {
  if (hash && hash->timed()) call.shard->expiration().ExpireFields(call.caller.db, call.key(1), call.argv.subspan(2));
}

// HGETALL and its halves.
void ReplyFields(Call& call, bool fields, bool values) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  const uint64_t count = hash ? hash->Count() : 0;
  if (fields && values) {
    call.reply->Map(count);
  } else {
    call.reply->Array(count);
  }
  if (!hash) return;
  if (fields && !hash->timed()) {
    return hash->all().ForEachPiece([&call, values](storage::PackedPairs pairs) {
      ReplyWriter* const reply = call.reply;
      if (!values) return pairs.ForEachField([reply](std::string_view field) { reply->Bulk(field); });
      pairs.ForEach([reply](const FieldValue& pair) {
        reply->Bulk(pair.field);
        reply->Bulk(pair.value);
      });
    });
  }
  hash->ForEach([&](const FieldValue& pair) {
    if (fields) call.reply->Bulk(pair.field);
    if (values) call.reply->Bulk(pair.value);
  });
}

}  // namespace

void RunHget(Call& call) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  FoundField found;
  if (hash && hash->Find(call.argv[2], &found)) return call.reply->Bulk(found.value);
  call.reply->Null();
  ExpireAsked(call, hash);
}

void RunHmget(Call& call) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  call.reply->Array(call.argv.size() - 2);
  for (size_t i = 2; i < call.argv.size(); ++i) {
    FoundField found;
    if (hash && hash->Find(call.argv[i], &found)) {
      call.reply->Bulk(found.value);
    } else {
      call.reply->Null();
    }
  }
  ExpireAsked(call, hash);
}

void RunHgetall(Call& call) { ReplyFields(call, /*fields=*/true, /*values=*/true); }

void RunHkeys(Call& call) { ReplyFields(call, /*fields=*/true, /*values=*/false); }

void RunHvals(Call& call) { ReplyFields(call, /*fields=*/false, /*values=*/true); }

void RunHlen(Call& call) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  // As in Redis, fields whose time has come count until they are deleted.
  if (!refused) call.reply->Integer(hash ? static_cast<int64_t>(hash->all().size()) : 0);
}

void RunHstrlen(Call& call) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  FoundField found;
  call.reply->Integer(hash && hash->Find(call.argv[2], &found) ? static_cast<int64_t>(found.value.size()) : 0);
  ExpireAsked(call, hash);
}

void RunHexists(Call& call) {
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  FoundField found;
  if (refused) return;
  call.reply->Integer(hash && hash->Find(call.argv[2], &found) ? 1 : 0);
  ExpireAsked(call, hash);
}

// ---- HRANDFIELD ----------------------------------------------------------------------------------------------------

void RunHrandfield(Call& call) {
  const std::optional<DrawOptions> options = ParseDrawOptions(call, "withvalues");
  if (!options) return;
  const bool counted = options->counted, with_values = options->with_values;
  const int64_t count = options->count;
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  // Of those that are live: places of the others are passed over.
  std::vector<uint64_t> live;
  uint64_t size = hash ? hash->all().size() : 0;
  if (hash && hash->timed() && hash->all().NextExpiry() < call.shard->now()) {
    uint64_t place = 0;
    hash->all().ForEach([&](const FieldValue& pair) {
      if (hash->IsLive(pair)) live.push_back(place);
      ++place;
    });
    size = live.size();
  }
  FoundField pair;
  const auto read = [&](uint64_t place) { hash->all().At(live.empty() ? place : live[place], &pair); };
  if (!counted) {
    if (size == 0) return call.reply->Null();
    read(RandomBelow(size));
    return call.reply->Bulk(pair.field);
  }
  if (!CheckDrawMemory(call, size, count)) return;
  const Draw places(size, count);
  const bool in_pairs = with_values && call.reply->resp() > 2;
  call.reply->Array(places.size() * (with_values && !in_pairs ? 2 : 1));
  places.ForEach(*call.reply, [&](uint64_t place) {
    read(place);
    if (in_pairs) call.reply->Array(2);
    call.reply->Bulk(pair.field);
    if (with_values) call.reply->Bulk(pair.value);
  });
}

// ---- HSCAN ---------------------------------------------------------------------------------------------------------

void RunHscan(Call& call) {
  ElementScan scan;
  if (!scan.ReadCursor(call)) return;
  bool refused;
  const std::optional<LiveHash> hash = Read(call, &refused);
  if (refused) return;
  if (!hash) return scan.Reply(call, 0, 0, {});  // whatever the other words are
  if (!scan.ReadOptions(call, "novalues")) return;
  Buffer found;
  ReplyWriter pairs = call.reply->Nested(&found, call.reply->resp());
  size_t total = 0;
  const uint64_t next = hash->all().Scan(scan.position(), scan.count(), [&](const FieldValue& pair) {
    if (!hash->IsLive(pair) || !scan.Wants(pair.field)) return;
    pairs.Bulk(pair.field);
    if (scan.values()) pairs.Bulk(pair.value);
    total += scan.values() ? 2 : 1;
  });
  scan.Reply(call, next, total, found);
}

}  // namespace skein::node
