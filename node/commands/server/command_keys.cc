// COMMAND GETKEYS and GETKEYSANDFLAGS.
#include <algorithm>
#include <cstdint>
#include <vector>

#include "node/api/command.h"
#include "node/api/command_words.h"
#include "node/commands/parse.h"
#include "node/commands/server/command.h"
#include "node/commands/table.h"

namespace skein::node {
namespace {

// What the command does with the key at `position`.
uint32_t FlagsOf(const CommandSpec& spec, Args argv, uint32_t position) {
  std::optional<uint32_t> found;
  ForEachKey(spec, argv, [&](uint32_t key, uint32_t flags) {
    if (key == position && !found.has_value()) found = flags;
  });
  return found.value_or(0);
}

void GetKeys(Call& call, bool with_flags) {
  const Args argv = call.argv.subspan(2);
  const CommandSpec* spec = FindCommand(argv);
  if (spec == nullptr || (spec->parent == nullptr && !spec->subcommands.empty() && argv.size() > 1)) {
    return call.reply->Error("ERR Invalid command specified");
  }
  if (spec->keys.empty()) return call.reply->Error("ERR The command has no key arguments");
  if (!ArityOk(*spec, argv.size())) {
    return call.reply->Error("ERR Invalid number of arguments specified for command");
  }
  std::vector<uint32_t> positions;
  const auto counted = std::find_if(spec->keys.begin(), spec->keys.end(), [](const KeySpec& k) { return k.by_keynum; });
  const bool has_count = counted != spec->keys.end();
  if (!FindKeys(*spec, argv, &positions) || positions.empty() || (has_count && positions.size() < spec->keys.size())) {
    if ((spec->flags & kFlagNoMandatoryKeys) != 0) return call.reply->Array(0);
    return call.reply->Error("ERR Invalid arguments specified for command");
  }
  // Redis' specifications read a number of keys only as Redis writes it. Of one written otherwise ("+2", "02") it asks
  // the command itself, which tells no flags, and the destination last.
  int64_t count = 0;
  const bool specified = !has_count || ParseInt64(argv[counted->index + counted->keynum_index], &count);
  if (!specified) std::rotate(positions.begin(), positions.begin() + (counted - spec->keys.begin()), positions.end());
  call.reply->Array(positions.size());
  for (const uint32_t p : positions) {
    if (with_flags) call.reply->Array(2);
    call.reply->Bulk(argv[p]);
    if (with_flags) ReplyWords(*call.reply, kKeySpecFlagWords, specified ? FlagsOf(*spec, argv, p) : 0);
  }
}

}  // namespace

void RunCommandGetkeys(Call& call) { GetKeys(call, false); }

void RunCommandGetkeysandflags(Call& call) { GetKeys(call, true); }

}  // namespace skein::node
