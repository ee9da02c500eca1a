// The process: assembles loops, shards, bus and configuration.
#ifndef SKEIN_NODE_SERVER_NODE_IMPL_H_
#define SKEIN_NODE_SERVER_NODE_IMPL_H_

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/balance/balancer.h"
#include "node/net/admission.h"
#include "node/net/client_endpoints.h"
#include "node/replication/host.h"
#include "node/runtime/stall_watchdog.h"
#include "node/server/loop_impl.h"
#include "node/server/reloader.h"
#include "node/server/shared_parts.h"
#include "node/server/shutdown_requests.h"
#include "storage/folder/load_progress.h"

namespace skein::proto {
class NodeStatus;
}

namespace skein::node {

class HttpServer;
class MigrationControl;
class PsyncLink;
class ReplicationService;
class SyncClients;
struct CatalogParts;

struct NodeOptions {
  ConfigPtr config;
  // Opens the data set; `on_progress` is to be called by its writers. Default: storage::DataSet::Open.
  std::function<absl::StatusOr<std::unique_ptr<storage::DataSet>>(storage::DataSetOptions)> open_data;
  // Default: bus::Bus::Start. Called if cluster-enabled is yes.
  std::function<absl::StatusOr<std::unique_ptr<bus::Bus>>(bus::BusOptions, bus::BusCallbacks)> start_bus;
  // Listens on free ports instead of config->port and, unless it is 0, config->tls_port: tests.
  bool any_port = false;
};

// What it says of the data set is what that is like.
ConfigPtr WithShape(const Config& config, const storage::DataSet& data);

class NodeImpl final : public ReplicationHost {
 public:
  // start.cc. Binds, and starts the loops: clients are answered from now on, most of them with LOADING, while a thread
  // reads the data set and joins the cluster. On an error nothing is left running. The message is for the operator; the
  // process exits with code 2.
  static absl::StatusOr<std::unique_ptr<NodeImpl>> Begin(NodeOptions options);
  // Waits until it serves, or says why it cannot: as for Begin; what runs ends with the node.
  absl::Status AwaitServing();
  // Both.
  static absl::StatusOr<std::unique_ptr<NodeImpl>> Start(NodeOptions options);
  // Readable once AwaitServing would not wait.
  int start_ended_fd() const { return start_ended_fd_; }
  // True: it does not serve yet, and will not. False: it does, so there may be data to be kept.
  bool AbandonStart();
  ~NodeImpl() override;  // Stop, if it has not been called

  // Readable once a shutdown has been asked for.
  int shutdown_fd() const { return shutdown_.fd(); }
  // Waits for replicas, fails over and saves the RDB file, as the request says or, if none has come, `of_signal`;
  // writes are held back meanwhile. After an error the node goes on. Not on a loop's thread.
  absl::Status PrepareStop(const ShutdownOptions& of_signal = {});
  // The clean stop: sessions stop, shards finish, logs drain and sync, writers end, the bus stops. In this order no
  // record is lost. Not on a loop's thread. The status is that of the last syncs.
  absl::Status Stop();
  // For a process that exits without Stop.
  void CloseEndpoints() { endpoints_.Close(); }
  // Reads the files of the tls- directives again, for new connections.
  absl::Status ReloadCertificates();
  uint16_t http_port() const { return http_port_; }  // 0: none

  // ---- Node
  uint32_t loop_count() const override { return shared_.loops.count(); }
  uint32_t shard_count() const override { return shared_.shards.count(); }
  bus::Bus* bus() const override { return bus_.load(std::memory_order_acquire); }
  Replication* replication() const override;
  SlotMigrations* migrations() const override;
  AccessControl* acl() const override { return &shared_.loops.acl(); }
  CatalogService* catalog() const override { return catalog_.get(); }
  Trackers* trackers() const override { return &shared_.broker.trackers(); }
  storage::DataSet& data() const override { return *data_; }
  LoadingFigures loading() const override;
  DiskStatus disk_status() const override;
  int64_t start_time_ms() const override { return start_time_ms_; }
  const std::string& run_id() const override { return run_id_; }
  uint64_t connected_clients() const override { return limiter_.count(); }
  absl::Status RequestShutdown(ShutdownRequest request) override;
  bool AbortShutdown() override { return !starting() && shutdown_.Abort(); }
  absl::Status SetConfig(const std::vector<std::pair<std::string, std::string>>& pairs) override;
  void SwitchLog(const std::vector<std::pair<std::string, std::string>>& pairs,
                 const std::function<void(const absl::Status&)>& done) override;
  void Reload(const ReloadRequest& request, const std::function<void(const absl::Status&)>& done) override {
    if (starting()) return done(absl::UnavailableError("the node is starting"));
    reloader_.Start(request, done);
  }
  void BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) override;  // failover.cc
  ConfigPtr config() const override { return shared_.loops.config(); }
  bus::TopologyPtr topology() const override;
  void ResetStats() override;
  DeferredReply Defer(Call& call) override;
  void GatherLoops(Call& call, std::function<std::string(Loop&)> part,
                   std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) override;
  bool HasWorkingMemory(size_t bytes) override {
    return bytes <= ReplyLimit::kStep ||
           ClientMemory::Reservation(&shared_.client_memory, /*exempt=*/true).GrowTo(bytes, 0);
  }

  // ---- ReplicationHost
  Loops& loops() override { return shared_.loops; }
  ShardSet& shards() override { return shared_.shards; }
  LoopReplication& flows_of(uint32_t loop) override { return loops_[loop]->replication(); }
  SyncService& sync_clients() override;
  RedisLink& redis_link() override;
  uint16_t port() const override { return endpoints_.port(); }
  uint16_t tls_port() const override { return endpoints_.tls_port(); }
  bus::TlsContextPtr tls_context() const override;
  bus::SecretsPtr secrets() const override;
  storage::Libraries libraries() override { return shared_.libraries.Get(); }
  bool starting() const override { return starting_.load(std::memory_order_acquire); }
  bool stopping() const override { return stopping_.load(std::memory_order_relaxed); }
  void NoteReplicaOf(std::vector<std::string> words) override;
  void ReviewCommitPoint() override;
  void CheckAcks(std::function<void()> done) override;
  void OnAcks(uint32_t on_loop) override;
  std::mutex& layout_mutex() override { return layout_mutex_; }
  storage::DataSetOptions DataOptions(const Config& config) override;
  bool ExchangeData(std::unique_ptr<storage::DataSet>* data) override;  // rehost.cc
  void NoteShape() override;

  // ---- For the loops
  LoopImpl& loop(uint32_t i) { return *loops_[i]; }
  // Runs `fn` on that loop, in a control message.
  void OnLoop(uint32_t i, std::function<void(LoopImpl&)> fn) {
    loops().Post(i, [this, i, fn = std::move(fn)] { fn(loop(i)); });
  }
  // rehost.cc. All loops stand still. If `ready` says so on each, and then `change` on the calling thread, each does
  // `go_on`, and none serves before all have done it. False: they go on as before. Not on a loop's thread.
  bool Together(const std::function<bool(LoopImpl&)>& ready, const std::function<bool()>& change,
                const std::function<void(LoopImpl&)>& go_on);
  ReplicationService& replication_service() { return *replication_; }
  MigrationControl& migration_control() { return *migrations_; }
  const ClientLimiter& limiter() const { return limiter_; }
  // A stop has been asked for with SHUTDOWN NOSAVE, which does not wait for a script that has written.
  bool abandons_scripts() const { return abandons_scripts_.load(std::memory_order_relaxed); }

  // balancing.cc; loop 0
  void TendBalance();
  std::string DrainStatus() const override;
  // balancing.cc; any loop
  std::string MigrationInfo() const override;
  void AddMigrationStatus(proto::NodeStatus* account) const;

  // Called by a loop that has drained.
  void OnDrained();

 private:
  explicit NodeImpl(NodeOptions options);
  // start.cc
  absl::Status Open();
  absl::Status Load(const storage::DataSetOptions& options);
  absl::Status JoinCluster(bool restored);
  // What the bus wants done is done in its order, once bus() is there to be answered.
  void FromBus(std::function<void()> fn);
  // node_status.cc. A serialized proto::NodeStatus, on some thread; never where the loops end first.
  void Describe(bool details, std::function<void(std::string account)> done);
  proto::NodeStatus OwnStatus() const;
  // The same of any member; empty: it does not answer.
  void Inquire(const std::string& id, bool details, std::function<void(std::string account)> done);
  // The newest topology; with cluster-enabled no, one of this node alone.
  bus::TopologyPtr ShownCluster() const;
  // catalog_parts.cc
  CatalogParts MakeCatalogParts();
  // health.cc
  absl::Status StartHttp(const Config& config);
  absl::Status Alive() const;
  absl::Status Ready() const;
  // Serves the connection as a client of loop 0.
  void ServeOwn(int fd);
  void TakeData(std::unique_ptr<storage::DataSet>* data);
  void Publish(const bus::TopologyPtr& topology);
  void DataPlane(bus::DataPlane* data_plane);
  // failover.cc
  void OnFreeze(int64_t until_mono_ms);
  void Spread(const ConfigPtr& next);
  absl::Status ChangeConfig(const std::vector<std::pair<std::string, std::string>>& pairs, bool switched);
  // Moves the client sockets, or changes nothing. `tls`: the certificates that go with `next`.
  absl::Status Rebind(const Config& before, const Config& next, const bus::TlsContextPtr& tls);
  // appendonly is no from now on, whatever was configured.
  void LogIsOff(const absl::Status& why);
  void BeginServing();
  // Refuses SAFE, and makes NOSAVE abandon a running script.
  absl::Status AdmitShutdown(const ShutdownOptions& options);
  absl::Status SaveAndWait();
  // When the loops have ended.
  bool ChangedSinceSave();

  NodeOptions options_;
  ClientLimiter limiter_;
  SharedParts shared_;
  std::vector<std::unique_ptr<LoopImpl>> loops_;
  std::unique_ptr<storage::DataSet> data_;
  std::mutex layout_mutex_;
  std::mutex swap_mutex_;  // what the bus thread looks at of the data set is being exchanged
  std::mutex together_;    // one reason to stand still at a time
  std::unique_ptr<ReplicationService> replication_;
  std::unique_ptr<SyncClients> sync_clients_;
  std::unique_ptr<PsyncLink> redis_link_;
  std::unique_ptr<MigrationControl> migrations_;
  std::unique_ptr<CatalogService> catalog_;
  std::unique_ptr<bus::Bus> owned_bus_;
  std::atomic<bus::Bus*> bus_{nullptr};
  int64_t start_time_ms_ = 0;
  std::string run_id_;
  ClientEndpoints endpoints_;
  uint16_t http_port_ = 0;
  int drained_fd_ = -1, start_ended_fd_ = -1;
  std::atomic<bool> running_{false};   // loops have been started
  std::atomic<bool> has_data_{false};  // and have the shards that were read
  std::atomic<bool> starting_{true};
  std::unique_ptr<StallWatchdog> watchdog_;
  Balancer balancer_;
  Reloader reloader_{this};
  std::unique_ptr<HttpServer> http_;  // ends before the loops
  storage::LoadProgress progress_;
  bool has_keys_ = false;  // at its start
  std::thread starter_;
  std::condition_variable started_;
  std::mutex early_mutex_;
  std::vector<std::function<void()>> early_;
  ShutdownRequests shutdown_;
  bool stopped_ = false;
  std::atomic<bool> stopping_{false};     // a stop has been asked for, and is not refused yet
  std::optional<uint64_t> saved_offset_;  // of the shutdown's save, which is repeated at the end if it is outdated
  std::atomic<bool> abandons_scripts_{false};

  mutable std::mutex mutex_;  // newest snapshots; never on the path of a command
  bus::TlsContextPtr tls_context_;
  bus::SecretsPtr secrets_;
  bus::TopologyPtr topology_;
  std::optional<absl::Status> start_ended_;
  bool abandoned_ = false;    // the process ends before it has served
  std::mutex config_change_;  // one CONFIG SET at a time
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_NODE_IMPL_H_
