#include "node/runtime/loops.h"

#include <condition_variable>
#include <memory>
#include <mutex>

namespace skein::node {

void Loops::RunOnAll(const std::function<void(uint32_t)>& fn) const {
  struct Round {
    std::mutex mutex;
    std::condition_variable done;
    uint32_t left = 0;
  };
  const auto round = std::make_shared<Round>();
  round->left = count();
  for (uint32_t i = 0; i < count(); ++i) {
    Post(i, [&fn, round, i] {
      fn(i);
      const std::lock_guard lock(round->mutex);
      if (--round->left == 0) round->done.notify_all();
    });
  }
  std::unique_lock lock(round->mutex);
  round->done.wait(lock, [&] { return round->left == 0; });
}

void Loops::Wake(LoopSet loops) const {
  for (EventLoop* loop : loops_) {
    if ((loops & LoopBit(loop->index())) != 0) loop->Wake();
  }
}

void Loops::NotifyProgress() const {
  for (EventLoop* loop : loops_) loop->NotifyProgress();
}

ConfigPtr Loops::config(uint64_t* version) const {
  const storage::MutexLock lock(&mutex_);
  if (version != nullptr) *version = config_version();
  return config_;
}

void Loops::SetConfig(ConfigPtr config) {
  {
    const storage::MutexLock lock(&mutex_);
    config_.swap(config);
    ++config_version_;
  }
  Wake(~LoopSet{0});
}

}  // namespace skein::node
