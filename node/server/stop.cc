// The clean stop: replicas catch up, the data is saved if that is asked for, sessions stop, shards finish, logs drain
// and sync, the bus stops. Each ends before what it hands its work to, so no record is lost.
#include <glog/logging.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <future>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "node/catalog/catalog_service.h"
#include "node/config/check.h"
#include "node/http/http_server.h"
#include "node/migration/migration_control.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"
#include "node/server/replica_drain.h"
#include "node/server/write_pause.h"

namespace skein::node {
namespace {

void Signal(int fd) {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t n = write(fd, &one, sizeof(one));
}

uint64_t SumOfLogEnds(const ShardSet& shards) {
  uint64_t sum = 0;
  for (const ShardHost* host : shards.hosts()) sum += host->end();
  return sum;
}

}  // namespace

absl::Status NodeImpl::AdmitShutdown(const ShutdownOptions& options) {
  const bus::TopologyPtr cluster = topology();
  if (options.safe && cluster != nullptr && cluster->me().primary && cluster->me().slot_count != 0) {
    LOG(WARNING) << (options.force ? "shutting down by FORCE although" : "shutdown refused by SAFE because")
                 << " this node is a primary with slots";
    if (!options.force) return absl::FailedPreconditionError("this node is a primary with slots");
  }
  if (options.nosave) abandons_scripts_.store(true, std::memory_order_relaxed);
  return absl::OkStatus();
}

absl::Status NodeImpl::RequestShutdown(ShutdownRequest request) {
  if (!request.options.force) {
    // Not where data would be left behind that may still be saved once the log can be written again.
    const storage::DataSet::Stats stats = data_->stats();
    if (stats.enabled && !stats.last_write_ok && stats.pending_bytes != 0) {
      LOG(ERROR) << "shutdown refused: the append-only file cannot be written, and " << stats.pending_bytes
                 << " bytes are not saved (SHUTDOWN FORCE discards them)";
      return absl::FailedPreconditionError("the append-only file cannot be written");
    }
  }
  if (absl::Status status = AdmitShutdown(request.options); !status.ok()) return status;
  if (!shutdown_.Add(std::move(request))) return absl::FailedPreconditionError("a shutdown is in progress");
  LOG(INFO) << "shutdown requested";
  return absl::OkStatus();
}

absl::Status NodeImpl::SaveAndWait() {
  storage::Saver* const saver = data_->saver();
  if (saver == nullptr) return data_->SaveNow();
  // What runs began before writes were held back.
  saver->Cancel();
  auto ended = std::make_shared<std::promise<absl::Status>>();
  bool scheduled = false;
  const absl::Status started =
      saver->StartRdb(/*schedule=*/true, &scheduled,
                      {.begun = nullptr, .ended = [ended](const absl::Status& status) { ended->set_value(status); }});
  return started.ok() ? ended->get_future().get() : started;
}

absl::Status NodeImpl::PrepareStop(const ShutdownOptions& of_signal) {
  if (!shutdown_.pending()) {
    if (absl::Status status = AdmitShutdown(of_signal); !status.ok()) return status;
    shutdown_.Add({of_signal, nullptr, nullptr});
  }
  stopping_.store(true, std::memory_order_relaxed);
  WritePause pause(&loops());
  const auto resume = [&] {
    stopping_.store(false, std::memory_order_relaxed);
    abandons_scripts_.store(shutdown_.options().value_or(ShutdownOptions()).nosave, std::memory_order_relaxed);
    pause.End();
  };
  // A request that directly follows SHUTDOWN ABORT starts a new wait.
  while (!ReplicaDrain(this, &shutdown_, &pause).Run() || !shutdown_.Commit()) {
    if (!shutdown_.EndIfAborted()) continue;
    LOG(WARNING) << "shutdown aborted by SHUTDOWN ABORT";
    resume();
    return absl::AbortedError("the shutdown was aborted");
  }
  const ShutdownOptions options = *shutdown_.options();
  bool save = options.save || (!options.nosave && !EffectiveSave(*config()).empty());
  // The old data may be gone already, and the new data can be loaded without the primary.
  while (save && !options.force && replication_ != nullptr && replication_->copy().full_sync().arrived()) {
    LOG_FIRST_N(INFO, 1) << "loading the primary's snapshots before the final save";
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  // A part of what is its primary's does not replace what an RDB file holds.
  const auto has_part = [this] { return replication_ != nullptr && !replication_->CheckWhole().ok(); };
  if (save && has_part()) {
    LOG(WARNING) << "stopping without a save: " << replication_->CheckWhole().message();
    save = false;
  }
  absl::Status status;
  if (save) {
    const std::lock_guard same_data(layout_mutex_);
    LOG(INFO) << "saving the data before stopping; writes wait";
    pause.Begin();
    const uint64_t offset = SumOfLogEnds(shards());
    status = SaveAndWait();
    LOG_IF(ERROR, !status.ok()) << "the data could not be saved: " << status.message();
    if (status.ok()) saved_offset_ = offset;
    if (has_part()) status = absl::OkStatus();  // a synchronization has begun meanwhile
  }
  if (!status.ok() && !options.force) {
    LOG(ERROR) << "not stopping, so that the data is not lost (SHUTDOWN NOSAVE or FORCE discards it)";
    resume();
    shutdown_.Finish(/*stops=*/false);
    return status;
  }
  return absl::OkStatus();
}

void NodeImpl::OnDrained() { Signal(drained_fd_); }

bool NodeImpl::ChangedSinceSave() {
  // Without an AOF, the file also holds the position from which replication continues.
  if (!data_->logged() && SumOfLogEnds(shards()) != saved_offset_) return true;
  uint64_t changes = 0;
  for (uint32_t i = 0; i < shard_count(); ++i) changes += data_->shard(i).effect_log().changes();
  return data_->saver() == nullptr || data_->saver()->status().changes_at_save != changes;
}

absl::Status NodeImpl::Stop() {
  if (stopped_) return absl::OkStatus();
  stopped_ = true;
  shutdown_.Finish(/*stops=*/true);
  stopping_.store(true, std::memory_order_relaxed);
  if (starter_.joinable()) starter_.join();  // a data set is read to its end: who cannot wait ends the process
  const bool ran = running_.load();
  absl::Status status;
  reloader_.Stop();
  endpoints_.Close();
  catalog_->Stop();
  migrations_->Stop();
  if (replication_ != nullptr) replication_->BeginStop();  // waits for an exchange of the data set
  // What replication has open in the data set ends before it does.
  if (ran) OnAllLoops([](LoopReplication& flows) { flows.StopFeeds(); });
  if (ran) sync_clients().EndAll("this node is shutting down");
  if (data_ != nullptr) data_->EndServing();
  if (ran) {
    // Sessions stop: no further command starts, what was answered goes out.
    for (uint32_t i = 0; i < loop_count(); ++i) {
      OnLoop(i, [](LoopImpl& l) { l.BeginDrain(); });
    }
    const int64_t deadline =
        ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000 + std::max<int64_t>(1, config()->shutdown_timeout) * 1000;
    const auto all_drained = [&] {
      return std::all_of(loops_.begin(), loops_.end(), [](const auto& l) { return l->drained(); });
    };
    while (!all_drained()) {
      const int64_t left = deadline - ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000;
      if (left <= 0) {
        LOG(WARNING) << "some clients did not read their replies in time (shutdown-timeout); closing them";
        break;
      }
      pollfd p{drained_fd_, POLLIN, 0};
      poll(&p, 1, static_cast<int>(std::min<int64_t>(left, 1000)));
      uint64_t n;
      [[maybe_unused]] const ssize_t r = read(drained_fd_, &n, sizeof(n));
    }
    http_.reset();
    // Shards finish: their threads end.
    for (uint32_t i = 0; i < loop_count(); ++i) {
      OnLoop(i, [](LoopImpl& l) { l.Stop(); });
    }
    for (auto& loop : loops_) loop->events().threads().Join();
    watchdog_.reset();
    // A loop's last turn writes nothing.
    for (const ShardHost* host : shards().hosts()) {
      if (host->log() != nullptr) host->log()->Kick();
    }
  }
  if (saved_offset_.has_value() && ChangedSinceSave()) {
    status = data_->SaveNow();
    if (!status.ok()) LOG(ERROR) << "saving the data: " << status.message();
  }
  // Logs drain and sync, writers end.
  if (data_ != nullptr) {
    const absl::Status closed = data_->CloseForShutdown();
    if (!closed.ok()) LOG(ERROR) << "closing the data set: " << closed.message();
    if (status.ok()) status = closed;
  }
  running_.store(false);
  if (owned_bus_ != nullptr) {
    const absl::Status stopped = owned_bus_->Stop();
    if (!stopped.ok()) LOG(ERROR) << "stopping the bus: " << stopped.message();
    if (status.ok()) status = stopped;
  }
  return status;
}

}  // namespace skein::node
