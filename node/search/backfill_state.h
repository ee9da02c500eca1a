// Which storage shards have yet to pass their existing keys to an index. The lock of the LiveIndex guards the state.
#ifndef SKEIN_NODE_SEARCH_BACKFILL_STATE_H_
#define SKEIN_NODE_SEARCH_BACKFILL_STATE_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace skein::node {

// One scan of a storage shard, which may serve several indexes. Any thread may read it.
struct BackfillProgress {
  std::atomic<uint64_t> scanned{0}, total{0};
  std::atomic<bool> paused{false};
};

struct BackfillSummary {
  bool running = false, paused = false;
  bool rebuilds = false;  // The index is not new, but its data has been loaded or replaced.
  uint64_t scanned = 0, total = 0;
};

class BackfillState {
 public:
  BackfillState(uint32_t shards, size_t fields, bool rebuilds)
      : shards_(shards), fields_(fields), rebuilds_(rebuilds) {}

  // FT.ALTER has added fields, so every storage shard must be scanned again.
  void RequireFields(size_t fields) { fields_ = fields; }
  void Invalidate(uint32_t shard) {
    shards_[shard] = {};
    rebuilds_ = true;
  }
  // The index has missed changes. The scans that are running no longer count.
  void InvalidateAll() {
    std::ranges::fill(shards_, Shard());
    rebuilds_ = true;
  }
  bool has_begun(uint32_t shard) const { return shards_[shard].progress != nullptr; }
  void Begin(uint32_t shard, std::shared_ptr<const BackfillProgress> progress) {
    shards_[shard].progress = std::move(progress);
  }
  // Records that the shard's scan has ended, having captured `fields` fields of every document.
  void End(uint32_t shard, size_t fields) {
    if (has_begun(shard)) shards_[shard].fields = fields;
    rebuilds_ = rebuilds_ && Summary().running;
  }

  BackfillSummary Summary() const {
    BackfillSummary sum{.rebuilds = rebuilds_};
    for (const auto& [fields, progress] : shards_) {
      sum.running |= fields != fields_;
      if (progress == nullptr) continue;
      const uint64_t total = progress->total;
      sum.paused |= progress->paused;
      sum.total += total;
      sum.scanned += std::min<uint64_t>(progress->scanned, total);
    }
    return sum.running ? sum : BackfillSummary();
  }

 private:
  struct Shard {
    size_t fields = 0;
    std::shared_ptr<const BackfillProgress> progress;
  };

  std::vector<Shard> shards_;
  size_t fields_;
  bool rebuilds_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_BACKFILL_STATE_H_
