// Delays writes to several storage shards (storage/log/unit.h) while something takes effect on one storage shard after
// another, such as the snapshots of an RDB file. Any thread.
#ifndef SKEIN_STORAGE_SAVE_UNIT_GATE_H_
#define SKEIN_STORAGE_SAVE_UNIT_GATE_H_

#include <atomic>
#include <cstdint>
#include <functional>

#include "storage/folder/options.h"

namespace skein::storage {

class UnitGate {
 public:
  // Keeps the gate closed while it lives. Units that have already begun end before a later VisitShards returns.
  class Closure {
   public:
    explicit Closure(UnitGate* gate) : gate_(gate) { ++gate_->closures_; }
    ~Closure() {
      if (--gate_->closures_ == 0 && gate_->on_open_) gate_->on_open_(0);
    }
    Closure(const Closure&) = delete;
    Closure& operator=(const Closure&) = delete;

   private:
    UnitGate* const gate_;
  };

  // See DataSetOptions::on_progress. Before the first closure.
  void set_on_open(const std::function<void(uint32_t shard)>& on_open) { on_open_ = on_open; }
  // A unit asks with the lock of a storage shard, and keeps that lock until it ends.
  bool closed() const { return closures_.load(std::memory_order_acquire) != 0; }

 private:
  std::atomic<uint32_t> closures_{0};
  std::function<void(uint32_t)> on_open_;
};

// Runs `visit` with each storage shard and waits. Returns whether it was true for all. Not on a loop's thread.
bool VisitShards(const RunOnShard& run, uint32_t shards, const std::function<bool(Shard&)>& visit);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SAVE_UNIT_GATE_H_
