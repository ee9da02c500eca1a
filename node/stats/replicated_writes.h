// Reports the writes that a replica applies to INFO commandstats and MONITOR. Loop thread only.
#ifndef SKEIN_NODE_STATS_REPLICATED_WRITES_H_
#define SKEIN_NODE_STATS_REPLICATED_WRITES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "node/stats/command_meter.h"
#include "storage/shard/shard.h"

namespace skein::node {

class ReplicatedWrites {
 public:
  explicit ReplicatedWrites(CommandMeter* meter) : meter_(meter) {}

  // The address that monitors see.
  void SetPrimary(std::string_view host, uint16_t port);

  // For a batch of records from a Skein primary, which is applied next. Each effect counts as the closest command.
  storage::Shard::OnApplied ForRecords(uint32_t shard);

  // Before and after a command from a Redis or Valkey primary, which may overwrite its arguments.
  void BeginCommand(uint32_t db, Args argv);
  void EndCommand();

 private:
  void OnEffect(const storage::EffectRow& row, const storage::AppliedEffect& effect);
  void Count(CommandInfo* info);

  CommandMeter* const meter_;
  std::string primary_ = "?:0";
  absl::flat_hash_map<const storage::EffectRow*, CommandInfo*> commands_;
  CommandInfo* running_ = nullptr;
  uint64_t began_ = 0;  // ReadCycles
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_REPLICATED_WRITES_H_
