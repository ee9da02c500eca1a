#include "node/runtime/loops.h"

#include <algorithm>

namespace skein::node {

void Loops::RunOnAll(const std::function<void(uint32_t)>& fn) const {
  std::vector<std::future<void>> results(count());
  for (uint32_t i = 0; i < count(); ++i) results[i] = Ask(i, [&fn, i] { fn(i); });
  for (const std::future<void>& result : results) result.wait();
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
  // A starting node derives some values before it creates its loops.
  if (std::ranges::count(loops_, nullptr) == 0) Wake(~LoopSet{0});
}

}  // namespace skein::node
