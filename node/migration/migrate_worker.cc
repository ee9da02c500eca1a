#include "node/migration/migrate_worker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "glog/logging.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

// Both as in Redis.
constexpr size_t kMaxCached = 64;
constexpr int64_t kIdleMs = 10'000;

// The reply has Redis's words, which give no reason.
void LogFailure(const MigrateTarget& target, const absl::Status& status) {
  constexpr size_t kShown = 256;
  if (status.ok()) return;
  LOG(WARNING) << "MIGRATE to " << absl::CEscape((target.host + ":" + target.port).substr(0, kShown)) << ": "
               << status.message();
}

}  // namespace

MigrateWorker::MigrateWorker(storage::Thread thread, std::function<void(Receipt)> done)
    : done_(std::move(done)), thread_(std::move(thread)) {
  thread_.Run([this] { Run(); });
}

MigrateWorker::~MigrateWorker() {
  {
    const storage::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  Cancel();
  changed_.Signal();
  thread_.Join();
}

void MigrateWorker::Send(Parcel parcel) {
  cancel_.store(false);
  {
    const storage::MutexLock lock(&mutex_);
    next_ = std::move(parcel);
  }
  changed_.Signal();
}

void MigrateWorker::Run() {
  while (true) {
    std::optional<Parcel> parcel;
    {
      const storage::MutexLock lock(&mutex_);
      const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(1);
      while (!stopping_ && !next_.has_value()) {
        if (!changed_.WaitUntil(&mutex_, deadline)) break;
      }
      if (stopping_) return;
      parcel.swap(next_);
    }
    std::erase_if(cache_, [now = ReadMonoMs()](const Cached& cached) { return now - cached.used_ms > kIdleMs; });
    cached_links_.store(cache_.size());
    if (!parcel.has_value()) continue;
    Receipt receipt = Deliver(*parcel);
    parcel.reset();
    cached_links_.store(cache_.size());
    done_(std::move(receipt));
  }
}

Receipt MigrateWorker::Deliver(const Parcel& parcel) {
  Receipt receipt;
  if (const auto at = std::ranges::find(cache_, parcel.target, &Cached::target); at != cache_.end()) {
    Cached cached = std::move(*at);
    cache_.erase(at);
    const absl::Status status = DeliverOn(std::move(cached), parcel, &receipt);
    // The target may have closed the connection while it was idle. Only then is a new one tried.
    if (!absl::IsUnavailable(status) || !receipt.taken.empty()) {
      LogFailure(parcel.target, status);
      return receipt;
    }
    receipt.error.clear();
  }
  absl::StatusOr<TargetLink> link = TargetLink::Dial(parcel.target, {parcel.timeout_ms, &cancel_});
  if (!link.ok()) {
    LogFailure(parcel.target, link.status());
    // Redis notices a refused connection at its first write, and says so.
    receipt.error = absl::IsUnavailable(link.status()) ? kMigrateWriteError : kMigrateConnectError;
    return receipt;
  }
  LogFailure(parcel.target, DeliverOn({parcel.target, *std::move(link)}, parcel, &receipt));
  return receipt;
}

absl::Status MigrateWorker::DeliverOn(Cached cached, const Parcel& parcel, Receipt* receipt) {
  absl::Status status =
      Delivery(parcel, &cached.link, {parcel.timeout_ms, &cancel_}, receipt).Run(cached.db != parcel.db);
  if (!status.ok()) return status;
  cached.db = receipt->error.empty() ? std::optional(parcel.db) : std::nullopt;
  cached.used_ms = ReadMonoMs();
  if (cache_.size() == kMaxCached) cache_.erase(cache_.begin());
  cache_.push_back(std::move(cached));
  return status;
}

}  // namespace skein::node
