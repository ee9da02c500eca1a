// The rows of the stream commands, and what their functions share.
#include "node/commands/stream/stream.h"

#include <algorithm>

#include "fmt/format.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"
#include "storage/base/wall_clock.h"
#include "storage/shard/group_effects.h"

namespace skein::node {
namespace {

constexpr uint32_t kStoresFast = kFlagWrite | kFlagDenyOom | kFlagFast;

constexpr KeySpec kXaddKey[] = {
    {.flags = KeySpec::kRw | KeySpec::kUpdate, .notes = "MAXLEN and MINID can delete existing entries"}};
constexpr KeySpec kXackdelKey[] = {{.flags = KeySpec::kRw | KeySpec::kUpdate | KeySpec::kDelete}};
constexpr KeySpec kXinfoKey[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2}};
constexpr KeySpec kXreadKeys[] = {
    {.flags = KeySpec::kRo | KeySpec::kAccess, .keyword = "STREAMS", .last_key = -1, .limit = 2}};
constexpr KeySpec kXreadgroupKeys[] = {
    {.flags = KeySpec::kRo | KeySpec::kAccess, .keyword = "STREAMS", .index = 4, .last_key = -1, .limit = 2}};
constexpr KeySpec kXgroupInsertKey[] = {{.flags = KeySpec::kRw | KeySpec::kInsert, .index = 2}};
constexpr KeySpec kXgroupUpdateKey[] = {{.flags = KeySpec::kRw | KeySpec::kUpdate, .index = 2}};
constexpr KeySpec kXgroupDeleteKey[] = {{.flags = KeySpec::kRw | KeySpec::kDelete, .index = 2}};

constexpr CommandSpec kXgroupRows[] = {
    OnKeys("create", -5, kFlagWrite | kFlagDenyOom, kAclStream, RunXgroupCreate, kXgroupInsertKey),
    OnKeys("createconsumer", 5, kFlagWrite | kFlagDenyOom, kAclStream, RunXgroupCreateConsumer, kXgroupInsertKey),
    OnKeys("delconsumer", 5, kFlagWrite, kAclStream, RunXgroupDelConsumer, kXgroupDeleteKey),
    OnKeys("destroy", 4, kFlagWrite, kAclStream, RunXgroupDestroy, kXgroupDeleteKey),
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclStream, RunXgroupHelp),
    OnKeys("setid", -5, kFlagWrite, kAclStream, RunXgroupSetId, kXgroupUpdateKey),
};
constexpr auto kXgroupSubcommands = SubcommandsOf("xgroup", kXgroupRows);

constexpr CommandSpec kXinfoRows[] = {
    OnKeys("consumers", 4, kFlagReadonly, kAclStream, RunXinfoConsumers, kXinfoKey),
    OnKeys("groups", 3, kFlagReadonly, kAclStream, RunXinfoGroups, kXinfoKey),
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclStream, RunXinfoHelp),
    OnKeys("stream", -3, kFlagReadonly, kAclStream, RunXinfoStream, kXinfoKey),
};
constexpr auto kXinfoSubcommands = SubcommandsOf("xinfo", kXinfoRows);

constexpr CommandSpec kStreamCommands[] = {
    OnKeys("xack", -4, kFlagWrite | kFlagFast, kAclStream, RunXack, kKeyRwUpdate),
    OnKeys("xackdel", -6, kFlagWrite | kFlagFast, kAclStream, RunXackdel, kXackdelKey),
    OnKeys("xadd", -5, kStoresFast, kAclStream, RunXadd, kXaddKey),
    OnKeys("xautoclaim", -6, kFlagWrite | kFlagFast, kAclStream, RunXautoclaim, kKeyRwDelete),
    OnKeys("xcfgset", -2, kFlagWrite | kFlagFast, kAclStream, RunXcfgset, kKeyRwUpdate),
    OnKeys("xclaim", -6, kFlagWrite | kFlagFast, kAclStream, RunXclaim, kKeyRwUpdate),
    OnKeys("xdel", -3, kFlagWrite | kFlagFast, kAclStream, RunXdel, kKeyRwDelete),
    OnKeys("xdelex", -5, kFlagWrite | kFlagFast, kAclStream, RunXdelex, kKeyRwDelete),
    Container("xgroup", kXgroupSubcommands),
    Container("xinfo", kXinfoSubcommands),
    OnKeys("xlen", 2, kFlagReadonly | kFlagFast, kAclStream, RunXlen, kKeyRo),
    OnKeys("xnack", -7, kFlagWrite | kFlagFast, kAclStream, RunXnack, kKeyRwUpdate),
    OnKeys("xpending", -3, kFlagReadonly, kAclStream, RunXpending, kKeyRoAccess),
    OnKeys("xrange", -4, kFlagReadonly, kAclStream, RunXrange, kKeyRoAccess),
    OnKeys("xread", -4, kFlagReadonly | kFlagBlocking | kFlagMovableKeys, kAclStream, RunXread, kXreadKeys),
    OnKeys("xreadgroup", -7, kFlagWrite | kFlagBlocking | kFlagMovableKeys, kAclStream, RunXreadgroup, kXreadgroupKeys),
    OnKeys("xrevrange", -4, kFlagReadonly, kAclStream, RunXrevrange, kKeyRoAccess),
    OnKeys("xsetid", -3, kStoresFast, kAclStream, RunXsetid, kKeyRwUpdate),
    OnKeys("xtrim", -4, kFlagWrite, kAclStream, RunXtrim, kKeyRwDelete),
};

// Redis allows white space, a plus sign and zeros before the digits.
bool ParseIdPart(std::string_view text, uint64_t* number) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\n\v\f\r"), text.size()));
  if (text.starts_with('+')) text.remove_prefix(1);
  return !text.empty() && ParseUint64(text, number);
}

}  // namespace

std::span<const CommandSpec> StreamCommands() { return kStreamCommands; }

namespace streams {

using storage::Stream;
using storage::StreamEntry;
using storage::StreamId;

std::optional<storage::Stream> AsStream(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kStream;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return storage::Stream(*entry);
}

bool Refuse(Call& call, std::string_view error) {
  call.reply->Error(error);
  return false;
}

bool ParseNumber(Call& call, std::string_view word, int64_t* number) {
  if (ParseInt64(word, number)) return true;
  call.reply->NotAnInteger();
  return false;
}

bool IsId(std::string_view word, StreamId* id, uint64_t default_sequence) {
  constexpr size_t kLongestId = 127;
  const size_t dash = word.find('-');
  id->sequence = default_sequence;
  return word.size() <= kLongestId && ParseIdPart(word.substr(0, dash), &id->ms) &&
         (dash == std::string_view::npos || ParseIdPart(word.substr(dash + 1), &id->sequence));
}

bool ParseId(Call& call, std::string_view word, StreamId* id, uint64_t default_sequence) {
  return IsId(word, id, default_sequence) || Refuse(call, "ERR Invalid stream ID specified as stream command argument");
}

bool ParseBound(Call& call, std::string_view word, bool upper, StreamId* id) {
  if (word == "-" || word == "+") {
    *id = word == "-" ? StreamId() : StreamId::Max();
    return true;
  }
  const bool excluded = word.starts_with('(');
  if (!ParseId(call, word.substr(excluded ? 1 : 0), id, upper ? UINT64_MAX : 0)) return false;
  if (!excluded) return true;
  const std::optional<StreamId> inside = upper ? id->Previous() : id->Next();
  if (!inside)
    return Refuse(call, upper ? "ERR invalid end ID for the interval" : "ERR invalid start ID for the interval");
  *id = *inside;
  return true;
}

bool RefuseSubcommand(Call& call, std::string_view container) {
  return Refuse(call, fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.",
                                  call.argv[1], container));
}

void ReplyId(Call& call, StreamId id) { call.reply->Bulk(storage::StreamIdText(id).text()); }

void ReplyEntry(Call& call, const StreamEntry& entry, size_t more) {
  call.reply->Array(2 + more);
  ReplyId(call, entry.id());
  call.reply->Array(entry.words());
  entry.ForEachPair([&call](std::string_view field, std::string_view value) {
    call.reply->Bulk(field);
    call.reply->Bulk(value);
  });
}

void ReplyEntries(Call& call, const Stream& stream, uint64_t first, uint64_t last, int64_t most, Order order) {
  const uint64_t count = most > 0 ? std::min(last - first, static_cast<uint64_t>(most)) : last - first;
  call.reply->Array(count);
  const auto reply = [&call](const StreamEntry& entry) { ReplyEntry(call, entry); };
  if (order == Order::kNewestFirst) return stream.ForEachBackwards(last - count, last, reply);
  stream.ForEach(first, first + count, reply);
}

const storage::ConsumerGroup* FindGroup(Call& call, const std::optional<Stream>& stream, std::string_view key,
                                        std::string_view name, std::string_view suffix) {
  const storage::ConsumerGroup* const group = stream ? stream->groups().Find(name) : nullptr;
  if (group == nullptr)
    Refuse(call, fmt::format("NOGROUP No such key '{}' or consumer group '{}'{}", key, name, suffix));
  return group;
}

const storage::ConsumerGroup* FindSubcommandGroup(Call& call, const Stream& stream) {
  const storage::ConsumerGroup* const group = stream.groups().Find(call.argv[3]);
  if (group != nullptr) return group;
  Refuse(call, fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", call.argv[3], call.argv[2]));
  return nullptr;
}

bool CheckGroupName(Call& call, std::string_view name) {
  return storage::SharedName::Fits(name) || Refuse(call, "ERR the name of a group or consumer must be below 4 GiB");
}

void SeeConsumer(Call& call, const storage::GroupRef& ref, const storage::ConsumerGroup& group, std::string_view name) {
  if (group.consumers().Find(name) != nullptr)
    return storage::GroupTouchConsumer(call.shard->context(), ref, name, GroupClock(call));
  storage::GroupPutConsumer(call.shard->context(), ref, name, {.seen = GroupClock(call)}, {});
}

storage::UnixMillis GroupClock(const Call& call) {
  // An imported AOF runs at time 0, so that no key expires. Its delivery times must not be clamped to that.
  return call.shard->now() != 0 ? call.shard->now() : storage::WallClock();
}

int64_t Elapsed(storage::UnixMillis then, storage::UnixMillis now) {
  return now - std::clamp<storage::UnixMillis>(then, 0, now);
}

uint64_t EntriesPerNode(const Config& config, const storage::Stream& stream) {
  if (stream.size() == 0) return 1;
  const auto limit = [](uint64_t directive) { return directive == 0 ? uint64_t{1} << 30 : directive; };
  const uint64_t average = stream.packed_bytes() / stream.size();
  return std::clamp<uint64_t>(limit(config.stream_node_max_bytes) / average, 1, limit(config.stream_node_max_entries));
}

}  // namespace streams
}  // namespace skein::node
