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
  bool rebuilds = false;              // The index is not new, but its data has been loaded or replaced.
  bool deferred = false;              // See LiveIndex::Defer.
  size_t complete_fields = SIZE_MAX;  // Queries can use this many of the schema's first fields.
  uint64_t scanned = 0, total = 0;
};

class BackfillState {
 public:
  BackfillState(uint32_t shards, size_t fields, bool rebuilds)
      : shards_(shards), fields_(fields), rebuilds_(rebuilds) {}

  // The schema has changed, so the scans that are running no longer count.
  void RequireFields(size_t fields) {
    fields_ = fields;
    for (Shard& shard : shards_) shard = {.fields = std::min(shard.fields, fields), .deferred = shard.deferred};
  }
  void Invalidate(uint32_t shard) {
    shards_[shard] = {};
    postponed_ = false;
    rebuilds_ = true;
  }
  // The index has missed changes. The scans that are running no longer count.
  void InvalidateAll() {
    for (Shard& shard : shards_) shard = {.deferred = shard.deferred};
    rebuilds_ = true;
  }
  void set_deferred(uint32_t shard, bool deferred) { shards_[shard].deferred = deferred; }
  bool any_deferred() const { return std::ranges::any_of(shards_, &Shard::deferred); }
  bool postponed() const { return postponed_; }
  void set_postponed(bool postponed) { postponed_ = postponed; }

  // Whether the shard should be scanned now.
  bool wants_scan(uint32_t shard) const { return !postponed_ && shards_[shard].fields != fields_; }
  size_t complete_fields(uint32_t shard) const { return shards_[shard].fields; }
  bool has_begun(uint32_t shard) const { return shards_[shard].progress != nullptr; }
  void Begin(uint32_t shard, std::shared_ptr<const BackfillProgress> progress) {
    shards_[shard].progress = std::move(progress);
  }
  void End(uint32_t shard) {
    if (has_begun(shard)) shards_[shard].fields = fields_;
    rebuilds_ = rebuilds_ && Summary().running;
  }

  BackfillSummary Summary() const {
    BackfillSummary sum{.paused = postponed_, .rebuilds = rebuilds_};
    for (const auto& [fields, progress, deferred] : shards_) {
      sum.running |= fields != fields_ || deferred;
      sum.deferred |= deferred;
      sum.complete_fields = std::min(sum.complete_fields, deferred ? 0 : fields);
      if (progress == nullptr) continue;
      const uint64_t total = progress->total;
      sum.paused |= progress->paused && fields != fields_;
      sum.total += total;
      sum.scanned += std::min<uint64_t>(progress->scanned, total);
    }
    return sum.running ? sum : BackfillSummary();
  }

 private:
  struct Shard {
    size_t fields = 0;
    std::shared_ptr<const BackfillProgress> progress = {};
    bool deferred = false;
  };

  std::vector<Shard> shards_;
  size_t fields_;
  bool rebuilds_, postponed_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_BACKFILL_STATE_H_
