// Owns a node's data set, connects its background threads to the loops, and replaces it while the loops are paused.
// Any thread, unless stated otherwise.
#ifndef SKEIN_NODE_SERVER_DATA_HOST_H_
#define SKEIN_NODE_SERVER_DATA_HOST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "node/net/client_placement.h"
#include "node/replication/host.h"
#include "node/shards/shard_set.h"
#include "storage/base/mutex.h"
#include "storage/data_set.h"

namespace skein::node {

class LoopGroup;

class DataHost final : public DataSetControl {
 public:
  struct Hooks {
    // On a log's writer thread, before the loops are woken.
    std::function<void(uint32_t shard, storage::Lsn durable)> durable;
    // The data set has been replaced, and the loops are still paused.
    std::function<void()> exchanged;
  };

  DataHost(LoopGroup* loops, ShardSet* shards, const ClientPlacement* placement, Hooks hooks)
      : loops_(loops), shards_(shards), placement_(placement), hooks_(std::move(hooks)) {}

  // Opens the empty data set that the loops use while the real one is loading. Before the loops are created.
  absl::Status OpenPlaceholder(uint32_t databases);
  // Replaces the placeholder. Not on a loop's thread.
  void InstallLoaded(std::unique_ptr<storage::DataSet> data);
  // After the loops have been destroyed.
  void Destroy() { data_.reset(); }

  // Null before OpenPlaceholder.
  storage::DataSet* get() const { return data_.get(); }
  DiskStatus disk_status() const;
  // The bus thread, which is never paused, holds this while it reads the storage shards.
  storage::Mutex& swap_mutex() ABSL_LOCK_RETURNED(swap_mutex_) { return swap_mutex_; }

  // ---- DataSetControl
  storage::Mutex& layout_mutex() override { return layout_mutex_; }
  storage::DataSetOptions Options(const Config& config) override;
  bool Exchange(std::unique_ptr<storage::DataSet>* data) override;

 private:
  void Swap(std::unique_ptr<storage::DataSet>* data);

  LoopGroup* const loops_;
  ShardSet* const shards_;
  const ClientPlacement* const placement_;
  const Hooks hooks_;
  // Changes only while the loops are paused and swap_mutex_ is held, so loops read it without a lock.
  std::unique_ptr<storage::DataSet> data_;
  std::atomic<bool> loaded_{false};
  storage::Mutex layout_mutex_;
  storage::Mutex swap_mutex_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_DATA_HOST_H_
