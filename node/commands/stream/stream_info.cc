// XINFO: describes a stream, its consumer groups and their consumers.
#include <algorithm>
#include <optional>

#include "node/commands/help.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"

namespace skein::node {
namespace {

using storage::Consumer;
using storage::ConsumerGroup;
using storage::Stream;
using storage::StreamId;
using streams::ReplyId;

// The stream that follows the subcommand. Nothing: the reply is an error.
std::optional<Stream> FindDescribed(Call& call) {
  bool refused;
  const std::optional<Stream> stream = streams::AsStream(call, FindToRead(call, call.key(2)), &refused);
  if (!refused && !stream) call.reply->NoSuchKey();
  return stream;
}

void NumberField(Call& call, std::string_view name, std::optional<int64_t> value) {
  call.reply->Bulk(name);
  value ? call.reply->Integer(*value) : call.reply->Null();
}

void IdField(Call& call, std::string_view name, StreamId id) {
  call.reply->Bulk(name);
  ReplyId(call, id);
}

// Begins the map of a group or consumer, which has `more` pairs after the name.
void BeginNamed(Call& call, std::string_view name, size_t more) {
  call.reply->Map(1 + more);
  call.reply->Bulk("name");
  call.reply->Bulk(name);
}

// Three pairs.
void PositionFields(Call& call, const Stream& stream, const storage::GroupPosition& position) {
  const bool known = position.entries_read != storage::GroupPosition::kUnknown;
  IdField(call, "last-delivered-id", position.last_id);
  NumberField(call, "entries-read", known ? std::optional(position.entries_read) : std::nullopt);
  NumberField(call, "lag", stream.Lag(position));
}

// Begins the pair with the first `most` of `size` pending entries.
void BeginPending(Call& call, uint64_t size, uint64_t most) {
  call.reply->Bulk("pending");
  call.reply->Array(std::min(size, most));
}

void ReplyDelivery(Call& call, const storage::PendingEntry& entry, bool with_consumer) {
  call.reply->Array(with_consumer ? 4 : 3);
  ReplyId(call, entry.key());
  if (with_consumer) call.reply->Bulk(entry.consumer());
  call.reply->Integer(entry.delivery.time);
  call.reply->Integer(static_cast<int64_t>(entry.delivery.count));
}

void ReplyFullGroup(Call& call, const Stream& stream, const ConsumerGroup& group, uint64_t most) {
  BeginNamed(call, group.name(), 7);
  PositionFields(call, stream, group.position());
  NumberField(call, "pel-count", group.pending().size());
  NumberField(call, "nacked-count", group.released().size());
  BeginPending(call, group.pending().size(), most);
  uint64_t left = most;
  group.ForEachPending(StreamId(), INT64_MAX, [&](const storage::PendingEntry& entry) {
    ReplyDelivery(call, entry, /*with_consumer=*/true);
    return --left > 0;
  });
  call.reply->Bulk("consumers");
  call.reply->Array(group.consumers().size());
  group.consumers().ForEach([&](const Consumer& consumer) {
    BeginNamed(call, consumer.name.view(), 4);
    NumberField(call, "seen-time", consumer.times.seen);
    NumberField(call, "active-time", consumer.times.active);
    NumberField(call, "pel-count", consumer.pending.size());
    BeginPending(call, consumer.pending.size(), most);
    left = most;
    consumer.pending.ForEachFrom(StreamId(), [&](const storage::PendingId& pending) {
      ReplyDelivery(call, *group.pending().Find(pending.id), /*with_consumer=*/false);
      return --left > 0;
    });
  });
}

// Begins the map of XINFO STREAM with what both of its forms have; `more` pairs follow.
void ReplyFigures(Call& call, const Stream& stream, size_t more) {
  // There is no radix tree, but clients expect its figures: these are of one with a root and full nodes.
  const uint64_t per_node = streams::EntriesPerNode(*call.config, stream);
  const uint64_t nodes = (stream.size() + per_node - 1) / per_node;
  call.reply->Map(13 + more);
  NumberField(call, "length", stream.size());
  NumberField(call, "radix-tree-keys", nodes);
  NumberField(call, "radix-tree-nodes", nodes + 1);
  IdField(call, "last-generated-id", stream.counters().last_id);
  IdField(call, "max-deleted-entry-id", stream.counters().max_deleted_id);
  NumberField(call, "entries-added", stream.counters().entries_added);
  IdField(call, "recorded-first-entry-id", stream.lowest_id());
  const storage::ProducerSettings settings = streams::SettingsOf(*call.config, stream);
  const storage::StreamProducers* const producers = stream.producers();
  NumberField(call, "idmp-duration", settings.limits.seconds);
  NumberField(call, "idmp-maxsize", settings.limits.messages);
  NumberField(call, "pids-tracked", producers == nullptr ? 0 : producers->all().size());
  NumberField(call, "iids-tracked", producers == nullptr ? 0 : producers->messages());
  NumberField(call, "iids-added", settings.added);
  NumberField(call, "iids-duplicates", settings.duplicates);
}

// `words`: "FULL [COUNT count]".
void ReplyFullInfo(Call& call, const Stream& stream, Args words) {
  constexpr int64_t kDefaultCount = 10;
  const bool counted = words.size() == 3 && IsWord(words[1], "count");
  if (!IsWord(words[0], "full") || (words.size() > 1 && !counted))
    return void(streams::RefuseSubcommand(call, "XINFO"));
  int64_t count = kDefaultCount;
  if (counted && !streams::ParseNumber(call, words[2], &count)) return;
  if (count <= 0) count = count == 0 ? INT64_MAX : kDefaultCount;
  ReplyFigures(call, stream, 2);
  call.reply->Bulk("entries");
  streams::ReplyEntries(call, stream, 0, stream.size(), count, streams::Order::kOldestFirst);
  call.reply->Bulk("groups");
  call.reply->Array(stream.groups().size());
  stream.groups().ForEach(
      [&](const ConsumerGroup& group) { ReplyFullGroup(call, stream, group, static_cast<uint64_t>(count)); });
}

}  // namespace

void RunXinfoStream(Call& call) {
  const std::optional<Stream> stream = FindDescribed(call);
  if (!stream) return;
  if (call.argv.size() > 3) return ReplyFullInfo(call, *stream, call.argv.subspan(3));
  ReplyFigures(call, *stream, 3);
  NumberField(call, "groups", stream->groups().size());
  const uint64_t size = stream->size();
  call.reply->Bulk("first-entry");
  size == 0 ? call.reply->Null() : streams::ReplyEntry(call, stream->At(0));
  call.reply->Bulk("last-entry");
  size == 0 ? call.reply->Null() : streams::ReplyEntry(call, stream->At(size - 1));
}

void RunXinfoGroups(Call& call) {
  const std::optional<Stream> stream = FindDescribed(call);
  if (!stream) return;
  call.reply->Array(stream->groups().size());
  stream->groups().ForEach([&](const ConsumerGroup& group) {
    BeginNamed(call, group.name(), 5);
    NumberField(call, "consumers", group.consumers().size());
    NumberField(call, "pending", group.pending().size());
    PositionFields(call, *stream, group.position());
  });
}

void RunXinfoConsumers(Call& call) {
  const std::optional<Stream> stream = FindDescribed(call);
  const ConsumerGroup* const group = stream ? streams::FindSubcommandGroup(call, *stream) : nullptr;
  if (group == nullptr) return;
  const storage::UnixMillis now = streams::GroupClock(call);
  call.reply->Array(group->consumers().size());
  group->consumers().ForEach([&](const Consumer& consumer) {
    const bool never = consumer.times.active == storage::ConsumerTimes::kNever;
    BeginNamed(call, consumer.name.view(), 3);
    NumberField(call, "pending", consumer.pending.size());
    NumberField(call, "idle", streams::Elapsed(consumer.times.seen, now));
    NumberField(call, "inactive", never ? -1 : streams::Elapsed(consumer.times.active, now));
  });
}

void RunXinfoHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "CONSUMERS <key> <group>",
      "    Show the pending count and idle time of each consumer of a group.",
      "GROUPS <key>",
      "    Show each group's position, lag and pending count.",
      "STREAM <key> [FULL [COUNT <count>]]",
      "    Show the counters of a stream with its first and last entry, or with <count> entries and its groups.",
  };
  ReplyHelp(call, "XINFO", kLines);
}

}  // namespace skein::node
