// The commands on a group's pending entries: XACK, XPENDING, XCLAIM, XAUTOCLAIM, XNACK.
#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "fmt/format.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"
#include "storage/shard/group_effects.h"

namespace skein::node {
namespace {

using storage::Consumer;
using storage::ConsumerGroup;
using storage::Delivery;
using storage::Key;
using storage::PendingEntry;
using storage::Stream;
using storage::StreamId;
using storage::UnixMillis;
using streams::Elapsed;
using streams::ParseBound;
using streams::ParseNumber;
using streams::Refuse;
using streams::ReplyId;

// The group that the second argument names. Null: the reply is an error.
const ConsumerGroup* FindNamedGroup(Call& call, const Key& key, std::optional<Stream>* stream) {
  bool refused;
  *stream = streams::AsStream(call, FindToRead(call, key), &refused);
  return refused ? nullptr : streams::FindGroup(call, *stream, key.bytes, call.argv[2]);
}

// ---- XPENDING

struct PendingRange {
  int64_t min_idle = 0;
  StreamId lowest, highest;
  int64_t count = 0;
  std::optional<std::string_view> consumer;
};

// `words`: "[IDLE min-idle] start end count [consumer]". As in Redis, a few words more are ignored.
bool ParsePendingRange(Call& call, Args words, PendingRange* range) {
  if (words.size() < 3 || words.size() > 6) return Refuse(call, "ERR syntax error");
  if (IsWord(words[0], "idle")) {
    if (!ParseNumber(call, words[1], &range->min_idle)) return false;
    words = words.subspan(2);
    if (words.size() < 3) return Refuse(call, "ERR syntax error");
  }
  if (words.size() > 3) range->consumer = words[3];
  return ParseNumber(call, words[2], &range->count) && ParseBound(call, words[0], /*upper=*/false, &range->lowest) &&
         ParseBound(call, words[1], /*upper=*/true, &range->highest);
}

void ReplyPendingSummary(Call& call, const ConsumerGroup& group) {
  call.reply->Array(4);
  call.reply->Integer(static_cast<int64_t>(group.pending().size()));
  if (group.pending().empty()) {
    call.reply->Null();
    call.reply->Null();
    return call.reply->NullArray();
  }
  const storage::StreamIdRange bounds = group.PendingBounds();
  ReplyId(call, bounds.first);
  ReplyId(call, bounds.last);
  size_t owners = 0;
  group.consumers().ForEach([&owners](const Consumer& consumer) { owners += !consumer.pending.empty(); });
  call.reply->Array(owners);
  group.consumers().ForEach([&call](const Consumer& consumer) {
    if (consumer.pending.empty()) return;
    call.reply->Array(2);
    call.reply->Bulk(consumer.name.view());
    call.reply->BulkInteger(static_cast<int64_t>(consumer.pending.size()));
  });
}

void ReplyPendingRange(Call& call, const ConsumerGroup& group, const PendingRange& range) {
  const UnixMillis now = streams::GroupClock(call);
  absl::InlinedVector<const PendingEntry*, 16> found;
  const auto take = [&](const PendingEntry& entry) {
    if (static_cast<int64_t>(found.size()) >= range.count || entry.key() > range.highest) return false;
    if (entry.released() || Elapsed(entry.delivery.time, now) >= range.min_idle) found.push_back(&entry);
    return true;
  };
  // Released entries have the time 0, and always match.
  const UnixMillis latest = std::max<UnixMillis>(streams::IdleSince(range.min_idle, now), 0);
  const Consumer* const consumer = range.consumer ? group.consumers().Find(*range.consumer) : nullptr;
  if (!range.consumer) {
    group.ForEachPending(range.lowest, latest, take);
  } else if (consumer != nullptr) {
    consumer->pending.ForEachFrom(range.lowest, latest,
                                  [&](const storage::PendingId& one) { return take(*group.pending().Find(one.id)); });
  }
  call.reply->Array(found.size());
  for (const PendingEntry* const entry : found) {
    call.reply->Array(4);
    ReplyId(call, entry->key());
    call.reply->Bulk(entry->consumer());
    call.reply->Integer(entry->released() ? -1 : Elapsed(entry->delivery.time, now));
    call.reply->Integer(static_cast<int64_t>(entry->delivery.count));
  }
}

// ---- XCLAIM and XAUTOCLAIM

struct ClaimOptions {
  int64_t min_idle = 0;
  UnixMillis time = 0;       // of the new delivery
  int64_t retry_count = -1;  // below 0: the delivery is counted, unless just_id
  bool force = false;        // entries that are not pending are claimed too
  bool just_id = false;
  StreamId last_id;  // the group's is raised to this
};

// Decides what one command claims, and then applies it and replies.
class Claim {
 public:
  Claim(Call& call, const Stream& stream, const ConsumerGroup& group, const ClaimOptions& options)
      : call_(call), stream_(stream), group_(group), options_(options), now_(streams::GroupClock(call)) {}

  // `before`: the entry's last delivery, or null if it is not pending. Returns its new one, if it is claimed.
  std::optional<Delivery> Consider(StreamId id, const Delivery* before, bool released) {
    if (before == nullptr && !options_.force) return std::nullopt;
    const std::optional<uint64_t> index = stream_.IndexOf(id);
    if (!index && before != nullptr) deleted_.push_back(id);
    if (!index) return std::nullopt;
    if (before != nullptr && !released && Elapsed(before->time, now_) < options_.min_idle) return std::nullopt;
    const Delivery last = before == nullptr ? Delivery{id, 0, 1} : *before;
    uint64_t count = options_.just_id ? last.count : last.NextCount();
    if (options_.retry_count >= 0) count = static_cast<uint64_t>(options_.retry_count);
    indexes_.push_back(*index);
    return claimed_.emplace_back(Delivery{id, options_.time, count});
  }
  // How many entries were claimed, or dropped because the stream no longer has them.
  size_t size() const { return claimed_.size() + deleted_.size(); }

  // The group must not be read afterwards.
  void Apply(const Key& key) {
    const storage::GroupRef ref{call_.caller.db, key, call_.argv[2]};
    const std::string_view consumer = call_.argv[3];
    const storage::GroupPosition position = group_.position();
    if (options_.last_id > position.last_id) {
      storage::GroupRead(call_.shard->context(), ref, consumer, now_, {options_.last_id, position.entries_read}, {});
    } else if (claimed_.empty()) {
      streams::SeeConsumer(call_, ref, group_, consumer);
    }
    if (!claimed_.empty()) storage::GroupPutConsumer(call_.shard->context(), ref, consumer, {now_, now_}, claimed_);
    if (!deleted_.empty()) storage::GroupAcknowledge(call_.shard->context(), ref, deleted_);
  }
  void ReplyClaimed() const {
    call_.reply->Array(claimed_.size());
    for (size_t i = 0; i < claimed_.size(); ++i) {
      options_.just_id ? ReplyId(call_, claimed_[i].id) : streams::ReplyEntry(call_, stream_.At(indexes_[i]));
    }
  }
  void ReplyDeleted() const {
    call_.reply->Array(deleted_.size());
    for (const StreamId id : deleted_) ReplyId(call_, id);
  }

 private:
  Call& call_;
  const Stream& stream_;
  const ConsumerGroup& group_;
  const ClaimOptions& options_;
  const UnixMillis now_;
  absl::InlinedVector<Delivery, 16> claimed_;
  absl::InlinedVector<uint64_t, 16> indexes_;  // of the claimed entries in the stream
  std::vector<StreamId> deleted_;
};

bool ParseClaimNumber(Call& call, std::string_view word, std::string_view option, int64_t* number) {
  return ParseInt64(word, number) || Refuse(call, fmt::format("ERR Invalid {} option argument for XCLAIM", option));
}

bool ParseClaimOptions(Call& call, Args words, ClaimOptions* o) {
  const UnixMillis now = streams::GroupClock(call);
  o->time = now;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    const bool more = i + 1 < words.size();
    if (IsWord(word, "force")) {
      o->force = true;
    } else if (IsWord(word, "justid")) {
      o->just_id = true;
    } else if (more && IsWord(word, "idle")) {
      int64_t idle;
      if (!ParseClaimNumber(call, words[++i], "IDLE", &idle)) return false;
      o->time = now - std::max<int64_t>(idle, 0);
    } else if (more && IsWord(word, "time")) {
      if (!ParseClaimNumber(call, words[++i], "TIME", &o->time)) return false;
    } else if (more && IsWord(word, "retrycount")) {
      if (!ParseClaimNumber(call, words[++i], "RETRYCOUNT", &o->retry_count)) return false;
    } else if (more && IsWord(word, "lastid")) {
      if (!streams::ParseId(call, words[++i], &o->last_id)) return false;
    } else {
      return Refuse(call, fmt::format("ERR Unrecognized XCLAIM option '{}'", word));
    }
  }
  // The client's clock may differ from ours, so an impossible time is not an error.
  if (o->time < 0 || o->time > now) o->time = now;
  return true;
}

// How many pending entries XAUTOCLAIM examines for each one that it may claim.
constexpr int64_t kAttemptsPerClaim = 10;

bool ParseAutoclaim(Call& call, ClaimOptions* o, StreamId* start, int64_t* count) {
  constexpr int64_t kMostCount = INT64_MAX / 16;  // as in Redis
  if (!ParseInt64(call.argv[4], &o->min_idle)) return Refuse(call, "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  if (!ParseBound(call, call.argv[5], /*upper=*/false, start)) return false;
  for (size_t i = 6; i < call.argv.size(); ++i) {
    if (i + 1 < call.argv.size() && IsWord(call.argv[i], "count")) {
      if (!ParseInt64(call.argv[++i], count) || *count < 1 || *count > kMostCount) {
        return Refuse(call, "ERR COUNT must be > 0");
      }
    } else if (IsWord(call.argv[i], "justid")) {
      o->just_id = true;
    } else {
      return Refuse(call, "ERR syntax error");
    }
  }
  return true;
}

// ---- XNACK

struct NackOptions {
  // What becomes of the delivery count: it goes down by one, stays, or is set to the highest.
  enum class Mode : uint8_t { kSilent, kFail, kFatal } mode = Mode::kFail;
  int64_t retry_count = -1;  // overrides the mode, unless it is -1
  bool force = false;        // entries that are not pending are released too
  Args ids;

  uint64_t CountAfter(uint64_t count) const {
    if (retry_count >= 0) return static_cast<uint64_t>(retry_count);
    if (mode == Mode::kFatal) return Delivery::kMostCount;
    return mode == Mode::kSilent && count > 0 ? count - 1 : count;
  }
};

bool ParseNack(Call& call, NackOptions* o) {
  if (IsWord(call.argv[3], "silent")) {
    o->mode = NackOptions::Mode::kSilent;
  } else if (IsWord(call.argv[3], "fatal")) {
    o->mode = NackOptions::Mode::kFatal;
  } else if (!IsWord(call.argv[3], "fail")) {
    return Refuse(call, "ERR mode must be SILENT, FAIL, or FATAL");
  }
  for (size_t i = 4; i < call.argv.size(); ++i) {
    const size_t more = call.argv.size() - i - 1;
    if (more > 0 && IsWord(call.argv[i], "ids")) {
      int64_t count;
      if (!ParseInt64(call.argv[++i], &count) || count < 1 || count > INT32_MAX) {
        return Refuse(call, "ERR numids must be a positive integer");
      }
      if (static_cast<uint64_t>(count) >= more) return Refuse(call, "ERR number of IDs doesn't match numids");
      o->ids = call.argv.subspan(i + 1, static_cast<size_t>(count));
      i += o->ids.size();
    } else if (more > 0 && IsWord(call.argv[i], "retrycount")) {
      if (!ParseNumber(call, call.argv[++i], &o->retry_count)) return false;
      if (o->retry_count < 0) return Refuse(call, "ERR Invalid RETRYCOUNT value, must be >= 0");
    } else if (IsWord(call.argv[i], "force")) {
      o->force = true;
    } else {
      return Refuse(call, fmt::format("ERR Unrecognized XNACK option '{}'", call.argv[i]));
    }
  }
  return !o->ids.empty() || Refuse(call, "ERR syntax error, expected IDS keyword");
}

}  // namespace

void RunXack(Call& call) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = streams::AsStream(call, FindToRead(call, key), &refused);
  if (refused) return;
  if (!stream || stream->groups().Find(call.argv[2]) == nullptr) return call.reply->Integer(0);
  absl::InlinedVector<StreamId, 16> ids;
  for (const std::string_view word : call.argv.subspan(3)) {
    if (!streams::ParseId(call, word, &ids.emplace_back())) return;
  }
  call.reply->Integer(
      static_cast<int64_t>(storage::GroupAcknowledge(call.shard->context(), {call.caller.db, key, call.argv[2]}, ids)));
}

void RunXpending(Call& call) {
  const bool summary = call.argv.size() == 3;
  PendingRange range;
  if (!summary && !ParsePendingRange(call, call.argv.subspan(3), &range)) return;
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindNamedGroup(call, call.key(1), &stream);
  if (group != nullptr) summary ? ReplyPendingSummary(call, *group) : ReplyPendingRange(call, *group, range);
}

void RunXclaim(Call& call) {
  const Key key = call.key(1);
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindNamedGroup(call, key, &stream);
  if (group == nullptr) return;
  ClaimOptions o;
  if (!ParseInt64(call.argv[4], &o.min_idle)) return call.reply->Error("ERR Invalid min-idle-time argument for XCLAIM");
  Args words = call.argv.subspan(5);
  absl::InlinedVector<StreamId, 16> ids;
  for (StreamId id; !words.empty() && streams::IsId(words[0], &id); words = words.subspan(1)) ids.push_back(id);
  if (!ParseClaimOptions(call, words, &o) || !streams::CheckGroupName(call, call.argv[3])) return;
  Claim claim(call, *stream, *group, o);
  std::map<StreamId, Delivery> earlier;  // an ID that is repeated is claimed again
  for (const StreamId& id : ids) {
    const auto repeated = earlier.find(id);
    const PendingEntry* const pending = group->pending().Find(id);
    const Delivery* const before = repeated != earlier.end() ? &repeated->second
                                   : pending != nullptr      ? &pending->delivery
                                                             : nullptr;
    const std::optional<Delivery> delivery =
        claim.Consider(id, before, repeated == earlier.end() && pending != nullptr && pending->released());
    if (delivery && &id != &ids.back()) earlier[id] = *delivery;
  }
  claim.Apply(key);
  claim.ReplyClaimed();
}

void RunXautoclaim(Call& call) {
  ClaimOptions o;
  o.time = streams::GroupClock(call);
  StreamId start;
  int64_t count = 100;
  if (!ParseAutoclaim(call, &o, &start, &count)) return;
  const Key key = call.key(1);
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindNamedGroup(call, key, &stream);
  if (group == nullptr || !streams::CheckGroupName(call, call.argv[3])) return;
  Claim claim(call, *stream, *group, o);
  StreamId cursor;  // 0-0: the end was reached
  int64_t attempts = count * kAttemptsPerClaim;
  group->ForEachPending(start, INT64_MAX, [&](const PendingEntry& entry) {
    if (attempts-- == 0 || claim.size() == static_cast<size_t>(count)) {
      cursor = entry.key();
      return false;
    }
    claim.Consider(entry.key(), &entry.delivery, entry.released());
    return true;
  });
  claim.Apply(key);
  call.reply->Array(3);
  ReplyId(call, cursor);
  claim.ReplyClaimed();
  claim.ReplyDeleted();
}

void RunXnack(Call& call) {
  const Key key = call.key(1);
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindNamedGroup(call, key, &stream);
  NackOptions o;
  if (group == nullptr || !ParseNack(call, &o)) return;
  std::vector<Delivery> released;
  std::map<StreamId, uint64_t> counts;  // an ID that is repeated is released again
  for (const std::string_view word : o.ids) {
    StreamId id;
    if (!streams::ParseId(call, word, &id)) return;
    const PendingEntry* const pending = group->pending().Find(id);
    if (pending == nullptr && !(o.force && stream->IndexOf(id))) continue;
    uint64_t& count = counts.try_emplace(id, pending == nullptr ? 0 : pending->delivery.count).first->second;
    count = o.CountAfter(count);
    released.push_back({id, 0, count});
  }
  storage::GroupRelease(call.shard->context(), {call.caller.db, key, call.argv[2]}, released);
  call.reply->Integer(static_cast<int64_t>(released.size()));
}

}  // namespace skein::node
