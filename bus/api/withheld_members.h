// The members that must get no records or messages, because they may still accept a revoked login
// (bus/catalog/README.md).
#ifndef SKEIN_BUS_API_WITHHELD_MEMBERS_H_
#define SKEIN_BUS_API_WITHHELD_MEMBERS_H_

#include <atomic>
#include <set>
#include <string>
#include <utility>

#include "storage/base/mutex.h"

namespace skein::bus {

// Thread-safe.
class WithheldMembers {
 public:
  void Set(std::set<std::string> ids) {
    const storage::MutexLock lock(&mutex_);
    any_.store(!ids.empty(), std::memory_order_release);
    ids_ = std::move(ids);
  }
  // It takes no lock while the set is empty.
  bool Contains(const std::string& id) const {
    if (!any_.load(std::memory_order_acquire)) return false;
    const storage::MutexLock lock(&mutex_);
    return ids_.contains(id);
  }

 private:
  std::atomic<bool> any_{false};
  mutable storage::Mutex mutex_;
  std::set<std::string> ids_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_WITHHELD_MEMBERS_H_
