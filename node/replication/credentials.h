// The certificates and cluster secrets that new connections use. Any thread.
#ifndef SKEIN_NODE_REPLICATION_CREDENTIALS_H_
#define SKEIN_NODE_REPLICATION_CREDENTIALS_H_

#include <utility>

#include "bus/tls/tls.h"
#include "bus/trust/trust.h"
#include "storage/base/mutex.h"

namespace skein::node {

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

 private:
  mutable storage::Mutex mutex_;
  bus::TlsContextPtr tls_ ABSL_GUARDED_BY(mutex_);
  bus::SecretsPtr secrets_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_CREDENTIALS_H_
