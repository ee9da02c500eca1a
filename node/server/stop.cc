// The clean stop: replicas catch up, the data is saved if that is asked for, sessions stop, shards finish, logs drain
// and sync, the bus stops. Each ends before what it hands its work to, so no record is lost.
#include <algorithm>
#include <chrono>
#include <thread>

#include "glog/logging.h"
#include "node/catalog/catalog_service.h"
#include "node/http/http_server.h"
#include "node/migration/migration_control.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"
#include "node/server/replica_drain.h"
#include "node/server/write_pause.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

// An RDB file has neither prepared parts nor decisions, so a node without an AOF first lets them end.
void FinishTransactions(ShardSet& shards, int64_t timeout_ms) {
  shards.transactions_held_until_ms() = INT64_MAX;
  const auto any_left = [&] { return std::ranges::any_of(shards.hosts(), &ShardHost::has_transactions); };
  for (const int64_t end_ms = ReadMonoMs() + timeout_ms; any_left() && ReadMonoMs() < end_ms;)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  LOG_IF(WARNING, any_left()) << "a transaction across shards has not finished, and only a part of it may remain";
}

}  // namespace

absl::Status NodeImpl::PrepareStop(const ShutdownOptions& of_signal) {
  WritePause pause(&loops());
  const ShutdownCoordinator::Steps steps{
      .drain_replicas =
          [&](const ShutdownRequests& requests) {
            return ReplicaDrain(this, &requests, &pause, shutdown_.drain_began_ms()).Run();
          },
      .save =
          [&](const ShutdownOptions& options) {
            const bus::TopologyPtr cluster = topology();
            if (cluster != nullptr && cluster->me().primary && !config()->appendonly && !options.now && !options.nosave)
              FinishTransactions(shards(), int64_t{config()->shutdown_timeout} * 1000);
            return final_save_.Run(options, *config(), *replication_, &pause);
          },
      .resume_writes =
          [&] {
            shards().transactions_held_until_ms() = 0;
            pause.End();
          }};
  return shutdown_.Prepare(of_signal, steps);
}

absl::Status NodeImpl::Stop() {
  if (stopped_) return absl::OkStatus();
  stopped_ = true;
  shutdown_.Accept();
  startup_.Join();  // loading cannot be interrupted, except by exiting the process
  const bool ran = loops_.running();
  reloader_.Stop();
  endpoints_.Close();
  catalog_->Stop();
  migrations_->Stop();
  if (replication_ != nullptr) replication_->BeginStop();  // waits for an exchange of the data set
  // What replication has open in the data set ends before it does.
  if (ran) OnAllLoops([](LoopReplication& flows) { flows.StopStreamers(); });
  if (ran) sync_clients().EndAll("this node is shutting down");
  if (data_.get() != nullptr) data().EndServing();
  if (ran) {
    loops_.Drain();
    shared_.reports.thread.Stop();
    http_.reset();
    loops_.Stop();
    replication_->files().SaveRedisMark();
    // A loop's last turn writes nothing.
    for (const ShardHost* host : shards().hosts()) {
      if (host->log() != nullptr) host->log()->Kick();
    }
  }
  shared_.search.Stop();
  absl::Status status = final_save_.RepeatIfOutdated();
  settings_.ReleaseFiles();
  // Logs drain and sync, writers end.
  if (data_.get() != nullptr) {
    const absl::Status closed = data().CloseForShutdown();
    if (!closed.ok()) LOG(ERROR) << "closing the data set: " << closed.message();
    if (closed.ok() && replication_ != nullptr) replication_->files().OnClosed();
    if (status.ok()) status = closed;
  }
  loops_.MarkStopped();
  if (bus() != nullptr) {
    const absl::Status stopped = bus()->Stop();
    if (!stopped.ok()) LOG(ERROR) << "stopping the bus: " << stopped.message();
    if (status.ok()) status = stopped;
  }
  return status;
}

}  // namespace skein::node
