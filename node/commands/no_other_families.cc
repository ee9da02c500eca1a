// For tests of the families that need neither sessions nor the bus: the others are empty, but for one command that
// docs/ does not know.
#include "node/commands/families.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

void Undocumented(Call& call) { call.reply->Ok(); }

constexpr CommandSpec kUndocumented[] = {OnSession("undocumented", 1, kFlagFast, 0, Undocumented)};

}  // namespace

std::vector<std::span<const CommandSpec>> NodeFamilies() { return {kUndocumented}; }

}  // namespace skein::node
