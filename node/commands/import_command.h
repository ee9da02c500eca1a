// Runs the commands of Redis's append-only files while a data folder is converted (storage/import/import.h), and
// those of a Redis primary (node/from_redis).
#ifndef SKEIN_NODE_COMMANDS_IMPORT_COMMAND_H_
#define SKEIN_NODE_COMMANDS_IMPORT_COMMAND_H_

#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/config/config.h"
#include "storage/shard/shard.h"

namespace skein::node {

// Runs one command on the shards of its keys; one thread at a time. What such a file holds are effects, so nothing
// expires while they run: the keys were there when the command was written. Times that are relative count from now, as
// redis-server does. If a shard has a log, the record stays open until the caller calls Shard::End.
//
// Keys of several shards: DEL, UNLINK, MSET, MSETNX and MSETEX (only written where they have succeeded) are run key
// by key, others are refused; commands on whole databases run on all of them. Errors say why the command cannot be run,
// without its name: it is not known here, it does not write, its arguments are wrong, or it answered an error.
// storage::IsUnsupportedKey holds for the error of a command whose key has a type that Skein lacks.
absl::Status RunImportedCommand(const Config& config, const std::vector<storage::Shard*>& shards, uint32_t db,
                                const std::vector<std::string_view>& argv);

// The error of RunImportedCommand for a command that this version does not know; otherwise OK.
absl::Status CheckImportedCommand(const std::vector<std::string_view>& argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_IMPORT_COMMAND_H_
