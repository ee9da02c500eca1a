// The rows of the stream commands, and what their functions share.
#include "node/commands/stream/stream.h"

#include <algorithm>

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

constexpr uint32_t kStoresFast = kFlagWrite | kFlagDenyOom | kFlagFast;

constexpr KeySpec kXaddKey[] = {{.flags = KeySpec::kRw | KeySpec::kUpdate,
                                 .notes = "UPDATE instead of INSERT because of the optional trimming feature"}};
constexpr KeySpec kXinfoKey[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2}};
constexpr KeySpec kXreadKeys[] = {
    {.flags = KeySpec::kRo | KeySpec::kAccess, .keyword = "STREAMS", .last_key = -1, .limit = 2}};

constexpr CommandSpec kXinfoRows[] = {
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclStream, RunXinfoHelp),
    OnKeys("stream", -3, kFlagReadonly, kAclStream, RunXinfoStream, kXinfoKey),
};
constexpr auto kXinfoSubcommands = SubcommandsOf("xinfo", kXinfoRows);

constexpr CommandSpec kStreamCommands[] = {
    OnKeys("xadd", -5, kStoresFast, kAclStream, RunXadd, kXaddKey),
    OnKeys("xdel", -3, kFlagWrite | kFlagFast, kAclStream, RunXdel, kKeyRwDelete),
    Container("xinfo", kXinfoSubcommands),
    OnKeys("xlen", 2, kFlagReadonly | kFlagFast, kAclStream, RunXlen, kKeyRo),
    OnKeys("xrange", -4, kFlagReadonly, kAclStream, RunXrange, kKeyRoAccess),
    OnKeys("xread", -4, kFlagReadonly | kFlagBlocking | kFlagMovableKeys, kAclStream, RunXread, kXreadKeys),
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

bool ParseId(Call& call, std::string_view word, storage::StreamId* id, uint64_t default_sequence) {
  constexpr size_t kLongestId = 127;
  const size_t dash = word.find('-');
  id->sequence = default_sequence;
  const bool valid = word.size() <= kLongestId && ParseIdPart(word.substr(0, dash), &id->ms) &&
                     (dash == std::string_view::npos || ParseIdPart(word.substr(dash + 1), &id->sequence));
  return valid || Refuse(call, "ERR Invalid stream ID specified as stream command argument");
}

void ReplyId(Call& call, storage::StreamId id) { call.reply->Bulk(storage::StreamIdText(id).text()); }

uint64_t EntriesPerNode(const Config& config, const storage::Stream& stream) {
  if (stream.size() == 0) return 1;
  const auto limit = [](uint64_t directive) { return directive == 0 ? uint64_t{1} << 30 : directive; };
  const uint64_t average = stream.packed_bytes() / stream.size();
  return std::clamp<uint64_t>(limit(config.stream_node_max_bytes) / average, 1, limit(config.stream_node_max_entries));
}

}  // namespace streams
}  // namespace skein::node
