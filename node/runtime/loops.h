// Gives any thread access to the client loops of a node.
#ifndef SKEIN_NODE_RUNTIME_LOOPS_H_
#define SKEIN_NODE_RUNTIME_LOOPS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "node/acl/access_control.h"
#include "node/config/config.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/mailbox.h"
#include "node/util/loop_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Loops {
 public:
  Loops(uint32_t count, ConfigPtr config, AccessControl* acl) : loops_(count), acl_(acl), config_(std::move(config)) {}
  // Every loop must be registered before any loop starts.
  void Register(EventLoop* loop) { loops_[loop->index()] = loop; }

  uint32_t count() const { return static_cast<uint32_t>(loops_.size()); }
  EventLoop& at(uint32_t index) const { return *loops_[index]; }

  void Post(uint32_t loop, std::function<void()> fn, MessageKind kind = MessageKind::kControl) const {
    at(loop).Post(std::move(fn), kind);
  }
  // Posts `fn`, and returns its future result. This is how a background thread waits for a loop. A loop must never wait
  // for the result, or for a thread that does. If `fn` holds references, the caller must wait until it has run.
  template <typename F, typename Result = std::invoke_result_t<F>>
  std::future<Result> Ask(uint32_t loop, const F& fn, MessageKind kind = MessageKind::kControl) const {
    const auto promise = std::make_shared<std::promise<Result>>();
    std::future<Result> future = promise->get_future();
    const auto run = [fn, promise] {
      if constexpr (std::is_void_v<Result>) {
        fn();
        promise->set_value();
      } else {
        promise->set_value(fn());
      }
    };
    Post(loop, run, kind);
    return future;
  }
  // Runs `fn` as a control message on every loop, passing the loop's index, and waits for all loops. Do not call it on
  // a loop's thread.
  void RunOnAll(const std::function<void(uint32_t loop)>& fn) const;
  void Wake(LoopSet loops) const;
  void NotifyProgress() const;

  AccessControl& acl() const { return *acl_; }
  uint64_t NextClientId() { return next_client_id_.fetch_add(1, std::memory_order_relaxed); }
  // Continues with IDs from `first` (see node/api/client_ids.h). Repeating the last call has no effect.
  void SetFirstClientId(uint64_t first) {
    if (first_client_id_.exchange(first) != first) next_client_id_ = first;
  }

  // The newest configuration. Loops adopt it before their next command.
  ConfigPtr config(uint64_t* version = nullptr) const;
  uint64_t config_version() const { return config_version_.load(std::memory_order_acquire); }
  void SetConfig(ConfigPtr config);

 private:
  std::vector<EventLoop*> loops_;
  AccessControl* const acl_;
  std::atomic<uint64_t> config_version_{1};
  alignas(64) mutable storage::Mutex mutex_;
  ConfigPtr config_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> first_client_id_{1}, next_client_id_{1};
};

// Each loop's instance of T, so that one instance can post work to another.
template <typename T>
class PerLoop {
 public:
  explicit PerLoop(const Loops* loops) : loops_(loops), parts_(loops->count()) {}
  void Register(uint32_t loop, T* part) { parts_[loop] = part; }

  T& operator[](uint32_t loop) const { return *parts_[loop]; }
  void Post(uint32_t loop, std::function<void(T&)> fn, MessageKind kind = MessageKind::kControl) const {
    loops_->Post(
        loop, [part = parts_[loop], fn = std::move(fn)] { fn(*part); }, kind);
  }
  template <typename F>
  auto Ask(uint32_t loop, const F& fn, MessageKind kind = MessageKind::kControl) const {
    return loops_->Ask(
        loop, [part = parts_[loop], fn] { return fn(*part); }, kind);
  }

 private:
  const Loops* const loops_;
  std::vector<T*> parts_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_LOOPS_H_
