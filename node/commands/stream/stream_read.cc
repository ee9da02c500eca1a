// The commands that read a stream: XLEN, XRANGE, XREVRANGE.
#include <algorithm>
#include <optional>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"

namespace skein::node {
namespace {

using storage::Stream;
using storage::StreamId;
using streams::AsStream;
using streams::Order;
using streams::ParseBound;
using streams::ParseNumber;
using streams::ReplyEntries;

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

}  // namespace

void RunXlen(Call& call) {
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToRead(call, call.key(1)), &refused);
  if (!refused) call.reply->Integer(stream ? static_cast<int64_t>(stream->size()) : 0);
}

void RunXrange(Call& call) { Range(call, call.argv[2], call.argv[3], Order::kOldestFirst); }
void RunXrevrange(Call& call) { Range(call, call.argv[3], call.argv[2], Order::kNewestFirst); }

}  // namespace skein::node
