// Runs a primary's commands on the node's storage shard, as the AOF importer does, and logs their effects. Nothing
// expires while they run: the primary sends a deletion when it finds that something has. With the storage shard's lock.
#ifndef SKEIN_NODE_FROM_REDIS_COMMAND_APPLIER_H_
#define SKEIN_NODE_FROM_REDIS_COMMAND_APPLIER_H_

#include <cstdint>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/from_redis/command_reader.h"
#include "node/shards/shard_host.h"
#include "node/stats/replicated_writes.h"
#include "storage/folder/options.h"
#include "storage/import/skip_log.h"
#include "storage/import/valkey_json.h"
#include "storage/keyspace/prefetcher.h"

namespace skein::node {

// Fails if this version can never run the command, whatever the data is.
using CommandCheck = absl::Status (*)(const CommandReader::Argv& argv);

class CommandApplier {
 public:
  // `options` has the node's databases and `run_command`. `db` is the database that the stream has selected.
  CommandApplier(ShardHost* host, ReplicatedWrites* writes, storage::DataSetOptions options, CommandCheck check,
                 uint32_t db, bool valkey, storage::SkipLog* skipped);

  // Prefetches the keys of some commands at the start of `in`. Returns the size of those commands.
  size_t Prefetch(std::string_view in);
  // Applies the reader's last unit as one log record. An error names the command. A transaction with an unknown
  // command or database is not applied at all.
  absl::Status Apply(CommandReader& unit);
  uint32_t db() const { return db_; }
  // Whether the primary has sent REPLCONF GETACK since the last call.
  bool TakeAckRequest() { return std::exchange(ack_requested_, false); }

 private:
  absl::Status Check(const CommandReader::Argv& argv) const;
  absl::Status Run(const CommandReader::Argv& argv);
  absl::Status RunOnData(const CommandReader::Argv& argv);

  ShardHost* const host_;
  ReplicatedWrites* const writes_;
  const std::vector<storage::Shard*> shards_;
  const storage::DataSetOptions options_;
  const CommandCheck check_;
  storage::Prefetcher prefetcher_;
  storage::SkipLog* const skipped_;
  std::set<std::string_view> warned_;  // kinds of commands whose result can differ
  const storage::JsonSource json_source_;
  storage::JsonReplay json_;
  uint32_t db_;
  bool ack_requested_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_COMMAND_APPLIER_H_
