// In a sharded cluster, a cursor stays on the node that has opened it, and its ID names that node.
#ifndef SKEIN_NODE_COMMANDS_SEARCH_CURSOR_RELAY_H_
#define SKEIN_NODE_COMMANDS_SEARCH_CURSOR_RELAY_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "node/commands/search/search_call.h"

namespace skein::node {

uint32_t CursorTagOf(std::string_view node_id);
// Passes FT.CURSOR to the other nodes that have the cursor's tag, and arranges for the reply. Returns `not_found` if
// there is no such node.
absl::Status RelayCursorCommand(SearchCall& context, uint64_t cursor, const absl::Status& not_found);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SEARCH_CURSOR_RELAY_H_
