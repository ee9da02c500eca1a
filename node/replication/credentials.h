// The certificates, cluster secrets and member key that new connections use. Any thread.
#ifndef SKEIN_NODE_REPLICATION_CREDENTIALS_H_
#define SKEIN_NODE_REPLICATION_CREDENTIALS_H_

#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "bus/api/topology.h"
#include "bus/tls/tls.h"
#include "bus/trust/member_key.h"
#include "bus/trust/trust.h"
#include "storage/base/mutex.h"

namespace skein::node {

class User;

class NodeCredentials {
 public:
  // Null if nothing uses TLS.
  bus::TlsContextPtr tls() const {
    const storage::MutexLock lock(&mutex_);
    return tls_;
  }
  void set_tls(bus::TlsContextPtr tls) {
    const storage::MutexLock lock(&mutex_);
    tls_ = std::move(tls);
  }

  // Null without a cluster-secret.
  bus::SecretsPtr secrets() const {
    const storage::MutexLock lock(&mutex_);
    return secrets_;
  }
  void set_secrets(bus::SecretsPtr secrets) {
    const storage::MutexLock lock(&mutex_);
    secrets_ = std::move(secrets);
  }

  // Null without tls-cluster.
  bus::MemberKeyPtr member_key() const {
    const storage::MutexLock lock(&mutex_);
    return member_key_;
  }
  void set_member_key(bus::MemberKeyPtr key) {
    const storage::MutexLock lock(&mutex_);
    member_key_ = std::move(key);
  }

  // Returns the secrets by which this node and another prove to each other that they are members: cluster-secret if it
  // is set, or else the one that follows from their member keys. Returns null if there is neither. `topology` may be
  // null.
  bus::SecretsPtr SecretsWith(const bus::Topology* topology, std::string_view node_id) const;
  // Returns the secrets that a replica or a migration must prove after it has logged in as `user`, or null if its
  // password is enough. The member login is never enough, because it can be replayed. An error's message is the reply.
  absl::StatusOr<bus::SecretsPtr> SecretsToDemand(const User& user, const bus::Topology* topology,
                                                  std::string_view node_id) const;

 private:
  mutable storage::Mutex mutex_;
  bus::TlsContextPtr tls_ ABSL_GUARDED_BY(mutex_);
  bus::SecretsPtr secrets_ ABSL_GUARDED_BY(mutex_);
  bus::MemberKeyPtr member_key_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_CREDENTIALS_H_
