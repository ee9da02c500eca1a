// Deleting entries with regard to the consumer groups that refer to them: XDELEX, XACKDEL, and trimming.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"

namespace skein::node {
namespace {

using storage::ConsumerGroup;
using storage::Key;
using storage::Stream;
using storage::StreamId;
using streams::References;
using streams::Refuse;

// What XDELEX and XACKDEL reply for an ID.
constexpr int kEntryNotFound = -1, kEntryDeleted = 1, kEntryStillNeeded = 2;

struct DeleteOptions {
  std::optional<References> references;
  Args ids;
};

// `words`: "[KEEPREF | DELREF | ACKED] IDS numids id ...", in any order.
bool ParseDeleteOptions(Call& call, Args words, DeleteOptions* o) {
  while (!words.empty()) {
    if (streams::TakeReferences(&words, &o->references)) continue;
    if (words.size() < 2 || !IsWord(words[0], "ids")) return Refuse(call, "ERR syntax error");
    int64_t count;
    if (!ParseInt64(words[1], &count) || count < 1) return Refuse(call, "ERR Number of IDs must be a positive integer");
    if (static_cast<uint64_t>(count) > words.size() - 2) {
      return Refuse(call, "ERR The `numids` parameter must match the number of arguments");
    }
    o->ids = words.subspan(2, static_cast<size_t>(count));
    words = words.subspan(2 + o->ids.size());
  }
  return !o->ids.empty() || Refuse(call, "ERR IDS option is required");
}

// Whether a group has yet to read or to acknowledge the entry. `acknowledging` is about to do the latter.
bool IsStillNeeded(const Stream& stream, StreamId id, const ConsumerGroup* acknowledging = nullptr) {
  bool needed = false;
  stream.groups().ForEachFrom({}, [&](const ConsumerGroup& group) {
    needed = group.position().last_id < id || (&group != acknowledging && group.pending().Find(id) != nullptr);
    return !needed;
  });
  return needed;
}

// Removes pending entries from every group. `choose` gives a group's.
void DropReferences(Call& call, const Key& key, const Stream& stream,
                    absl::FunctionRef<std::vector<StreamId>(const ConsumerGroup&)> choose) {
  std::vector<std::pair<std::string, std::vector<StreamId>>> chosen;
  stream.groups().ForEach([&](const ConsumerGroup& group) { chosen.emplace_back(group.name(), choose(group)); });
  for (const auto& [name, ids] : chosen) call.shard->GroupAcknowledge({call.caller.db, key, name}, ids);
}

// The IDs of the entries [first, last).
std::vector<StreamId> IdsBetween(const Stream& stream, uint64_t first, uint64_t last) {
  std::vector<StreamId> ids;
  ids.reserve(last - first);
  stream.ForEach(first, last, [&ids](const storage::StreamEntry& entry) { ids.push_back(entry.id()); });
  return ids;
}

// Removes from ascending `ids` those that are pending in the group.
void RemovePending(const ConsumerGroup& group, std::vector<StreamId>* ids) {
  if (ids->empty()) return;
  auto kept = ids->begin(), at = kept;
  group.pending().ForEachFrom(ids->front(), [&](const storage::PendingEntry& entry) {
    while (at != ids->end() && *at < entry.key()) *kept++ = *at++;
    if (at != ids->end() && *at == entry.key()) ++at;
    return at != ids->end();
  });
  ids->erase(kept, at);
}

// `group_name`: that of XACKDEL, which deletes only what it acknowledges.
void DeleteEntries(Call& call, Args words, std::optional<std::string_view> group_name) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = streams::AsStream(call, FindToWrite(call, key), &refused);
  DeleteOptions o;
  if (refused || !ParseDeleteOptions(call, words, &o)) return;
  const ConsumerGroup* const group = stream && group_name ? stream->groups().Find(*group_name) : nullptr;
  if (!stream || (group_name && group == nullptr)) {
    call.reply->Array(o.ids.size());
    for (size_t i = 0; i < o.ids.size(); ++i) call.reply->Integer(kEntryNotFound);
    return;
  }
  std::vector<StreamId> ids, doomed;
  for (const std::string_view word : o.ids) {
    if (!streams::ParseId(call, word, &ids.emplace_back())) return;
  }
  if (!MayLogNew(call, stream->groups().empty() ? storage::kStreamLevel : storage::kGroupLevel)) return;
  call.reply->Array(ids.size());
  std::set<StreamId> seen;
  for (const StreamId id : ids) {
    const bool repeated = !seen.insert(id).second;
    if (group != nullptr && (repeated || group->pending().Find(id) == nullptr)) {
      call.reply->Integer(kEntryNotFound);
    } else if (o.references == References::kAcknowledged && IsStillNeeded(*stream, id, group)) {
      call.reply->Integer(kEntryStillNeeded);
    } else {
      doomed.push_back(id);
      call.reply->Integer(group != nullptr || (!repeated && stream->IndexOf(id)) ? kEntryDeleted : kEntryNotFound);
    }
  }
  if (o.references == References::kDelete) {
    DropReferences(call, key, *stream, [&doomed](const ConsumerGroup&) { return doomed; });
  } else if (group != nullptr) {
    call.shard->GroupAcknowledge({call.caller.db, key, *group_name}, ids);
  }
  call.shard->StreamDelete(call.caller.db, key, doomed);
}

}  // namespace

void RunXdelex(Call& call) { DeleteEntries(call, call.argv.subspan(2), std::nullopt); }
void RunXackdel(Call& call) { DeleteEntries(call, call.argv.subspan(3), call.argv[2]); }

namespace streams {

bool TakeReferences(Args* words, std::optional<References>* references) {
  if (references->has_value()) return false;
  if (IsWord(words->front(), "keepref")) *references = References::kKeep;
  if (IsWord(words->front(), "delref")) *references = References::kDelete;
  if (IsWord(words->front(), "acked")) *references = References::kAcknowledged;
  if (references->has_value()) *words = words->subspan(1);
  return references->has_value();
}

void DropReferencesToOldest(Call& call, const Key& key, const Stream& stream, uint64_t count) {
  const StreamId lowest = stream.lowest_id(), highest = stream.At(count - 1).id();
  DropReferences(call, key, stream, [&](const ConsumerGroup& group) {
    std::vector<StreamId> ids;
    group.pending().ForEachFrom(lowest, [&](const storage::PendingEntry& entry) {
      if (entry.key() > highest) return false;
      if (stream.IndexOf(entry.key())) ids.push_back(entry.key());
      return true;
    });
    return ids;
  });
}

uint64_t TrimAcknowledged(Call& call, const Key& key, const Stream& stream, uint64_t end, uint64_t most) {
  stream.groups().ForEach(
      [&](const ConsumerGroup& group) { end = std::min(end, stream.FirstUnread(group.position())); });
  // The oldest entries are cut off in one piece, up to the first one that is pending.
  uint64_t oldest = std::min(end, most);
  const StreamId lowest = stream.lowest_id();
  stream.groups().ForEach([&](const ConsumerGroup& group) {
    group.pending().ForEachFrom(lowest, [&](const storage::PendingEntry& entry) {
      const std::optional<uint64_t> index = stream.IndexOf(entry.key());
      if (index) oldest = std::min(oldest, *index);
      return !index;
    });
  });
  std::vector<StreamId> later;
  constexpr uint64_t kBatch = 256;
  for (uint64_t index = oldest; index < end && oldest + later.size() < most; index += kBatch) {
    std::vector<StreamId> ids = IdsBetween(stream, index, std::min(index + kBatch, end));
    stream.groups().ForEach([&ids](const ConsumerGroup& group) { RemovePending(group, &ids); });
    ids.resize(std::min<uint64_t>(ids.size(), most - oldest - later.size()));
    later.insert(later.end(), ids.begin(), ids.end());
  }
  if (later.empty()) {
    call.shard->StreamTrim(call.caller.db, key, stream.size() - oldest);
    return oldest;
  }
  // One effect, so that there is one event.
  stream.ForEach(0, oldest, [&later](const storage::StreamEntry& entry) { later.push_back(entry.id()); });
  return call.shard->StreamTrimEntries(call.caller.db, key, later);
}

}  // namespace streams
}  // namespace skein::node
