// COMMANDLOG, and SLOWLOG, which is its log of type slow.
#include <optional>
#include <string>
#include <vector>

#include "node/api/loop.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/server.h"
#include "node/stats/command_logs.h"

namespace skein::node {
namespace {

// These two write the error if they return nothing.
std::optional<size_t> ParseEntryCount(Call& call, std::string_view word) {
  int64_t count;
  if (ParseInt64(word, &count) && count >= -1) return count == -1 ? SIZE_MAX : static_cast<size_t>(count);
  call.reply->Error("ERR count should be greater than or equal to -1");
  return std::nullopt;
}

std::optional<CommandLogType> ParseLogType(Call& call, std::string_view word) {
  if (IsWord(word, "slow")) return CommandLogType::kSlow;
  if (IsWord(word, "large-request")) return CommandLogType::kLargeRequest;
  if (IsWord(word, "large-reply")) return CommandLogType::kLargeReply;
  call.reply->Error("ERR type should be one of the following: slow, large-request, large-reply");
  return std::nullopt;
}

void ReplyLogEntries(Call& call, CommandLogType type, size_t count) {
  std::vector<CommandLogEntry> entries = call.loop->command_logs().Newest(type, count);
  const Visibility reader = Visibility::Of(call);
  ReplyWriter& reply = *call.reply;
  reply.Array(entries.size());
  for (CommandLogEntry& e : entries) {
    RedactEntry(reader, &e);
    reply.Array(6);
    reply.Integer(static_cast<int64_t>(e.id));
    reply.Integer(e.unix_seconds);
    reply.Integer(e.value);
    reply.Array(e.argv.size());
    for (const std::string& arg : e.argv) reply.Bulk(arg);
    reply.Bulk(e.client_addr);
    reply.Bulk(e.client_name);
  }
}

void ReplyLogSize(Call& call, CommandLogType type) {
  call.reply->Integer(static_cast<int64_t>(call.loop->command_logs().Size(type)));
}

void ClearLog(Call& call, CommandLogType type) {
  call.loop->command_logs().Clear(type);
  call.reply->Ok();
}

void CommandlogGet(Call& call) {
  const std::optional<size_t> count = ParseEntryCount(call, call.argv[2]);
  if (!count.has_value()) return;
  if (const auto type = ParseLogType(call, call.argv[3])) ReplyLogEntries(call, *type, *count);
}

void CommandlogLen(Call& call) {
  if (const auto type = ParseLogType(call, call.argv[2])) ReplyLogSize(call, *type);
}

void CommandlogReset(Call& call) {
  if (const auto type = ParseLogType(call, call.argv[2])) ClearLog(call, *type);
}

void CommandlogHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "GET <count> (SLOW|LARGE-REQUEST|LARGE-REPLY)",
      "    Return the newest <count> entries of a log, or all if <count> is -1. An entry has an ID, a timestamp,",
      "    the duration in microseconds or the size in bytes, the arguments, and the client's address and name.",
      "LEN (SLOW|LARGE-REQUEST|LARGE-REPLY)",
      "    Count what one of the three logs holds.",
      "RESET (SLOW|LARGE-REQUEST|LARGE-REPLY)",
      "    Empty one of the three logs.",
  };
  ReplyHelp(call, "COMMANDLOG", kLines);
}

void SlowlogGet(Call& call) {
  if (call.argv.size() > 3) return WrongArity(*call.spec, call.reply);
  const std::optional<size_t> count = call.argv.size() == 3 ? ParseEntryCount(call, call.argv[2]) : 10;
  if (count.has_value()) ReplyLogEntries(call, CommandLogType::kSlow, *count);
}

void SlowlogLen(Call& call) { ReplyLogSize(call, CommandLogType::kSlow); }

void SlowlogReset(Call& call) { ClearLog(call, CommandLogType::kSlow); }

void SlowlogHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "GET [<count>]",
      "    List the newest <count> slow commands: 10 by default, or all with -1. Each has an ID, a Unix time, its",
      "    duration in microseconds, its arguments, and the client's address and name.",
      "LEN",
      "    Count the recorded slow commands.",
      "RESET",
      "    Discard the recorded slow commands.",
  };
  ReplyHelp(call, "SLOWLOG", kLines);
}

constexpr uint32_t kLogFlags = kFlagAdmin | kFlagLoading | kFlagStale;
constexpr CommandSpec kSlowlogRows[] = {
    OnSession("get", -2, kLogFlags, 0, SlowlogGet),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, SlowlogHelp),
    OnSession("len", 2, kLogFlags, 0, SlowlogLen),
    OnSession("reset", 2, kLogFlags, 0, SlowlogReset),
};
constexpr auto kSlowlogSubcommands = SubcommandsOf("slowlog", kSlowlogRows);

constexpr CommandSpec kCommandlogRows[] = {
    OnSession("get", 4, kLogFlags, 0, CommandlogGet),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, CommandlogHelp),
    OnSession("len", 3, kLogFlags, 0, CommandlogLen),
    OnSession("reset", 3, kLogFlags, 0, CommandlogReset),
};
constexpr auto kCommandlogSubcommands = SubcommandsOf("commandlog", kCommandlogRows);

}  // namespace

std::span<const CommandSpec> CommandlogSubcommands() { return kCommandlogSubcommands; }

std::span<const CommandSpec> SlowlogSubcommands() { return kSlowlogSubcommands; }

}  // namespace skein::node
