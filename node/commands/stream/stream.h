// The stream commands, and what they share. Source of the replies: Redis 7.2 and 8.8.
#ifndef SKEIN_NODE_COMMANDS_STREAM_STREAM_H_
#define SKEIN_NODE_COMMANDS_STREAM_STREAM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/group_effects.h"

namespace skein::node {

// stream_write.cc
void RunXadd(Call& call);
// XADD as Redis logs it: an idempotent one has its ID if it added an entry, and "*" if it was a duplicate.
void RunLoggedXadd(Call& call);
void RunXdel(Call& call);
void RunXsetid(Call& call);
void RunXtrim(Call& call);

// stream_read.cc
void RunXlen(Call& call);
void RunXrange(Call& call);
void RunXrevrange(Call& call);

// stream_consume.cc
void RunXread(Call& call);
void RunXreadgroup(Call& call);

// stream_info.cc
void RunXinfoConsumers(Call& call);
void RunXinfoGroups(Call& call);
void RunXinfoHelp(Call& call);
void RunXinfoStream(Call& call);

// stream_groups.cc
void RunXgroupCreate(Call& call);
void RunXgroupCreateConsumer(Call& call);
void RunXgroupDelConsumer(Call& call);
void RunXgroupDestroy(Call& call);
void RunXgroupHelp(Call& call);
void RunXgroupSetId(Call& call);

// stream_pending.cc
void RunXack(Call& call);
void RunXautoclaim(Call& call);
void RunXclaim(Call& call);
void RunXnack(Call& call);
void RunXpending(Call& call);

// stream_producers.cc
void RunXcfgset(Call& call);
// XIDMPRECORD, which Redis writes into an AOF. Clients cannot send it.
void RunLoggedXidmprecord(Call& call);

// stream_references.cc
void RunXackdel(Call& call);
void RunXdelex(Call& call);

// stream.cc. Where these return false, the error is in the reply.
namespace streams {

// Returns nullopt if `entry` is null or not a stream. In the latter case, sets *refused and replies WRONGTYPE.
std::optional<storage::Stream> AsStream(Call& call, const storage::Entry* entry, bool* refused);
// Writes the error reply and returns false.
bool Refuse(Call& call, std::string_view error);
bool ParseNumber(Call& call, std::string_view word, int64_t* number);
// "milliseconds-sequence", or the milliseconds alone, which get `default_sequence`.
bool ParseId(Call& call, std::string_view word, storage::StreamId* id, uint64_t default_sequence = 0);
// The same without an error reply.
bool IsId(std::string_view word, storage::StreamId* id, uint64_t default_sequence = 0);
// Parses an ID, "(id", "-" or "+" into an inclusive bound.
bool ParseBound(Call& call, std::string_view word, bool upper, storage::StreamId* id);
// Writes the error for invalid options of a subcommand, and returns false.
bool RefuseSubcommand(Call& call, std::string_view container);

void ReplyId(Call& call, storage::StreamId id);
// `more`: how many elements the caller adds to its array.
void ReplyEntry(Call& call, const storage::StreamEntry& entry, size_t more = 0);
enum class Order : uint8_t { kOldestFirst, kNewestFirst };
// The entries [first, last); no more than `most` of them, if that is above 0.
void ReplyEntries(Call& call, const storage::Stream& stream, uint64_t first, uint64_t last, int64_t most, Order order);

// The group of a stream that may not exist. Null: the reply is NOGROUP, and ends with `suffix`.
const storage::ConsumerGroup* FindGroup(Call& call, const std::optional<storage::Stream>& stream, std::string_view key,
                                        std::string_view name, std::string_view suffix = {});
// The same for XGROUP and XINFO, which word the error differently. Key and group follow the subcommand.
const storage::ConsumerGroup* FindSubcommandGroup(Call& call, const storage::Stream& stream);
// Whether a group or consumer may have this name.
bool CheckGroupName(Call& call, std::string_view name);
// Notes an attempt that gave a consumer nothing, and creates the consumer if needed. Invalidates `group`.
void SeeConsumer(Call& call, const storage::GroupRef& ref, const storage::ConsumerGroup& group, std::string_view name);
// The time of deliveries and of consumers' activity.
storage::UnixMillis GroupClock(const Call& call);
// The latest delivery time of the pending entries that have been idle for `min_idle` milliseconds at `now`.
inline storage::UnixMillis IdleSince(int64_t min_idle, storage::UnixMillis now) {
  return min_idle <= 0 ? INT64_MAX : now - min_idle;
}
// The time that has passed since `then`, which may come from a file or from another node's clock. At least 0.
int64_t Elapsed(storage::UnixMillis then, storage::UnixMillis now);

// How many entries of this stream's average size make a node by the stream-node-max-* directives; at least 1.
// Approximate trimming removes whole nodes, and XINFO counts them.
uint64_t EntriesPerNode(const Config& config, const storage::Stream& stream);

// ---- stream_producers.cc

// The option IDMP or IDMPAUTO of XADD.
struct Idempotence {
  std::string_view producer;
  std::string_view message;  // empty: IDMPAUTO
};
// Whether `words` begin with one of these options and its arguments.
bool BeginsWithIdempotence(Args words);
// Takes that option off `words`.
bool ParseIdempotence(Call& call, Args* words, std::optional<Idempotence>* idempotence);
// The message name that IDMPAUTO derives from fields and values.
std::string ContentName(Args pairs);
// The stream's own settings or, until it has any, those of the stream-idmp-* directives.
storage::ProducerSettings SettingsOf(const Config& config, const storage::Stream& stream);
// The key holds a stream.
void RecordMessage(Call& call, const storage::Key& key, const storage::ProducedMessage& message, storage::StreamId id);
void CountDuplicate(Call& call, const storage::Key& key, const storage::Stream& stream);

// ---- stream_references.cc

// What a deletion does about groups that still refer to an entry: KEEPREF, DELREF, or ACKED, which spares the entry.
enum class References : uint8_t { kKeep, kDelete, kAcknowledged };
// Takes one of these options off `words`, unless one was given before. False: it took nothing, and replied nothing.
bool TakeReferences(Args* words, std::optional<References>* references);
// Removes the `count` (above 0) oldest entries from the pending entries of all groups.
void DropReferencesToOldest(Call& call, const storage::Key& key, storage::Stream stream, uint64_t count);
// Trims up to `most` of the entries before the index `end` that all groups have acknowledged. Returns how many.
// `approximate`: it may stop early, and leave the rest to the next call.
uint64_t TrimAcknowledged(Call& call, const storage::Key& key, storage::Stream stream, uint64_t end, uint64_t most,
                          bool approximate);

}  // namespace streams
}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STREAM_STREAM_H_
