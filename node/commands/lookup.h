// What the command families share: finding the entry a command is about, and judging it.
#ifndef SKEIN_NODE_COMMANDS_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_LOOKUP_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "node/api/command.h"
#include "node/api/loop.h"
#include "node/config/keyspace_events.h"
#include "storage/keyspace/entry.h"
#include "storage/shard/shard.h"

namespace skein::node {

using Touch = storage::Shard::Touch;

// The live entry for a command that only looks at its metadata, counted as a hit or a miss of the keyspace.
inline storage::Entry* FindToInspect(Call& call, const storage::Key& key, Touch touch = Touch::kNo) {
  storage::Entry* entry = call.shard->Find(call.caller.db, key, touch);
  if (call.loop != nullptr) {
    LoopStats& stats = call.loop->stats();
    ++(entry != nullptr ? stats.keyspace_hits : stats.keyspace_misses);
  }
  return entry;
}

// The same for a command that only reads it. A miss is also a keyspace event.
inline storage::Entry* FindToRead(Call& call, const storage::Key& key, Touch touch) {
  storage::Entry* entry = FindToInspect(call, key, touch);
  if (entry == nullptr && call.loop != nullptr && (call.config->notify_keyspace_events & kKeyMisses) != 0) [[unlikely]]
    call.shard->notifier().ReportKeyEvent(call.caller.db, key.slot, key.bytes, "keymiss");
  return entry;
}

inline storage::Entry* FindToRead(Call& call, const storage::Key& key) { return FindToRead(call, key, call.touch()); }

// The live entry for a command that is about to change it.
inline storage::Entry* FindToWrite(Call& call, const storage::Key& key) {
  return call.shard->Find(call.caller.db, key, call.touch());
}

// Whether the entry holds a string; if not, the reply is WRONGTYPE.
inline bool CheckString(Call& call, const storage::Entry& entry) {
  if (entry.type() == storage::ValueType::kString) return true;
  call.reply->WrongType();
  return false;
}

// Replies with `size` bytes of a string from `offset` on; there are so many.
inline void ReplyPart(Call& call, const storage::Entry& entry, size_t offset, size_t size) {
  call.reply->BulkHead(size);
  entry.ForEachPart(offset, size, [&call](std::string_view part) { call.reply->Raw(part); });
  call.reply->Raw("\r\n");
}

// Replies with a string.
inline void ReplyWhole(Call& call, const storage::Entry& entry) {
  if (entry.in_pieces()) return ReplyPart(call, entry, 0, entry.string_size());
  storage::IntText scratch;
  call.reply->Bulk(entry.string(&scratch));
}

// Whether the log may hold effects that came with this level (storage/log/effect.h); if not, the reply says why.
inline bool MayLogNew(Call& call, uint8_t level) {
  if (call.shard->effect_log().level() >= level) return true;
  call.reply->Error("ERR a replica of this node runs an older version, which does not know this: upgrade it first");
  return false;
}

// "ERR invalid expire time in 'getex' command".
inline void InvalidExpireTime(Call& call) {
  call.reply->Error(std::string("ERR invalid expire time in '").append(call.spec->name).append("' command"));
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_LOOKUP_H_
