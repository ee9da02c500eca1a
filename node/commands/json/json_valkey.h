// The JSON writes whose result in valkey-json differs from that in RedisJSON, for replaying Valkey's AOF and
// replication stream (docs/json.md). Valkey has accepted each command and nobody reads the reply, so that is OK or an
// error.
#ifndef SKEIN_NODE_COMMANDS_JSON_JSON_VALKEY_H_
#define SKEIN_NODE_COMMANDS_JSON_JSON_VALKEY_H_

#include "node/api/command.h"

namespace skein::node {

// The row of a JSON command, with the handler that gives valkey-json's result.
CommandSpec AsInValkeyJson(CommandSpec spec);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_JSON_JSON_VALKEY_H_
