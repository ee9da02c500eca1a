// Writes the RDB file during a shutdown. Runs on the thread that stops the node.
#ifndef SKEIN_NODE_SERVER_FINAL_SAVE_H_
#define SKEIN_NODE_SERVER_FINAL_SAVE_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "node/config/config.h"
#include "node/server/data_host.h"
#include "node/server/write_pause.h"
#include "node/shards/shard_set.h"

namespace skein::node {

class ReplicationService;

class FinalSave {
 public:
  FinalSave(DataHost* data, const ShardSet* shards) : data_(data), shards_(shards) {}

  // Pauses writes and saves, if the options or the save points require it and the data is complete. While the loops
  // run.
  absl::Status Run(const ShutdownOptions& options, const Config& config, ReplicationService& replication,
                   WritePause* pause);
  // Saves again if Run has saved and the data has changed since. After the loops have stopped.
  absl::Status RepeatIfOutdated();

 private:
  uint64_t SumOfLogEnds() const;
  absl::Status SaveAndWait();
  bool ChangedSinceSave() const;

  DataHost* const data_;
  const ShardSet* const shards_;
  std::optional<uint64_t> saved_offset_;  // SumOfLogEnds at the last successful save
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_FINAL_SAVE_H_
