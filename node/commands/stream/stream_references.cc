// Deleting entries with regard to the consumer groups that refer to them: XDELEX, XACKDEL, and trimming.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/acknowledged_runs.h"
#include "node/commands/stream/stream.h"
#include "storage/shard/group_effects.h"
#include "storage/shard/group_search.h"
#include "storage/shard/stream_effects.h"

namespace skein::node {
namespace {

using storage::ConsumerGroup;
using storage::GroupSearch;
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
bool IsStillNeeded(Call& call, const Key& key, Stream* stream, StreamId id, const ConsumerGroup* acknowledging) {
  if (stream->groups().empty()) return false;
  bool needed = false;
  SearchGroups(*call.shard, call.caller.db, key, stream, [&](const GroupSearch& search) {
    needed = search.LowestPosition() < id || search.IsPending(id, acknowledging);
  });
  return needed;
}

// Removes these entries from the pending entries of all groups.
void DropReferences(Call& call, const Key& key, Stream stream, std::span<const StreamId> ids) {
  if (stream.groups().empty()) return;
  std::map<std::string_view, std::vector<StreamId>> held;  // a name stays where it is when its group changes
  SearchGroups(*call.shard, call.caller.db, key, &stream, [&](const GroupSearch& search) {
    for (const StreamId id : ids) {
      search.ForEachHolder({id, id}, [&](const ConsumerGroup& group) {
        held[group.name()].push_back(id);
        return true;
      });
    }
  });
  for (const auto& [name, pending] : held)
    storage::GroupAcknowledge(call.shard->context(), {call.caller.db, key, name}, pending);
}

using StreamRuns = std::vector<storage::StreamRun>;

// Finds what AcknowledgedRuns finds, but entry by entry instead of group by group. Gives up when that is slower.
std::optional<StreamRuns> ProbeAcknowledged(const Stream& stream, const GroupSearch& search, uint64_t end,
                                            uint64_t most) {
  const uint64_t groups = stream.groups().size();
  if (groups <= storage::StreamGroups::kFew || std::min(end, most) > groups) return std::nullopt;
  StreamRuns runs;
  for (uint64_t index = 0; index < end && most > 0; ++index) {
    if (index == groups) return std::nullopt;
    if (search.IsPending(stream.IdAt(index))) continue;
    if (runs.empty() || runs.back().index + runs.back().count != index) runs.push_back({index, 0});
    ++runs.back().count;
    --most;
  }
  return runs;
}

// Returns how many entries the runs have. `size`: of the stream.
uint64_t TrimRuns(Call& call, const Key& key, uint64_t size, std::span<const storage::StreamRun> runs) {
  uint64_t count = 0;
  for (const storage::StreamRun& run : runs) count += run.count;
  if (runs.size() == 1 && runs.front().index == 0) {
    storage::StreamTrim(call.shard->context(), call.caller.db, key, size - count);
  } else {
    storage::StreamTrimRuns(call.shard->context(), call.caller.db, key, runs);
  }
  return count;
}

// `group_name`: that of XACKDEL, which deletes only what it acknowledges.
void DeleteEntries(Call& call, Args words, std::optional<std::string_view> group_name) {
  const Key key = call.key(1);
  bool refused;
  std::optional<Stream> stream = streams::AsStream(call, FindToWrite(call, key), &refused);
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
  call.reply->Array(ids.size());
  std::set<StreamId> seen;
  for (const StreamId id : ids) {
    const bool repeated = !seen.insert(id).second;
    if (group != nullptr && (repeated || group->pending().Find(id) == nullptr)) {
      call.reply->Integer(kEntryNotFound);
    } else if (o.references == References::kAcknowledged && IsStillNeeded(call, key, &*stream, id, group)) {
      call.reply->Integer(kEntryStillNeeded);
    } else {
      doomed.push_back(id);
      call.reply->Integer(group != nullptr || (!repeated && stream->IndexOf(id)) ? kEntryDeleted : kEntryNotFound);
    }
  }
  if (o.references == References::kDelete) {
    DropReferences(call, key, *stream, doomed);
  } else if (group != nullptr) {
    storage::GroupAcknowledge(call.shard->context(), {call.caller.db, key, *group_name}, ids);
  }
  storage::StreamDelete(call.shard->context(), call.caller.db, key, doomed);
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

void DropReferencesToOldest(Call& call, const Key& key, Stream stream, uint64_t count) {
  std::set<std::string_view> names;
  SearchGroups(*call.shard, call.caller.db, key, &stream, [&](const GroupSearch& search) {
    search.ForEachHolder(stream.RangeOf(0, count), [&names](const ConsumerGroup& group) {
      names.insert(group.name());
      return true;
    });
  });
  for (const std::string_view name : names)
    storage::GroupAcknowledgeOldest(call.shard->context(), {call.caller.db, key, name}, count);
}

uint64_t TrimAcknowledged(Call& call, const Key& key, Stream stream, uint64_t end, uint64_t most, bool approximate) {
  constexpr uint64_t kApproximateSteps = 50'000;  // about a millisecond
  std::optional<StreamRuns> probed;
  SearchGroups(*call.shard, call.caller.db, key, &stream, [&](const GroupSearch& search) {
    end = std::min(end, stream.CountUpTo(search.LowestPosition()));
    probed = ProbeAcknowledged(stream, search, end, most);
  });
  if (probed) return TrimRuns(call, key, stream.size(), *probed);
  const AcknowledgedRuns found(stream, end, most, approximate ? kApproximateSteps : UINT64_MAX);
  TrimRuns(call, key, stream.size(), found.runs());
  storage::GroupsNotePending(call.shard->context(), call.caller.db, key, found.pending_ranges());
  return found.count();
}

}  // namespace streams
}  // namespace skein::node
