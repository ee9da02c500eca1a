#include "node/server/reloader.h"

#include <glog/logging.h>

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "node/server/loop_group.h"
#include "storage/base/thread.h"
#include "storage/reload.h"
#include "storage/shard/digest.h"

namespace skein::node {
namespace {

constexpr std::chrono::milliseconds kReloadRetry(20);
constexpr int64_t kReloadTimeoutMs = 60'000;

// What the files hold.
struct Reloaded {
  std::vector<std::unique_ptr<storage::Shard>> shards;
  bool equal = true;  // to the data in memory
};

absl::StatusOr<Reloaded> ReadFiles(Node& node, const ReloadRequest& request) {
  using Source = storage::DataSet::Source;
  const ConfigPtr config = node.config();
  storage::DataSet& data = node.data();
  const Source source = request.from_aof ? Source::kLogs : request.save ? Source::kRdbAfterSave : Source::kRdb;
  absl::StatusOr<std::vector<std::unique_ptr<storage::Shard>>> shards = data.ReadBack(source, config->value_limits());
  if (!shards.ok()) return shards.status();
  Reloaded read{*std::move(shards)};
  bool logged = false;
  for (uint32_t i = 0; i < data.shard_count(); ++i) {
    storage::Shard& live = data.shard(i);
    if (!request.flush && !request.merge && storage::SharesKeys(*read.shards[i], live)) {
      return absl::FailedPreconditionError("the file contains keys that already exist; add MERGE to replace them");
    }
    read.equal = read.equal && storage::DigestOf(*read.shards[i]) == storage::DigestOf(live);
    logged = logged || live.log() != nullptr;
  }
  if (!read.equal && (logged || config->cluster_enabled || node.replication()->following())) {
    return absl::FailedPreconditionError(
        "the file differs from the data in memory; only a standalone primary without an AOF or replicas can load other "
        "data");
  }
  return read;
}

void Install(const Reloaded& read, const ReloadRequest& request, int64_t now_unix_ms, storage::Shard* live) {
  const storage::Shard& from = *read.shards[live->index()];
  live->set_loading_time(now_unix_ms);
  if (read.equal) return storage::ReplaceWithEqual(from, live);
  live->Begin(now_unix_ms);
  if (request.flush) {
    live->FlushAll(/*lazy=*/true);
    live->ClearDefinitions();
  }
  live->End();
  storage::CopyContent(from, live);
}

}  // namespace

void Reloader::Start(const ReloadRequest& request, std::function<void(const absl::Status&)> done) {
  const storage::MutexLock lock(&mutex_);
  if (stopped_) return done(absl::UnavailableError("the node is stopping"));
  if (running_) return done(absl::UnavailableError("another reload is in progress"));
  thread_.Join();
  if (const absl::Status reserved = thread_.Reserve("reload"); !reserved.ok()) return done(reserved);
  running_ = true;
  thread_.Run([this, request, done = std::move(done)] {
    const absl::Status status = Run(request);
    LOG_IF(INFO, status.ok()) << "reloaded the data from the " << (request.from_aof ? "AOF" : "RDB file");
    {
      const storage::MutexLock ended(&mutex_);
      running_ = false;
    }
    done(status);
  });
}

void Reloader::Stop() {
  storage::Thread thread;
  {
    const storage::MutexLock lock(&mutex_);
    stopped_ = true;
    thread = std::move(thread_);
  }
  thread.Join();
}

absl::Status Reloader::Run(const ReloadRequest& request) {
  const int64_t deadline = ReadMonoMs() + kReloadTimeoutMs;
  while (!node_->stopping()) {
    absl::Status status = TryOnce(request);
    if (!absl::IsUnavailable(status) || ReadMonoMs() > deadline) return status;
    std::this_thread::sleep_for(kReloadRetry);
  }
  return absl::UnavailableError("the node is stopping");
}

absl::Status Reloader::TryOnce(const ReloadRequest& request) {
  const storage::MutexLock same_data(&node_->data_control().layout_mutex());
  absl::StatusOr<Reloaded> read;
  loops_->WhilePaused([](LoopImpl&) { return true; },
                      [&] {
                        read = ReadFiles(*node_, request);
                        return read.ok();
                      },
                      [&](LoopImpl& loop) {
                        loop.events().FreshenClock();
                        CHECK(loop.home().WithLocks([&] {
                          for (ShardHost* host : loop.home().hosts()) {
                            Install(*read, request, loop.now_unix_ms(), host->shard());
                            host->InvalidateAll();
                            MemoryLimit::Publish(*host);
                          }
                        }));
                      });
  return read.status();
}

}  // namespace skein::node
