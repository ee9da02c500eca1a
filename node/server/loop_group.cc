#include "node/server/loop_group.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "node/server/rendezvous.h"
#include "node/util/clock.h"
#include "storage/base/memory_threads.h"

namespace skein::node {
namespace {

// Longer than any command that is worth waiting for, and than any wait of a loop itself.
constexpr int64_t kLivenessTimeoutMs = 30'000;

}  // namespace

LoopGroup::LoopGroup() : drained_fd_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) { PCHECK(drained_fd_.get() >= 0); }

absl::Status LoopGroup::Start() {
  if (absl::Status status = storage::StartPageReserve(); !status.ok()) return status;
  for (auto& loop : loops_) {
    if (absl::Status status = loop->events().threads().Reserve(); !status.ok()) return status;
  }
  storage::Thread watchdog_thread;
  if (absl::Status status = watchdog_thread.Reserve("watchdog"); !status.ok()) return status;
  running_.store(true, std::memory_order_release);
  for (auto& loop : loops_) loop->events().Start();
  watchdog_ = std::make_unique<StallWatchdog>(std::move(watchdog_thread), [this] {
    for (auto& loop : loops_) {
      const absl::StatusOr<bool> relieved = loop->events().threads().Relieve();
      LOG_IF_EVERY_N(WARNING, !relieved.ok(), 100)
          << "loop " << loop->index() << ": its clients wait for a blocked AOF write: " << relieved.status().message();
      if (!relieved.value_or(false)) continue;
      LOG(WARNING) << "loop " << loop->index() << ": an AOF write is blocked; another thread serves the "
                   << "clients meanwhile. Is the disk busy?";
    }
    return config()->appendonly;
  });
  return absl::OkStatus();
}

void LoopGroup::Drain() {
  PostToAll([](LoopImpl& loop) { loop.BeginDrain(); });
  const int64_t deadline = ReadMonoMs() + std::max<int64_t>(1, config()->shutdown_timeout) * 1000;
  while (!std::ranges::all_of(loops_, [](const auto& loop) { return loop->drained(); })) {
    const int64_t left = deadline - ReadMonoMs();
    if (left <= 0) {
      LOG(WARNING) << "some clients did not read their replies in time (shutdown-timeout); closing them";
      return;
    }
    pollfd drained{drained_fd_.get(), POLLIN, 0};
    poll(&drained, 1, static_cast<int>(std::min<int64_t>(left, 1000)));
    eventfd_t signals = 0;
    eventfd_read(drained_fd_.get(), &signals);
  }
}

void LoopGroup::OnDrained() const { eventfd_write(drained_fd_.get(), 1); }

void LoopGroup::Stop() {
  PostToAll([](LoopImpl& loop) { loop.Stop(); });
  for (auto& loop : loops_) loop->events().threads().Join();
  watchdog_.reset();
  if (count() != 0) at(0).shard_set().MergeLanes();
}

void LoopGroup::Destroy() {
  // A message that is destroyed may post another.
  for (int pass = 0; pass < 2; ++pass) {
    for (auto& loop : loops_) loop->events().DiscardMessages();
  }
  loops_.clear();
}

void LoopGroup::Post(uint32_t index, std::function<void(LoopImpl&)> fn, MessageKind kind) const {
  LoopImpl* const loop = &at(index);
  loop->events().Post([loop, fn = std::move(fn)] { fn(*loop); }, kind);
}

void LoopGroup::PostToAll(const std::function<void(LoopImpl&)>& fn, MessageKind kind) const {
  for (uint32_t i = 0; i < count(); ++i) Post(i, fn, kind);
}

bool LoopGroup::WhilePaused(const std::function<bool(LoopImpl&)>& ready, const std::function<bool()>& change,
                            const std::function<void(LoopImpl&)>& adopt) {
  const storage::MutexLock one_at_a_time(&pause_mutex_);
  const auto rendezvous = std::make_shared<Rendezvous>(count());
  PostToAll([rendezvous, ready, adopt](LoopImpl& loop) {
    const bool is_ready = ready(loop);
    loop.ReleaseLocks();  // a script on another loop may be waiting for one
    rendezvous->Attend(is_ready, [&] { adopt(loop); });
  });
  return rendezvous->Coordinate([&] {
    at(0).shard_set().MergeLanes();
    return change();
  });
}

void LoopGroup::ResetStats() const {
  for (const auto& each : loops_) {
    const auto reset = [loop = each.get()] {
      loop->ResetStats();
      loop->home().ResetStats();
    };
    // INFO uses the same kind of message, so it cannot overtake the reset.
    EventLoop::Current() == &each->events() ? reset() : each->events().Post(reset, MessageKind::kImmediate);
  }
}

absl::Status LoopGroup::CheckAlive() const {
  const int64_t now = ReadMonoMs();
  for (const auto& loop : loops_) {
    const int64_t stalled_ms = now - loop->events().alive_ms();
    if (loop->events().alive_ms() != 0 && stalled_ms > kLivenessTimeoutMs) {
      return absl::UnavailableError(
          absl::StrCat("loop ", loop->index(), " has been stalled for ", stalled_ms / 1000, " s"));
    }
  }
  return absl::OkStatus();
}

void LoopGroup::ReportHealth(int64_t stall_ms, bus::DataPlane* data_plane) const {
  const int64_t now = ReadMonoMs();
  for (auto& loop : loops_) {
    const int64_t alive = loop->events().alive_ms();
    if (alive != 0 && now - alive > stall_ms) data_plane->healthy = false;
    data_plane->copies.replies_wait |= loop->commits().replies_wait();
    data_plane->copies.unread_ms = std::max(data_plane->copies.unread_ms, now - loop->events().polled_ms());
  }
}

void LoopGroup::ReviewCommitPoint() {
  PostToAll([](LoopImpl& loop) { loop.OnConfig(); });
}

void LoopGroup::CheckAcks(std::function<void()> done) {
  const auto left = std::make_shared<std::atomic<uint32_t>>(count());
  PostToAll([left, done = std::move(done)](LoopImpl& loop) {
    loop.waits().CheckAcks();
    if (left->fetch_sub(1, std::memory_order_acq_rel) == 1 && done) loop.events().loops().Post(0, done);
  });
}

void LoopGroup::OnAcks(uint32_t on_loop) {
  for (auto& loop : loops_) loop->commits().NotifyAcks(/*wake=*/loop->index() != on_loop);
}

}  // namespace skein::node
