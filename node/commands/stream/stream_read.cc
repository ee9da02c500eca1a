// The commands that read a stream: XLEN, XRANGE, XREVRANGE, XREAD, XINFO.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/commands/await.h"
#include "node/commands/help.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"

namespace skein::node {
namespace {

using storage::Stream;
using storage::StreamEntry;
using storage::StreamId;
using streams::AsStream;
using streams::ParseId;
using streams::ParseNumber;
using streams::Refuse;
using streams::ReplyId;

void ReplyEntry(Call& call, const StreamEntry& entry) {
  call.reply->Array(2);
  ReplyId(call, entry.id());
  call.reply->Array(entry.words());
  entry.ForEachPair([&call](std::string_view field, std::string_view value) {
    call.reply->Bulk(field);
    call.reply->Bulk(value);
  });
}

enum class Order : uint8_t { kOldestFirst, kNewestFirst };

// The entries [first, last); no more than `most` of them, if that is above 0.
void ReplyEntries(Call& call, const Stream& stream, uint64_t first, uint64_t last, int64_t most, Order order) {
  const uint64_t count = most > 0 ? std::min(last - first, static_cast<uint64_t>(most)) : last - first;
  call.reply->Array(count);
  const auto reply = [&call](const StreamEntry& entry) { ReplyEntry(call, entry); };
  if (order == Order::kNewestFirst) return stream.ForEachBackwards(last - count, last, reply);
  stream.ForEach(first, first + count, reply);
}

// ---- XRANGE and XREVRANGE

// One end of a range, as the outermost id that is inside.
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

void Range(Call& call, std::string_view from, std::string_view to, Order order) {
  StreamId lowest, highest;
  if (!ParseBound(call, from, /*upper=*/false, &lowest) || !ParseBound(call, to, /*upper=*/true, &highest)) return;
  int64_t count = INT64_MAX;
  for (Args words = call.argv.subspan(4); !words.empty(); words = words.subspan(2)) {
    if (words.size() < 2 || !IsWord(words[0], "count")) return call.reply->SyntaxError();
    if (!ParseNumber(call, words[1], &count)) return;
  }
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToRead(call, call.key(1)), &refused);
  if (refused) return;
  if (!stream) return call.reply->Array(0);
  if (count <= 0) return call.reply->NullArray();
  const uint64_t first = stream->CountBelow(lowest);
  ReplyEntries(call, *stream, first, std::max(first, stream->CountUpTo(highest)), count, order);
}

// ---- XREAD

struct ReadWords {
  int64_t count = 0;        // 0 or less: all
  int64_t timeout_ms = -1;  // -1: it does not wait
  Args keys, ids;
};

bool ParseMilliseconds(Call& call, std::string_view word, int64_t* timeout_ms) {
  if (!ParseInt64(word, timeout_ms)) return Refuse(call, "ERR timeout is not an integer or out of range");
  if (*timeout_ms < 0) return Refuse(call, "ERR timeout is negative");
  return *timeout_ms <= INT64_MAX / 2 || Refuse(call, "ERR timeout is out of range");
}

bool ParseRead(Call& call, ReadWords* read) {
  for (Args words = call.argv.subspan(1); !words.empty(); words = words.subspan(2)) {
    const size_t more = words.size() - 1;
    if (more > 0 && IsWord(words[0], "block")) {
      if (!ParseMilliseconds(call, words[1], &read->timeout_ms)) return false;
    } else if (more > 0 && IsWord(words[0], "count")) {
      if (!ParseNumber(call, words[1], &read->count)) return false;
    } else if (more > 0 && IsWord(words[0], "streams")) {
      read->keys = words.subspan(1, more / 2);
      read->ids = words.last(more / 2);
      if (more % 2 == 0) return true;
      return Refuse(call,
                    "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified.");
    } else if (more > 1 && IsWord(words[0], "group")) {
      return Refuse(call, "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.");
    } else if (IsWord(words[0], "noack")) {
      return Refuse(call, "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.");
    } else {
      break;
    }
  }
  return Refuse(call, "ERR syntax error");
}

// The id after which the key with this number is read. "$" keeps the meaning that it had when the wait began.
bool ParseStart(Call& call, const ReadWords& read, size_t number, StreamId last_id, StreamId* after) {
  const std::string_view word = read.ids[number];
  if (word == ">") {
    return Refuse(
        call, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
  }
  if (word != "$") return ParseId(call, word, after);
  const bool again = call.waiting != nullptr && !call.waiting->after.empty();
  *after = again ? call.waiting->after[number] : last_id;
  return true;
}

// A stream that has something for the reader, from the index `first` on.
struct Unread {
  std::string_view key;
  Stream stream;
  uint64_t first;
};

void ReplyUnread(Call& call, const std::vector<Unread>& all, int64_t count) {
  const bool as_map = call.reply->resp() == 3;
  as_map ? call.reply->Map(all.size()) : call.reply->Array(all.size());
  for (const Unread& unread : all) {
    if (!as_map) call.reply->Array(2);
    call.reply->Bulk(unread.key);
    ReplyEntries(call, unread.stream, unread.first, unread.stream.size(), count, Order::kOldestFirst);
  }
}

// ---- XINFO

// Begins the map of XINFO STREAM with what both of its forms have; `more` pairs follow.
void ReplyFigures(Call& call, const Stream& stream, size_t more) {
  const auto number = [&call](std::string_view name, uint64_t value) {
    call.reply->Bulk(name);
    call.reply->Integer(static_cast<int64_t>(value));
  };
  const auto id = [&call](std::string_view name, StreamId value) {
    call.reply->Bulk(name);
    ReplyId(call, value);
  };
  // There is no radix tree, but clients expect its figures: these are of one with a root and full nodes.
  const uint64_t per_node = streams::EntriesPerNode(*call.config, stream);
  const uint64_t nodes = (stream.size() + per_node - 1) / per_node;
  call.reply->Map(7 + more);
  number("length", stream.size());
  number("radix-tree-keys", nodes);
  number("radix-tree-nodes", nodes + 1);
  id("last-generated-id", stream.counters().last_id);
  id("max-deleted-entry-id", stream.counters().max_deleted_id);
  number("entries-added", stream.counters().entries_added);
  id("recorded-first-entry-id", stream.lowest_id());
}

// `words`: "FULL [COUNT count]".
void ReplyFullInfo(Call& call, const Stream& stream, Args words) {
  constexpr int64_t kDefaultCount = 10;
  const bool counted = words.size() == 3 && IsWord(words[1], "count");
  if (!IsWord(words[0], "full") || (words.size() > 1 && !counted)) {
    return call.reply->Error(std::string("ERR unknown subcommand or wrong number of arguments for '")
                                 .append(call.argv[1])
                                 .append("'. Try XINFO HELP."));
  }
  int64_t count = kDefaultCount;
  if (counted && !ParseNumber(call, words[2], &count)) return;
  ReplyFigures(call, stream, 2);
  call.reply->Bulk("entries");
  ReplyEntries(call, stream, 0, stream.size(), count < 0 ? kDefaultCount : count, Order::kOldestFirst);
  call.reply->Bulk("groups");
  call.reply->Array(0);
}

}  // namespace

void RunXlen(Call& call) {
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToRead(call, call.key(1)), &refused);
  if (!refused) call.reply->Integer(stream ? static_cast<int64_t>(stream->size()) : 0);
}

void RunXrange(Call& call) { Range(call, call.argv[2], call.argv[3], Order::kOldestFirst); }
void RunXrevrange(Call& call) { Range(call, call.argv[3], call.argv[2], Order::kNewestFirst); }

void RunXread(Call& call) {
  ReadWords read;
  if (!ParseRead(call, &read)) return;
  std::vector<StreamId> after(read.keys.size());
  std::vector<Unread> unread;
  for (size_t i = 0; i < read.keys.size(); ++i) {
    bool refused;
    const std::optional<Stream> stream = AsStream(call, FindToRead(call, storage::Key(read.keys[i])), &refused);
    if (refused || !ParseStart(call, read, i, stream ? stream->counters().last_id : StreamId(), &after[i])) return;
    if (!stream) continue;
    const uint64_t first = stream->CountUpTo(after[i]);
    if (first < stream->size()) unread.push_back({read.keys[i], *stream, first});
  }
  if (!unread.empty()) return ReplyUnread(call, unread, read.count);
  if (read.timeout_ms < 0 || !Await(call, storage::ValueType::kStream, read.keys, read.timeout_ms, std::move(after))) {
    call.reply->NullArray();
  }
}

void RunXinfoStream(Call& call) {
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToRead(call, call.key(2)), &refused);
  if (refused) return;
  if (!stream) return call.reply->NoSuchKey();
  if (call.argv.size() > 3) return ReplyFullInfo(call, *stream, call.argv.subspan(3));
  ReplyFigures(call, *stream, 3);
  call.reply->Bulk("groups");
  call.reply->Integer(0);
  const uint64_t size = stream->size();
  call.reply->Bulk("first-entry");
  size == 0 ? call.reply->Null() : ReplyEntry(call, stream->At(0));
  call.reply->Bulk("last-entry");
  size == 0 ? call.reply->Null() : ReplyEntry(call, stream->At(size - 1));
}

void RunXinfoHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "STREAM <key> [FULL [COUNT <count>]]",
      "    Show the counters of a stream with its first and last entry, or with <count> entries.",
  };
  ReplyHelp(call, "XINFO", kLines);
}

}  // namespace skein::node
