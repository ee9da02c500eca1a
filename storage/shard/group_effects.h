// The effects on consumer groups. See write_context.h for the conventions.
//
// Except for GroupCreate, they do nothing if the group does not exist. The key's Entry and views of the stream's
// entries stay valid; views of its groups do not. Observers see only the changes that have a keyspace event.
#ifndef SKEIN_STORAGE_SHARD_GROUP_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_GROUP_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"
#include "storage/keyspace/stream_id.h"

namespace skein::storage {

class WriteContext;
struct ConsumerTimes;
struct Delivery;
struct GroupPosition;

// Names a consumer group of the stream at `key`.
struct GroupRef {
  uint32_t db;
  const Key& key;
  std::string_view name;
};

// "XGCREATE key group id entries-read": also creates the stream if needed. Does nothing if the group exists.
void GroupCreate(WriteContext& context, const GroupRef& ref, const GroupPosition& position);
// "XGSETID key group id entries-read".
void GroupSetPosition(WriteContext& context, const GroupRef& ref, const GroupPosition& position);
// "XGDESTROY key group". A large group is freed in the background.
void GroupDestroy(WriteContext& context, const GroupRef& ref);
// "XGCONSUMER key group consumer seen active [id time count ...]": see ConsumerGroup::PutConsumer.
void GroupPutConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer, const ConsumerTimes& times,
                      std::span<const Delivery> deliveries);
// "XGDELCONSUMER key group consumer": also deletes its pending entries.
void GroupDeleteConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer);
// "XGREAD key group consumer time id entries-read [id ...]": the group moves to `position`, and `ids` become pending
// for the consumer, delivered once. The consumer is created if needed. `time` becomes its seen time and, unless `ids`
// is empty, its active time.
void GroupRead(WriteContext& context, const GroupRef& ref, std::string_view consumer, UnixMillis time,
               const GroupPosition& position, std::span<const StreamId> ids);
// "XGRELEASE key group id count ...": see ConsumerGroup::Release. The deliveries' times are ignored.
void GroupRelease(WriteContext& context, const GroupRef& ref, std::span<const Delivery> deliveries);
// "XACK key group id ...". Returns how many of them were pending.
uint64_t GroupAcknowledge(WriteContext& context, const GroupRef& ref, std::span<const StreamId> ids);
// "XGACKOLDEST key group count": the same for the stream's `count` oldest entries, without visiting them.
void GroupAcknowledgeOldest(WriteContext& context, const GroupRef& ref, uint64_t count);
// Frees a bounded number of the pending entries of deleted consumers; returns false if there were none. Not logged,
// since no command sees them. Call it between commands, and not while the shard is loading.
bool SweepPendingEntries(WriteContext& context);
// Adds to Stream::pending_ranges of a stream that has groups. Not logged.
void GroupsNotePending(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamIdRange> ranges);
// Sets when a consumer was last seen. Not logged, so that polling an idle stream causes no disk writes.
void GroupTouchConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer, UnixMillis time);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_GROUP_EFFECTS_H_
