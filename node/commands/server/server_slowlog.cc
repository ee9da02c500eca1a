// SLOWLOG. Each loop remembers the slow commands of its own clients; an answer joins them.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/server.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

using Entries = std::vector<SlowLogEntry>;

void WriteEntries(ReplyWriter& reply, const Entries& entries, size_t count) {
  reply.Array(count);
  for (size_t i = 0; i < count; ++i) {
    const SlowLogEntry& e = entries[i];
    reply.Array(6);
    reply.Integer(static_cast<int64_t>(e.id));
    reply.Integer(e.unix_seconds);
    reply.Integer(e.micros);
    reply.Array(e.argv.size());
    for (const std::string& arg : e.argv) reply.Bulk(arg);
    reply.Bulk(e.client_addr);
    reply.Bulk(e.client_name);
  }
}

void SlowlogGet(Call& call) {
  if (call.argv.size() > 3) return WrongArity(*call.spec, call.reply);
  int64_t count = 10;
  if (call.argv.size() == 3 && (!ParseInt64(call.argv[2], &count) || count < -1)) {
    return call.reply->Error("ERR count should be greater than or equal to -1");
  }
  // slowlog-max-len is about all loops together.
  const uint64_t longest = call.config->slowlog_max_len;
  const uint64_t wanted = count == -1 ? longest : std::min<uint64_t>(longest, static_cast<uint64_t>(count));
  // Each loop fills the element of its own.
  auto parts = std::make_shared<std::vector<Entries>>(call.node->loop_count());
  call.node->GatherLoops(
      call,
      [parts, wanted](Loop& loop) {
        const auto& entries = loop.slowlog().entries();
        const size_t n = std::min<size_t>(wanted, entries.size());
        (*parts)[loop.index()] = Entries(entries.begin(), entries.begin() + static_cast<ptrdiff_t>(n));
        return std::string();
      },
      [parts, wanted](ReplyWriter& reply, const std::vector<std::string>&) {
        Entries all;
        for (Entries& part : *parts) std::move(part.begin(), part.end(), std::back_inserter(all));
        std::stable_sort(all.begin(), all.end(), [](const SlowLogEntry& a, const SlowLogEntry& b) {
          return a.unix_seconds != b.unix_seconds ? a.unix_seconds > b.unix_seconds : a.id > b.id;
        });
        WriteEntries(reply, all, std::min<size_t>(wanted, all.size()));
      });
}

void SlowlogLen(Call& call) {
  const uint64_t longest = call.config->slowlog_max_len;
  call.node->GatherLoops(
      call, [](Loop& loop) { return std::to_string(loop.slowlog().entries().size()); },
      [longest](ReplyWriter& reply, const std::vector<std::string>& parts) {
        uint64_t sum = 0;
        for (const std::string& part : parts) sum += std::stoull(part);
        reply.Integer(static_cast<int64_t>(std::min(sum, longest)));
      });
}

void SlowlogReset(Call& call) {
  call.node->GatherLoops(
      call,
      [](Loop& loop) {
        loop.slowlog().Clear();
        return std::string();
      },
      [](ReplyWriter& reply, const std::vector<std::string>&) { reply.Ok(); });
}

void SlowlogHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "GET [<count>]",
      "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
      "    Entries are made of:",
      "    id, timestamp, time in microseconds, arguments array, client IP and port,",
      "    client name",
      "LEN",
      "    Return the length of the slowlog.",
      "RESET",
      "    Reset the slowlog.",
  };
  ReplyHelp(call, "SLOWLOG", kLines);
}

constexpr uint32_t kSlowlogFlags = kFlagAdmin | kFlagLoading | kFlagStale;
constexpr CommandSpec kSlowlogRows[] = {
    OnSession("get", -2, kSlowlogFlags, 0, SlowlogGet),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, SlowlogHelp),
    OnSession("len", 2, kSlowlogFlags, 0, SlowlogLen),
    OnSession("reset", 2, kSlowlogFlags, 0, SlowlogReset),
};
constexpr auto kSlowlogSubcommands = SubcommandsOf("slowlog", kSlowlogRows);

}  // namespace

std::span<const CommandSpec> SlowlogSubcommands() { return kSlowlogSubcommands; }

}  // namespace skein::node
