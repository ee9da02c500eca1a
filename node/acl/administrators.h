// The users who may add nodes to the cluster, and their passwords, which the bus asks of nodes that it does not know.
#ifndef SKEIN_NODE_ACL_ADMINISTRATORS_H_
#define SKEIN_NODE_ACL_ADMINISTRATORS_H_

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "bus/trust/administrator_passwords.h"
#include "node/acl/user.h"
#include "storage/base/mutex.h"

namespace skein::node {

// Thread-safe. Its lock is held only briefly, because the bus thread takes it.
class Administrators {
 public:
  explicit Administrators(CommandLookup lookup) : lookup_(lookup) {}

  // Whether the user may run CLUSTER MEET, and also ACL SETUSER or CONFIG SET. CLUSTER MEET alone does not count,
  // because applications are often given +cluster.
  bool Includes(const User& user) const;

  // Call these for every user that is defined, changed or deleted.
  void Update(const User& user);
  void Remove(const std::string& name);
  // Call this when the users are those of the configuration.
  void RememberConfigured();

  // Returns the same pointer until an administrator changes. It has the first bus::kMaxSecrets passwords.
  bus::AdministratorPasswordsPtr passwords() const;

 private:
  void Erase(const std::string& name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Those of the default user come first.
  std::vector<std::string> CurrentHashes() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const CommandLookup lookup_;
  mutable storage::Mutex mutex_;
  std::map<std::string, std::vector<std::string>, std::less<>> hashes_ ABSL_GUARDED_BY(mutex_);  // by user
  std::set<std::string> without_password_ ABSL_GUARDED_BY(mutex_);
  // A new node may still have one of these. Each list has at most bus::kMaxSecrets hashes.
  std::vector<std::string> configured_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> former_ ABSL_GUARDED_BY(mutex_);  // newest first
  mutable bus::AdministratorPasswordsPtr cached_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_ADMINISTRATORS_H_
