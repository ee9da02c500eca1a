// Owns the client loops of a node and their watchdog: starts, pauses, drains and stops them together.
#ifndef SKEIN_NODE_SERVER_LOOP_GROUP_H_
#define SKEIN_NODE_SERVER_LOOP_GROUP_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "bus/link/socket.h"
#include "node/replication/host.h"
#include "node/runtime/mailbox.h"
#include "node/runtime/stall_watchdog.h"
#include "node/server/loop_impl.h"
#include "storage/base/mutex.h"

namespace skein::node {

class LoopGroup final : public CommitSignals {
 public:
  LoopGroup();

  // ---- The thread that starts and stops the node, in this order
  void Add(std::unique_ptr<LoopImpl> loop) { loops_.push_back(std::move(loop)); }
  // After an error, no loop runs.
  absl::Status Start();
  // Starts no further command, and waits until the pending replies are sent or shutdown-timeout has passed.
  void Drain();
  // Waits for the threads.
  void Stop();
  // Clears running(), once the logs are closed too.
  void MarkStopped() { running_.store(false); }
  void Destroy();

  // ---- Any thread
  bool running() const { return running_.load(std::memory_order_acquire); }
  uint32_t count() const { return static_cast<uint32_t>(loops_.size()); }
  LoopImpl& at(uint32_t index) const { return *loops_[index]; }
  // Runs `fn` on a loop, with the locks of its home shards.
  void Post(uint32_t index, std::function<void(LoopImpl&)> fn, MessageKind kind = MessageKind::kControl) const;
  void PostToAll(const std::function<void(LoopImpl&)>& fn, MessageKind kind = MessageKind::kControl) const;
  // Pauses all loops, and calls `ready` on each. If all return true, calls `change` on the calling thread. If that also
  // returns true, each loop runs `adopt`, and no loop resumes before all have done so. Returns false if nothing was
  // changed. Do not call it on a loop's thread.
  bool WhilePaused(const std::function<bool(LoopImpl&)>& ready, const std::function<bool()>& change,
                   const std::function<void(LoopImpl&)>& adopt);
  // Called by a loop that has drained.
  void OnDrained() const;
  void ResetStats() const;
  // The result of /livez.
  absl::Status CheckAlive() const;
  // Adds the loops' part of a heartbeat. A loop without a tick for `stall_ms` makes the node unhealthy.
  void ReportHealth(int64_t stall_ms, bus::DataPlane* data_plane) const;

  // ---- CommitSignals
  void ReviewCommitPoint() override;
  void CheckAcks(std::function<void()> done) override;
  void OnAcks(uint32_t on_loop) override;

 private:
  ConfigPtr config() const { return at(0).events().loops().config(); }

  std::vector<std::unique_ptr<LoopImpl>> loops_;
  std::unique_ptr<StallWatchdog> watchdog_;
  std::atomic<bool> running_{false};
  const bus::Fd drained_fd_;
  storage::Mutex pause_mutex_;  // serializes WhilePaused
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_LOOP_GROUP_H_
