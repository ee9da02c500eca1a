#include "node/runtime/loops.h"

#include <memory>

namespace skein::node {

void Loops::RunOnAll(const std::function<void(uint32_t)>& fn) const {
  struct Round {
    explicit Round(uint32_t loops) : left(loops) {}
    storage::Mutex mutex;
    storage::CondVar done;
    uint32_t left ABSL_GUARDED_BY(mutex);
  };
  const auto round = std::make_shared<Round>(count());
  for (uint32_t i = 0; i < count(); ++i) {
    Post(i, [&fn, round, i] {
      fn(i);
      const storage::MutexLock lock(&round->mutex);
      if (--round->left == 0) round->done.SignalAll();
    });
  }
  const storage::MutexLock lock(&round->mutex);
  while (round->left != 0) round->done.Wait(&round->mutex);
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
