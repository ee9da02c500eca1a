// The node's role, as RoleDriver has last published it. Any thread.
#ifndef SKEIN_NODE_REPLICATION_ROLE_ROLE_STATUS_H_
#define SKEIN_NODE_REPLICATION_ROLE_ROLE_STATUS_H_

#include <memory>

#include "node/replication/role/role_machine.h"
#include "storage/base/mutex.h"

namespace skein::node {

class RoleStatus {
 public:
  std::shared_ptr<const role::Role> get() const {
    const storage::MutexLock lock(&mutex_);
    return role_;
  }
  void Set(const role::Role& role) {
    const storage::MutexLock lock(&mutex_);
    if (*role_ != role) role_ = std::make_shared<const role::Role>(role);
  }

 private:
  mutable storage::Mutex mutex_;
  std::shared_ptr<const role::Role> role_ ABSL_GUARDED_BY(mutex_) = std::make_shared<const role::Role>();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_ROLE_ROLE_STATUS_H_
