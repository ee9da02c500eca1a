// Deleting entries with regard to the consumer groups that refer to them: XDELEX, XACKDEL, and trimming.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/acknowledged_runs.h"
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

// Effects on a group invalidate views of all groups.
std::vector<std::string> GroupNames(const Stream& stream) {
  std::vector<std::string> names;
  stream.groups().ForEach([&names](const ConsumerGroup& group) { names.emplace_back(group.name()); });
  return names;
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
    for (const std::string& name : GroupNames(*stream))
      call.shard->GroupAcknowledge({call.caller.db, key, name}, doomed);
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
  for (const std::string& name : GroupNames(stream))
    call.shard->GroupAcknowledgeOldest({call.caller.db, key, name}, count);
}

uint64_t TrimAcknowledged(Call& call, const Key& key, const Stream& stream, uint64_t end, uint64_t most,
                          bool approximate) {
  constexpr uint64_t kApproximateSteps = 50'000;  // about a millisecond
  stream.groups().ForEach(
      [&](const ConsumerGroup& group) { end = std::min(end, stream.FirstUnread(group.position())); });
  const AcknowledgedRuns found(stream, end, most, approximate ? kApproximateSteps : UINT64_MAX);
  if (found.runs().size() == 1 && found.runs().front().index == 0) {
    call.shard->StreamTrim(call.caller.db, key, stream.size() - found.count());
  } else {
    call.shard->StreamTrimRuns(call.caller.db, key, found.runs());
  }
  call.shard->GroupsNotePending(call.caller.db, key, found.pending_ranges());
  return found.count();
}

}  // namespace streams
}  // namespace skein::node
