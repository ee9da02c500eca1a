// The settings of cjson, such as encode_sparse_array, which stay in effect for later scripts. Each loop has its own
// VM, so they are exchanged here before and after a run. Thread-safe.
#ifndef SKEIN_NODE_SCRIPTING_JSON_SETTINGS_H_
#define SKEIN_NODE_SCRIPTING_JSON_SETTINGS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "storage/base/mutex.h"

namespace skein::node {

class JsonSettings {
 public:
  // The name of a function of cjson, and its arguments.
  using Values = std::map<std::string, std::vector<std::string>>;

  // Grows with each change.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // The settings that scripts have changed since the last Reset.
  Values changed() const {
    const storage::MutexLock lock(&mutex_);
    return changed_;
  }
  void Change(const Values& changes) {
    const storage::MutexLock lock(&mutex_);
    for (const auto& [name, arguments] : changes) changed_[name] = arguments;
    ++version_;
  }
  void Reset() {
    const storage::MutexLock lock(&mutex_);
    changed_.clear();
    ++version_;
  }

 private:
  mutable storage::Mutex mutex_;
  Values changed_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> version_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_JSON_SETTINGS_H_
