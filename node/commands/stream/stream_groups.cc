// XGROUP: creates, moves and deletes consumer groups and their consumers.
#include <algorithm>
#include <optional>

#include "node/commands/help.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"
#include "storage/shard/group_effects.h"

namespace skein::node {
namespace {

using storage::ConsumerGroup;
using storage::GroupPosition;
using storage::Key;
using storage::Stream;
using streams::CheckGroupName;
using streams::Refuse;

constexpr size_t kFirstGroupOption = 5;

// Of CREATE and SETID.
struct GroupOptions {
  bool makes_stream = false;
  int64_t entries_read = GroupPosition::kUnknown;
};

bool ParseGroupOptions(Call& call, bool creates, GroupOptions* o) {
  for (size_t i = kFirstGroupOption; i < call.argv.size(); ++i) {
    if (creates && IsWord(call.argv[i], "mkstream")) {
      o->makes_stream = true;
    } else if (i + 1 < call.argv.size() && IsWord(call.argv[i], "entriesread")) {
      if (!streams::ParseNumber(call, call.argv[++i], &o->entries_read)) return false;
      if (o->entries_read < GroupPosition::kUnknown) {
        return Refuse(call, "ERR value for ENTRIESREAD must be positive or -1");
      }
    } else {
      return streams::RefuseSubcommand(call, "XGROUP");
    }
  }
  return true;
}

// False: the key holds another type, or is missing although it is `required`.
bool FindStreamOfGroups(Call& call, const Key& key, bool required, std::optional<Stream>* stream) {
  bool refused;
  *stream = streams::AsStream(call, FindToWrite(call, key), &refused);
  if (refused) return false;
  return stream->has_value() || !required ||
         Refuse(call,
                "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the "
                "MKSTREAM option to create an empty stream automatically.");
}

// The group that must exist. Null: the reply says why it does not.
const ConsumerGroup* FindExistingGroup(Call& call, const Key& key, std::optional<Stream>* stream) {
  return FindStreamOfGroups(call, key, /*required=*/true, stream) ? streams::FindSubcommandGroup(call, **stream)
                                                                  : nullptr;
}

bool ParsePosition(Call& call, bool creates, const storage::StreamCounters& counters, const GroupOptions& o,
                   GroupPosition* position) {
  if (call.argv.size() > kFirstGroupOption + (creates ? 3 : 2)) return streams::RefuseSubcommand(call, "XGROUP");
  // A group cannot have read more entries than were ever added.
  const auto added = static_cast<int64_t>(std::min<uint64_t>(counters.entries_added, INT64_MAX));
  *position = {counters.last_id, std::min(o.entries_read, added)};
  const std::string_view id = call.argv[4];
  if (!creates && (id == "-" || id == "+")) return streams::ParseBound(call, id, /*upper=*/false, &position->last_id);
  return id == "$" || streams::ParseId(call, id, &position->last_id);
}

}  // namespace

void RunXgroupCreate(Call& call) {
  const Key key = call.key(2);
  const std::string_view name = call.argv[3];
  GroupOptions o;
  std::optional<Stream> stream;
  if (!ParseGroupOptions(call, /*creates=*/true, &o) || !FindStreamOfGroups(call, key, !o.makes_stream, &stream))
    return;
  GroupPosition position;
  if (!ParsePosition(call, /*creates=*/true, stream ? stream->counters() : storage::StreamCounters(), o, &position))
    return;
  if (stream && stream->groups().Find(name) != nullptr) {
    return call.reply->Error("BUSYGROUP Consumer Group name already exists");
  }
  if (!CheckGroupName(call, name)) return;
  storage::GroupCreate(call.shard->context(), {call.caller.db, key, name}, position);
  call.reply->Ok();
}

void RunXgroupSetId(Call& call) {
  const Key key = call.key(2);
  GroupOptions o;
  std::optional<Stream> stream;
  if (!ParseGroupOptions(call, /*creates=*/false, &o) || FindExistingGroup(call, key, &stream) == nullptr) return;
  GroupPosition position;
  if (!ParsePosition(call, /*creates=*/false, stream->counters(), o, &position)) return;
  storage::GroupSetPosition(call.shard->context(), {call.caller.db, key, call.argv[3]}, position);
  call.reply->Ok();
}

void RunXgroupDestroy(Call& call) {
  const Key key = call.key(2);
  std::optional<Stream> stream;
  if (!FindStreamOfGroups(call, key, /*required=*/true, &stream)) return;
  if (stream->groups().Find(call.argv[3]) == nullptr) return call.reply->Integer(0);
  storage::GroupDestroy(call.shard->context(), {call.caller.db, key, call.argv[3]});
  call.reply->Integer(1);
}

void RunXgroupCreateConsumer(Call& call) {
  const Key key = call.key(2);
  const std::string_view name = call.argv[4];
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindExistingGroup(call, key, &stream);
  if (group == nullptr) return;
  if (group->consumers().Find(name) != nullptr) return call.reply->Integer(0);
  if (!CheckGroupName(call, name)) return;
  streams::SeeConsumer(call, {call.caller.db, key, call.argv[3]}, *group, name);
  call.reply->Integer(1);
}

void RunXgroupDelConsumer(Call& call) {
  const Key key = call.key(2);
  std::optional<Stream> stream;
  const ConsumerGroup* const group = FindExistingGroup(call, key, &stream);
  if (group == nullptr) return;
  const storage::Consumer* const consumer = group->consumers().Find(call.argv[4]);
  if (consumer == nullptr) return call.reply->Integer(0);
  call.reply->Integer(static_cast<int64_t>(consumer->pending.size()));
  storage::GroupDeleteConsumer(call.shard->context(), {call.caller.db, key, call.argv[3]}, call.argv[4]);
}

void RunXgroupHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
      "    Create a group that reads the entries after <id>. MKSTREAM creates a missing stream.",
      "CREATECONSUMER <key> <group> <consumer>",
      "    Register a consumer before its first read.",
      "DELCONSUMER <key> <group> <consumer>",
      "    Remove a consumer together with its pending entries.",
      "DESTROY <key> <group>",
      "    Remove a group together with its consumers and pending entries.",
      "SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
      "    Move the position from which a group reads new entries.",
  };
  ReplyHelp(call, "XGROUP", kLines);
}

}  // namespace skein::node
