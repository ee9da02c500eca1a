// Changes the configuration of a running node, one change at a time, and holds the certificates and cluster secrets
// that the configuration names. Any thread.
#ifndef SKEIN_NODE_SERVER_LIVE_CONFIG_H_
#define SKEIN_NODE_SERVER_LIVE_CONFIG_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "bus/tls/tls.h"
#include "node/api/node.h"
#include "node/config/change.h"
#include "node/net/client_endpoints.h"
#include "node/replication/credentials.h"
#include "node/runtime/loops.h"
#include "node/server/bus_handle.h"
#include "storage/base/mutex.h"
#include "storage/data_set.h"

namespace skein::node {

class LiveConfig final : public ConfigControl {
 public:
  // These run on the thread that makes the change, and must not make another.
  struct Hooks {
    // `next` has been published.
    std::function<void(const Config& before, const Config& next)> changed;
    // CONFIG SET names requirepass, possibly with its current value.
    std::function<void(const std::string& password)> password_set;
    // The listener must take the sockets of the endpoints again.
    std::function<void()> rebound;
    // The data set whose AOF is switched; null while it is being loaded.
    std::function<storage::DataSet*()> data;
    // The base files of a newly enabled AOF are complete.
    std::function<void()> aof_active;
  };

  // The current configuration is published in `loops`.
  LiveConfig(Loops* loops, ClientEndpoints* endpoints, BusHandle* bus, Hooks hooks)
      : loops_(loops), endpoints_(endpoints), bus_(bus), hooks_(std::move(hooks)) {}

  // Reads the certificates and secrets at startup.
  absl::Status LoadCredentials();
  // Reads the files of the tls- directives again, for new connections.
  absl::Status ReloadCertificates();
  const NodeCredentials& credentials() const { return credentials_; }

  // Records the layout of the data that was loaded at startup. Always calls Hooks::changed, so that directives that
  // were set during the load reach the new data set.
  void SetLoadedLayout(DataShape layout);

  // ---- ConfigControl
  absl::Status Set(const ConfigPairs& pairs) override { return Change(pairs, /*aof_switched=*/false); }
  void SetAndSwitchAof(const ConfigPairs& pairs, const std::function<void(const absl::Status&)>& done) override;
  void SetReplicaOf(std::vector<std::string> arguments) override;
  void SetInheritedLayout(DataShape layout) override;

 private:
  ConfigPtr config() const { return loops_->config(); }
  absl::Status Change(const ConfigPairs& pairs, bool aof_switched);
  // Moves the client sockets, or changes nothing. `tls`: the certificates of `next`.
  absl::Status Rebind(const Config& before, const Config& next, const bus::TlsContextPtr& tls)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  void Publish(const ConfigPtr& next) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  // Derives the member key from the current certificate, and announces it if it has changed.
  void RenewMemberKey(const Config& config) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  // Resets appendonly to no.
  void OnAofFailed(const absl::Status& why);

  Loops* const loops_;
  ClientEndpoints* const endpoints_;
  BusHandle* const bus_;
  const Hooks hooks_;
  storage::Mutex change_mutex_;  // held from reading the configuration until the next one is published
  NodeCredentials credentials_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_LIVE_CONFIG_H_
