#include "node/replication/receive/shape_change.h"

#include <chrono>
#include <utility>

#include "glog/logging.h"
#include "node/config/start.h"
#include "node/replication/loop_replication.h"
#include "storage/base/kill_point.h"
#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr int64_t kOpenAgainMs = 1000, kSwapAgainMs = 2;
// A node that stops does not wait longer for what its loops have begun.
constexpr int kSwapsWhileStopping = 1000;

}  // namespace

void ShapeChange::Begin(DataShape shape, Done done) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  thread_.Join();
  if (const absl::Status reserved = thread_.Reserve("shape"); !reserved.ok()) return done(reserved);
  thread_.Run([this, shape, done = std::move(done)] { done(Change(shape)); });
}

void ShapeChange::Stop() {
  storage::Thread thread;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    thread = std::move(thread_);
  }
  changed_.notify_all();
  thread.Join();
}

bool ShapeChange::Pause(int64_t ms) {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, std::chrono::milliseconds(ms), [this] { return stopping_; });
}

absl::StatusOr<std::unique_ptr<storage::DataSet>> ShapeChange::Open(DataShape shape,
                                                                    std::shared_ptr<storage::FileLock> lock,
                                                                    bool append_only) {
  storage::DataSetOptions options = node_->data_control().Options(*node_->config());
  options.append_only = append_only;
  options.shards = shape.shards;
  options.databases = shape.databases;
  options.shards_inherited = options.follow = true;
  // Its writers run before the loops have its shards.
  live_ = std::make_shared<std::atomic<bool>>(false);
  options.on_durable = [on_durable = std::move(options.on_durable), live = live_](uint32_t shard,
                                                                                  storage::Lsn durable) {
    if (live->load(std::memory_order_acquire)) on_durable(shard, durable);
  };
  options.on_written = [on_written = std::move(options.on_written), live = live_](uint32_t shard,
                                                                                  storage::Lsn written) {
    if (live->load(std::memory_order_acquire)) on_written(shard, written);
  };
  return storage::DataSet::OpenInherited(options, std::move(lock));
}

absl::Status ShapeChange::Change(DataShape shape) {
  const storage::MutexLock one_at_a_time(&node_->data_control().layout_mutex());
  storage::DataSet* const before = &node_->data();
  // Twice: what loops had sent each other before they knew has come, and what answers it.
  for (int i = 0; i < 2; ++i) node_->OnAllLoops([](LoopReplication&) {});

  files_->KeepIfRequested(node_->data_control().Options(*node_->config()));
  const std::shared_ptr<storage::FileLock> lock = before->lock();
  absl::StatusOr<std::unique_ptr<storage::DataSet>> next = absl::UnavailableError("");
  bool append_only = node_->config()->appendonly;
  if (!before->aside()) {
    // While there is a way back.
    next = Open(shape, lock, append_only);
    if (!next.ok()) return next.status();
  }
  node_->sync_clients().EndAll("this node is changing its storage shard count");
  before->EndServing();
  node_->OnAllLoops([](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) {
      if (host->log() != nullptr) host->log()->Kick();
    }
  });
  if (const absl::Status closed = before->Close(); !closed.ok()) {
    LOG(ERROR) << "closing the previous data set: " << closed.message();
  }
  storage::KillPoint("inherit.closed");
  // The log may have been switched meanwhile.
  if (next.ok() && append_only != node_->config()->appendonly) next = absl::UnavailableError("");
  while (!next.ok()) {
    append_only = node_->config()->appendonly;
    next = Open(shape, lock, append_only);
    if (next.ok()) break;
    LOG(ERROR) << "cannot create a data set for the primary's data, retrying: " << next.status().message();
    if (!Pause(kOpenAgainMs)) return next.status();
  }
  // What could not be written is told to all loops now.
  node_->OnAllLoops([](LoopReplication& loop) { loop.commits().CheckLogs(); });
  node_->OnAllLoops([](LoopReplication&) {});
  for (int left = kSwapsWhileStopping; !node_->data_control().Exchange(&*next);) {
    if (!Pause(kSwapAgainMs) && --left == 0) return absl::AbortedError("the node is stopping");
  }
  live_->store(true, std::memory_order_release);
  storage::KillPoint("inherit.swapped");
  node_->settings().SetInheritedLayout({.shards = node_->shard_count(), .databases = node_->data().databases()});
  LOG(INFO) << "the data set has " << shape.shards << " shards and " << shape.databases
            << " databases now, like the primary's; a full synchronization follows";
  return absl::OkStatus();
}

}  // namespace skein::node
