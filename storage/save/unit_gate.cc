#include "storage/save/unit_gate.h"

#include <latch>
#include <memory>

namespace skein::storage {

bool VisitShards(const RunOnShard& run, uint32_t shards, const std::function<bool(Shard&)>& visit) {
  const auto visited = std::make_shared<std::latch>(shards);
  std::atomic<bool> all{true};
  for (uint32_t i = 0; i < shards; ++i) {
    run(i, [visited, &all, &visit](Shard& shard) {
      if (!visit(shard)) all.store(false);
      visited->count_down();
    });
  }
  visited->wait();
  return all.load();
}

}  // namespace skein::storage
