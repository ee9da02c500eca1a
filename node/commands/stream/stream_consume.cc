// The commands that follow streams, and may wait for entries: XREAD, XREADGROUP.
#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "fmt/format.h"
#include "node/commands/await.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/read_budget.h"
#include "node/commands/stream/stream.h"
#include "storage/shard/group_effects.h"

namespace skein::node {
namespace {

using storage::Consumer;
using storage::ConsumerGroup;
using storage::GroupRef;
using storage::Stream;
using storage::StreamId;
using streams::AsStream;
using streams::ParseId;
using streams::ParseNumber;
using streams::ReadBudget;
using streams::Refuse;

struct ReadOptions {
  uint64_t count = UINT64_MAX;  // for each stream
  uint64_t max_count = ReadBudget::kUnlimited, max_size = ReadBudget::kUnlimited;
  int64_t timeout_ms = -1;  // -1: it does not wait
  Args keys, ids;
  // Of XREADGROUP.
  std::optional<std::string_view> group;
  std::string_view consumer;
  bool no_ack = false;
  int64_t min_idle = -1;  // of CLAIM; -1: nothing is claimed
};

bool ParseMilliseconds(Call& call, std::string_view word, int64_t* timeout_ms) {
  if (!ParseInt64(word, timeout_ms)) return Refuse(call, "ERR timeout is not an integer or out of range");
  if (*timeout_ms < 0) return Refuse(call, "ERR timeout is negative");
  return *timeout_ms <= INT64_MAX / 2 || Refuse(call, "ERR timeout is out of range");
}

bool ParseMinIdle(Call& call, bool grouped, std::string_view word, int64_t* min_idle) {
  if (!grouped) return Refuse(call, "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.");
  if (!ParseInt64(word, min_idle)) return Refuse(call, "ERR min-idle-time is not an integer or out of range");
  return *min_idle >= 0 || Refuse(call, "ERR min-idle-time must be a positive integer");
}

bool ParseReadLimit(Call& call, std::string_view option, std::string_view word, uint64_t* limit) {
  int64_t number;
  if (!ParseInt64(word, &number) || number < 1)
    return Refuse(call, fmt::format("ERR {} must be a positive integer", option));
  *limit = static_cast<uint64_t>(number);
  return true;
}

// `words` follow STREAMS.
bool ParseStreams(Call& call, bool grouped, Args words, ReadOptions* read) {
  read->keys = words.first(words.size() / 2);
  read->ids = words.last(words.size() / 2);
  if (words.size() % 2 == 0) return !grouped || read->group || Refuse(call, "ERR Missing GROUP option for XREADGROUP");
  return Refuse(
      call, grouped
                ? "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                : "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified.");
}

bool ParseRead(Call& call, bool grouped, ReadOptions* read) {
  for (Args words = call.argv.subspan(1); !words.empty();) {
    const size_t more = words.size() - 1;
    size_t used = 2;
    if (more > 0 && IsWord(words[0], "block")) {
      if (!ParseMilliseconds(call, words[1], &read->timeout_ms)) return false;
    } else if (more > 0 && IsWord(words[0], "count")) {
      int64_t count;
      if (!ParseNumber(call, words[1], &count)) return false;
      read->count = count > 0 ? static_cast<uint64_t>(count) : UINT64_MAX;
    } else if (more > 0 && IsWord(words[0], "streams")) {
      if (!ParseStreams(call, grouped, words.subspan(1), read)) return false;
      return read->count == UINT64_MAX || read->count <= read->max_count ||
             Refuse(call, "ERR MAXCOUNT must be greater than or equal to COUNT");
    } else if (more > 0 && IsWord(words[0], "maxcount")) {
      if (!ParseReadLimit(call, "MAXCOUNT", words[1], &read->max_count)) return false;
    } else if (more > 0 && IsWord(words[0], "maxsize")) {
      if (!ParseReadLimit(call, "MAXSIZE", words[1], &read->max_size)) return false;
    } else if (more > 1 && IsWord(words[0], "group")) {
      if (!grouped)
        return Refuse(call, "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.");
      read->group = words[1];
      read->consumer = words[2];
      used = 3;
    } else if (more > 0 && IsWord(words[0], "claim")) {
      if (!ParseMinIdle(call, grouped, words[1], &read->min_idle)) return false;
    } else if (IsWord(words[0], "noack")) {
      if (!grouped)
        return Refuse(call, "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.");
      read->no_ack = true;
      used = 1;
    } else {
      break;
    }
    words = words.subspan(used);
  }
  return Refuse(call, "ERR syntax error");
}

// A pending entry that CLAIM has taken, with the idle time and the delivery count that it had.
struct ClaimedEntry {
  uint64_t index;
  int64_t idle;
  uint64_t count;
};

// What one stream has for the reader.
struct Served {
  std::string_view key;
  Stream stream;
  uint64_t first = 0, last = 0;                           // the indexes of new entries
  std::optional<std::vector<StreamId>> history = {};      // instead, a consumer's pending entries
  std::optional<std::vector<ClaimedEntry>> claimed = {};  // with CLAIM: what precedes the new entries
};
using AllServed = absl::InlinedVector<Served, 2>;

Served UpToCount(std::string_view key, const Stream& stream, uint64_t first, uint64_t count, ReadBudget* budget) {
  return {key, stream, first, first + budget->TakeRange(stream, first, count)};
}

void ReplyHistory(Call& call, const Stream& stream, const std::vector<StreamId>& ids) {
  call.reply->Array(ids.size());
  for (const StreamId id : ids) {
    if (const std::optional<uint64_t> index = stream.IndexOf(id)) {
      streams::ReplyEntry(call, stream.At(*index));
    } else {
      call.reply->Array(2);
      streams::ReplyId(call, id);
      call.reply->NullArray();
    }
  }
}

void ReplyWithClaimed(Call& call, const Served& served) {
  const auto reply = [&call](const storage::StreamEntry& entry, int64_t idle, uint64_t count) {
    streams::ReplyEntry(call, entry, /*more=*/2);
    call.reply->Integer(idle);
    call.reply->Integer(static_cast<int64_t>(count));
  };
  call.reply->Array(served.claimed->size() + served.last - served.first);
  for (const ClaimedEntry& one : *served.claimed) reply(served.stream.At(one.index), one.idle, one.count);
  served.stream.ForEach(served.first, served.last, [&reply](const storage::StreamEntry& entry) { reply(entry, 0, 0); });
}

void ReplyServed(Call& call, const AllServed& all) {
  const bool as_map = call.reply->resp() == 3;
  as_map ? call.reply->Map(all.size()) : call.reply->Array(all.size());
  for (const Served& served : all) {
    if (!as_map) call.reply->Array(2);
    call.reply->Bulk(served.key);
    if (served.history) {
      ReplyHistory(call, served.stream, *served.history);
    } else if (served.claimed) {
      ReplyWithClaimed(call, served);
    } else {
      streams::ReplyEntries(call, served.stream, served.first, served.last, 0, streams::Order::kOldestFirst);
    }
  }
}

// ---- XREAD

// The id after which the key with this number is read. "$" keeps the meaning that it had when the wait began.
bool ParseStart(Call& call, const ReadOptions& read, size_t number, const std::optional<Stream>& stream,
                StreamId* after) {
  const std::string_view word = read.ids[number];
  if (word == ">") {
    return Refuse(
        call, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
  }
  if (word != "$" && word != "+") return ParseId(call, word, after);
  if (word == "$" && call.waiting != nullptr && !call.waiting->after.empty()) {
    *after = call.waiting->after[number];
  } else if (stream) {
    *after = word == "$" ? stream->counters().last_id : stream->highest_id().Previous().value_or(StreamId());
  }
  return true;
}

// ---- XREADGROUP

// One stream to read for a group.
struct GroupSource {
  storage::Key key;
  const storage::Entry* entry;
  StreamId after;  // StreamId::Max(): new entries; otherwise the consumer's pending ones
};

bool ParseGroupStart(Call& call, std::string_view word, StreamId* after) {
  if (word == "$" || word == "+") {
    return Refuse(call, fmt::format("ERR The {0} ID is meaningless in the context of XREADGROUP: you want to read the "
                                    "history of this consumer by specifying a proper ID, or use the > ID to get new "
                                    "messages. The {0} ID would just return an empty result set.",
                                    word));
  }
  *after = StreamId::Max();
  return word == ">" || ParseId(call, word, after);
}

// Calls fn(entry, index in the stream) for the pending entries that were delivered up to `latest`, the longest idle
// first, until it returns false. As in Redis, those that were deleted from the stream stay pending and are left out.
template <typename F>
void ForEachClaimable(const Stream& stream, const ConsumerGroup& group, storage::UnixMillis latest, const F& fn) {
  if (stream.size() == 0) return;
  group.ForEachIdle(stream.lowest_id(), latest, [&](const storage::PendingEntry& entry) {
    const std::optional<uint64_t> index = stream.IndexOf(entry.key());
    return !index || fn(entry, *index);
  });
}

// Gives the consumer the pending entries that have been idle for long enough. Invalidates `group`, if there are any.
std::vector<ClaimedEntry> ClaimIdle(Call& call, const ReadOptions& read, const GroupRef& ref, const Stream& stream,
                                    const ConsumerGroup& group, ReadBudget* budget) {
  const storage::UnixMillis now = streams::GroupClock(call);
  std::vector<ClaimedEntry> claimed;
  absl::InlinedVector<storage::Delivery, 16> deliveries;
  ForEachClaimable(stream, group, streams::IdleSince(read.min_idle, now),
                   [&](const storage::PendingEntry& entry, uint64_t index) {
                     claimed.push_back({index, streams::Elapsed(entry.delivery.time, now), entry.delivery.count});
                     deliveries.push_back({entry.key(), now, entry.delivery.NextCount()});
                     budget->TakePending(stream, entry.key(), index);
                     return claimed.size() < read.count && !budget->spent();
                   });
  if (!claimed.empty()) storage::GroupPutConsumer(call.shard->context(), ref, read.consumer, {now, now}, deliveries);
  return claimed;
}

// Milliseconds until a pending entry of one of the streams can be claimed; 0 if there is none.
int64_t TimeUntilClaim(Call& call, const ReadOptions& read, std::span<const GroupSource> sources) {
  constexpr int64_t kLongest = INT64_MAX / 8;  // leaves room for sums
  std::optional<storage::UnixMillis> oldest;
  for (const GroupSource& source : sources) {
    const Stream stream(*source.entry);
    ForEachClaimable(stream, *stream.groups().Find(*read.group), oldest.value_or(INT64_MAX),
                     [&oldest](const storage::PendingEntry& entry, uint64_t) {
                       oldest = entry.delivery.time;
                       return false;
                     });
  }
  if (!oldest) return 0;
  const int64_t due = std::clamp(*oldest, -kLongest, kLongest) + std::min(read.min_idle, kLongest);
  return std::max<int64_t>(due - streams::GroupClock(call), 1);
}

// Delivers what CLAIM finds, and then the entries that the group has not read yet.
void ServeNew(Call& call, const ReadOptions& read, const GroupRef& ref, const storage::Entry& entry, ReadBudget* budget,
              AllServed* all) {
  const Stream stream(entry);
  const ConsumerGroup& group = *stream.groups().Find(ref.name);
  const storage::GroupPosition before = group.position();
  std::optional<std::vector<ClaimedEntry>> claimed;
  if (read.min_idle >= 0) claimed = ClaimIdle(call, read, ref, stream, group, budget);
  const uint64_t claims = claimed ? claimed->size() : 0;
  Served served = UpToCount(ref.key.bytes, stream, stream.FirstUnread(before), read.count - claims, budget);
  if (served.first != served.last) {
    absl::InlinedVector<StreamId, 16> ids;
    const storage::GroupPosition position = stream.Advance(before, served.first, served.last, [&](StreamId id) {
      if (!read.no_ack) ids.push_back(id);
    });
    storage::GroupRead(call.shard->context(), ref, read.consumer, streams::GroupClock(call), position, ids);
  } else if (claims == 0) {
    // A blocked client that is woken in vain has made no new attempt, and must not bring back a deleted consumer.
    const bool woken = call.waiting != nullptr && !call.waiting->written.empty();
    if (!woken) streams::SeeConsumer(call, ref, group, read.consumer);
    return;
  }
  served.claimed = std::move(claimed);
  all->push_back(std::move(served));
}

// Delivers the consumer's pending entries again. Those that were deleted from the stream do not count as delivered.
void ServeHistory(Call& call, const ReadOptions& read, const GroupRef& ref, const Stream& stream, StreamId from,
                  ReadBudget* budget, AllServed* all) {
  const ConsumerGroup& group = *stream.groups().Find(ref.name);
  const Consumer* const consumer = group.consumers().Find(read.consumer);
  const storage::UnixMillis now = streams::GroupClock(call);
  std::vector<StreamId> ids;
  std::vector<storage::Delivery> deliveries;
  if (consumer != nullptr) {
    consumer->pending.ForEachFrom(from, [&](const storage::PendingId& pending) {
      ids.push_back(pending.id);
      const std::optional<uint64_t> index = stream.IndexOf(pending.id);
      budget->TakePending(stream, pending.id, index);
      if (index) {
        deliveries.push_back({pending.id, now, group.pending().Find(pending.id)->delivery.NextCount()});
      }
      return ids.size() < read.count && !budget->spent();
    });
  }
  if (deliveries.empty()) {
    streams::SeeConsumer(call, ref, group, read.consumer);
  } else {
    storage::GroupPutConsumer(call.shard->context(), ref, read.consumer, {now, consumer->times.active}, deliveries);
  }
  all->push_back({.key = ref.key.bytes, .stream = stream, .history = std::move(ids)});
}

}  // namespace

void RunXread(Call& call) {
  ReadOptions read;
  if (!ParseRead(call, /*grouped=*/false, &read)) return;
  std::vector<StreamId> after(read.keys.size());
  ReadBudget budget(read.max_count, read.max_size);
  AllServed all;
  for (size_t i = 0; i < read.keys.size(); ++i) {
    bool refused;
    const std::optional<Stream> stream = AsStream(call, FindToRead(call, storage::Key(read.keys[i])), &refused);
    if (refused || !ParseStart(call, read, i, stream, &after[i])) return;
    if (!stream || budget.spent()) continue;
    const uint64_t first = stream->CountUpTo(after[i]);
    if (first < stream->size()) all.push_back(UpToCount(read.keys[i], *stream, first, read.count, &budget));
  }
  if (!all.empty()) return ReplyServed(call, all);
  if (read.timeout_ms < 0 || !Await(call, storage::ValueType::kStream, read.keys, read.timeout_ms, std::move(after))) {
    call.reply->NullArray();
  }
}

void RunXreadgroup(Call& call) {
  ReadOptions read;
  if (!ParseRead(call, /*grouped=*/true, &read)) return;
  absl::InlinedVector<GroupSource, 2> sources;
  for (size_t i = 0; i < read.keys.size(); ++i) {
    const storage::Key key = call.key(static_cast<size_t>(&read.keys[i] - call.argv.data()));
    GroupSource& source = sources.emplace_back(GroupSource{key, FindToRead(call, key), {}});
    bool refused;
    const std::optional<Stream> stream = AsStream(call, source.entry, &refused);
    if (refused || !streams::FindGroup(call, stream, key.bytes, *read.group, " in XREADGROUP with GROUP option"))
      return;
    if (!ParseGroupStart(call, read.ids[i], &source.after)) return;
  }
  if (!streams::CheckGroupName(call, read.consumer)) return;
  ReadBudget budget(read.max_count, read.max_size);
  AllServed all;
  for (const GroupSource& source : sources) {
    if (budget.spent()) break;
    // A key may be named twice, so each turn looks at its group anew.
    const GroupRef ref{call.caller.db, source.key, *read.group};
    if (const std::optional<StreamId> from = source.after.Next()) {
      ServeHistory(call, read, ref, Stream(*source.entry), *from, &budget, &all);
    } else {
      ServeNew(call, read, ref, *source.entry, &budget, &all);
    }
  }
  if (!all.empty()) return ReplyServed(call, all);
  // Any change wakes it: if the key or the group is gone, the next run replies with the error.
  if (read.timeout_ms < 0 || !Await(call, std::nullopt, read.keys, read.timeout_ms)) return call.reply->NullArray();
  if (read.min_idle >= 0) call.waiting->awaited->retry_ms = TimeUntilClaim(call, read, sources);
}

}  // namespace skein::node
