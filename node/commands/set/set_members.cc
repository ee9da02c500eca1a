// The commands on members that the client names, and on all of them.
#include <cstdint>

#include "node/commands/element_scan.h"
#include "node/commands/set/set.h"
#include "node/commands/set/set_lookup.h"
#include "node/util/buffer.h"
#include "storage/shard/set_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::Set;

std::optional<Set> Read(Call& call, bool* refused) { return AsSet(call, FindToRead(call, call.key(1)), refused); }

}  // namespace

void RunSadd(Call& call) {
  const Key key = call.key(1);
  bool refused;
  AsSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  call.reply->Integer(
      static_cast<int64_t>(storage::SetAdd(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "sadd")));
}

void RunSrem(Call& call) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<Set> set = AsSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!set) return call.reply->Integer(0);
  call.reply->Integer(static_cast<int64_t>(
      storage::SetRemove(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "srem")));
}

void RunSmove(Call& call) {
  const Key from = call.key(1);
  const Key to(call.argv[2]);
  const std::span<const std::string_view> member = call.argv.subspan(3);
  const storage::Entry* const source = FindToWrite(call, from);
  const storage::Entry* const destination = FindToWrite(call, to);
  if (source == nullptr) return call.reply->Integer(0);
  bool refused;
  const std::optional<Set> set = AsSet(call, source, &refused);
  if (!refused) AsSet(call, destination, &refused);
  if (refused) return;
  const bool there = set->Contains(member[0]);
  if (there && source != destination) {
    storage::SetRemove(call.shard->context(), call.caller.db, from, member, "srem");
    storage::SetAdd(call.shard->context(), call.caller.db, to, member, "sadd");
  }
  call.reply->Integer(there ? 1 : 0);
}

void RunScard(Call& call) {
  bool refused;
  const std::optional<Set> set = Read(call, &refused);
  if (!refused) call.reply->Integer(set ? static_cast<int64_t>(set->size()) : 0);
}

void RunSismember(Call& call) {
  bool refused;
  const std::optional<Set> set = Read(call, &refused);
  if (!refused) call.reply->Integer(set && set->Contains(call.argv[2]) ? 1 : 0);
}

void RunSmismember(Call& call) {
  bool refused;
  const std::optional<Set> set = Read(call, &refused);
  if (refused) return;
  call.reply->Array(call.argv.size() - 2);
  for (const std::string_view member : call.argv.subspan(2)) {
    call.reply->Integer(set && set->Contains(member) ? 1 : 0);
  }
}

void RunSmembers(Call& call) {
  bool refused;
  const std::optional<Set> set = Read(call, &refused);
  if (refused) return;
  call.reply->Set(set ? set->size() : 0);
  if (set) set->ForEach([&](std::string_view member) { call.reply->Bulk(member); });
}

void RunSscan(Call& call) {
  ElementScan scan;
  if (!scan.ReadCursor(call)) return;
  bool refused;
  const std::optional<Set> set = Read(call, &refused);
  if (refused) return;
  if (!set) return scan.Reply(call, 0, 0, {});  // whatever the other words are
  if (!scan.ReadOptions(call)) return;
  Buffer found;
  ReplyWriter members = call.reply->Nested(&found, call.reply->resp());
  size_t total = 0;
  const uint64_t next = set->Scan(scan.position(), scan.count(), [&](std::string_view member) {
    if (!scan.Wants(member)) return;
    members.Bulk(member);
    ++total;
  });
  scan.Reply(call, next, total, found);
}

}  // namespace skein::node
