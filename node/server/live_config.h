// Changes the configuration of a running node, and holds the certificates and cluster secrets that the configuration
// names. Any thread.
//
// A change has two phases. Prepare does everything that can fail: it checks values, reads files and binds sockets.
// Apply cannot fail. A directive that needs a new fallible step adds it to Prepare, never to Hooks::changed.
#ifndef SKEIN_NODE_SERVER_LIVE_CONFIG_H_
#define SKEIN_NODE_SERVER_LIVE_CONFIG_H_

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/tls/tls.h"
#include "node/api/node.h"
#include "node/config/change.h"
#include "node/net/client_endpoints.h"
#include "node/replication/credentials.h"
#include "node/runtime/loops.h"
#include "node/server/bus_handle.h"
#include "storage/base/mutex.h"
#include "storage/data_set.h"
#include "storage/folder/ownership.h"

namespace skein::node {

class LiveConfig final : public ConfigControl {
 public:
  // The hooks run on the thread that changes the configuration, and must not change it themselves.
  struct Hooks {
    // Called after `next` has been published.
    std::function<void(const Config& before, const Config& next)> changed;
    // Called whenever CONFIG SET names requirepass, even if the value is unchanged.
    std::function<void(const std::string& password)> password_set;
    // Called when the listener must fetch the sockets from ClientEndpoints again.
    std::function<void()> rebound;
    // Returns the data set whose AOF is to be turned on or off, or null while the data is being loaded.
    std::function<storage::DataSet*()> data;
    // Called when the base files of a newly enabled AOF are complete.
    std::function<void()> aof_active;
  };

  // The current configuration is published in `loops`.
  LiveConfig(Loops* loops, ClientEndpoints* endpoints, BusHandle* bus, Hooks hooks)
      : loops_(loops), endpoints_(endpoints), bus_(bus), hooks_(std::move(hooks)) {}

  // Reads the certificates and secrets at startup.
  absl::Status LoadCredentials();
  // Reads the files of the tls- directives again, for new connections.
  absl::Status ReloadCertificates();
  // Takes the bus's key, which the client ports use with tls-cluster.
  void SetMemberKey(bus::MemberKeyPtr key);
  const NodeCredentials& credentials() const { return credentials_; }

  // Claims the RDB file at startup, before any data is read.
  absl::Status ClaimFiles();
  // Turns off the implied AOF of a starting node.
  void OnNoSpaceForAof(const absl::Status& why);
  // Call it after the last save, so that the next process need not wait until this one has freed its memory.
  void ReleaseFiles();
  // Adjusts the default of maxmemory to a new limit of the container. Call it on a loop.
  void OnContainerMemory(uint64_t limit);

  // Changes cluster-shared-state, unless it has been set. Call it on a loop.
  void ImplySharing(bool shares);

  // Records the layout of the data that was loaded at startup. Always calls Hooks::changed, so that directives that
  // were set during the load reach the new data set.
  void SetLoadedLayout(DataShape layout);

  // ---- ConfigControl
  absl::Status Set(const ConfigPairs& pairs) override;
  absl::Status Check(const ConfigPairs& pairs) override;
  void SetAfter(const ConfigPairs& pairs, const std::function<void(Done)>& step, const Done& done) override;
  void SetAndSwitchAof(const ConfigPairs& pairs, const Done& done) override;
  void SetReplicaOf(std::vector<std::string> arguments) override;
  void SetInheritedLayout(DataShape layout) override;

 private:
  // A change for which everything that can fail has succeeded. It must be applied or abandoned.
  struct Prepared {
    ConfigPairs pairs;
    ConfigPtr base, next;  // the configuration that it was checked against, and the result
    std::optional<bus::TlsContextPtr> tls;
    std::optional<bus::SecretsPtr> secrets;
    std::shared_ptr<storage::SnapshotClaim> snapshot;
    bool switches_aof = false;
    bool moves_sockets = false;
  };
  using Waiting = std::list<Prepared>::iterator;

  ConfigPtr config() const { return loops_->config(); }
  absl::StatusOr<Prepared> Prepare(const ConfigPairs& pairs, bool switches_aof)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  // Refuses a change that would make a waiting one invalid, or that would be invalid after it.
  absl::Status CheckAgainstWaiting(const Prepared& change) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  absl::Status ReadCredentials(Prepared* change) const;
  absl::Status BindSockets(Prepared* change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  void Apply(const Prepared& change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  void Abandon(const Prepared& change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);

  // Prepares a change that waits for a step elsewhere. Other changes can be made until Finish is called.
  absl::StatusOr<Waiting> Begin(const ConfigPairs& pairs, bool switches_aof);
  void Finish(Waiting change, bool apply);

  void Publish(const ConfigPtr& next) ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  // Gives new certificates to the clients and the bus.
  void UseCertificates(const Config& config, const bus::TlsContextPtr& tls)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  // Resets appendonly to no.
  void OnAofFailed(const absl::Status& why);

  Loops* const loops_;
  ClientEndpoints* const endpoints_;
  BusHandle* const bus_;
  const Hooks hooks_;
  storage::Mutex change_mutex_;  // held from reading the configuration until the next one is published
  std::list<Prepared> waiting_ ABSL_GUARDED_BY(change_mutex_);
  std::shared_ptr<storage::SnapshotClaim> snapshot_ ABSL_GUARDED_BY(change_mutex_);
  bus::MemberKeyPtr member_key_ ABSL_GUARDED_BY(change_mutex_);
  NodeCredentials credentials_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_LIVE_CONFIG_H_
