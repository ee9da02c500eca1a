#include "node/server/data_host.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <string>
#include <thread>

#include "node/commands/import_command.h"
#include "node/config/start.h"
#include "node/server/loop_group.h"
#include "storage/save/saver.h"

namespace skein::node {

absl::Status DataHost::OpenPlaceholder(uint32_t databases) {
  storage::DataSetOptions options;
  options.databases = databases;
  options.shards_inherited = true;
  absl::StatusOr<std::unique_ptr<storage::DataSet>> empty = storage::DataSet::OpenInherited(options, nullptr);
  if (!empty.ok()) return empty.status();
  data_ = *std::move(empty);
  shards_->Reset(data_.get());
  return absl::OkStatus();
}

void DataHost::InstallLoaded(std::unique_ptr<storage::DataSet> data) {
  // An exchange is refused while a command such as INFO is collecting results from the loops.
  while (!Exchange(&data)) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  loaded_.store(true, std::memory_order_release);
}

DiskStatus DataHost::disk_status() const {
  DiskStatus status;
  for (const ShardHost* host : shards_->hosts()) {
    const storage::Log* const log = host->current_log();
    if (log == nullptr) continue;
    status.log_wait_ms = std::max(status.log_wait_ms, log->DiskBusyMs());
    if (const absl::Status writable = log->MayWrite(); absl::IsFailedPrecondition(writable)) {
      status.log_error = std::string(writable.message());
    }
  }
  if (const storage::Saver* const saver = data_->saver(); saver != nullptr && saver->refuses_writes()) {
    status.save_error = saver->refusal();
  }
  return status;
}

storage::DataSetOptions DataHost::Options(const Config& config) {
  storage::DataSetOptions options = DataSetOptionsOf(config, RunImportedCommand);
  // Log writers start before the loops have the storage shards, but nothing is appended until then.
  options.on_progress = [this](uint32_t) {
    if (!loaded_.load(std::memory_order_acquire)) return;
    for (uint32_t i = 0; i < loops_->count(); ++i) loops_->at(i).events().NotifyProgress();
  };
  options.on_durable = [this](uint32_t shard, storage::Lsn durable) {
    if (!loaded_.load(std::memory_order_acquire)) return;
    hooks_.durable(shard, durable);
    for (uint32_t i = 0; i < loops_->count(); ++i) {
      LoopImpl& loop = loops_->at(i);
      if (loop.commits().waits().OnDurable(shard, durable)) loop.events().Wake();
    }
  };
  options.on_written = [this](uint32_t shard, storage::Lsn written) {
    if (!loaded_.load(std::memory_order_acquire)) return;
    for (uint32_t i = 0; i < loops_->count(); ++i) {
      LoopImpl& loop = loops_->at(i);
      if (loop.commits().waits().OnWritten(shard, written)) loop.events().Wake();
    }
  };
  return options;
}

bool DataHost::Exchange(std::unique_ptr<storage::DataSet>* data) {
  // Held until every loop has its new shards, because the bus thread reads their positions.
  std::unique_lock swapping(swap_mutex_, std::defer_lock);
  return loops_->WhilePaused([](LoopImpl& loop) { return loop.LeaveShards(); },
                             [&] {
                               if (!placement_->idle()) return false;
                               swapping.lock();
                               Swap(data);
                               return true;
                             },
                             [](LoopImpl& loop) { loop.TakeShards(); });
}

void DataHost::Swap(std::unique_ptr<storage::DataSet>* data) {
  data_.swap(*data);
  data_->GoOnFrom(**data);
  shards_->Reset(data_.get());
  hooks_.exchanged();
  data_->BeginServing([this, served = data_.get()](uint32_t shard, std::function<void(storage::Shard&)> fn) {
    auto run = [this, served, shard, fn = std::move(fn)](LoopImpl&) {
      if (data_.get() != served) return;  // it has been replaced, so nothing waits for this call
      fn(served->shard(shard));
      // `fn` may have attached another log, which must be visible to other threads before its writer notifies them.
      if (shards_->at(shard).Publish()) served->shard(shard).log()->Kick();
    };
    loops_->Post(shards_->HomeOf(shard), std::move(run), MessageKind::kBackground);
  });
}

}  // namespace skein::node
