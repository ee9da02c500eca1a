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
#include "node/api/node.h"
#include "node/balance/balancer.h"
#include "node/net/admission.h"
#include "node/net/client_memory.h"
#include "node/replies/monitors.h"
#include "node/runtime/stall_watchdog.h"
#include "node/scripting/sources.h"
#include "node/server/loop_impl.h"
#include "storage/folder/load_progress.h"

namespace skein::proto {
class Account;
}

namespace skein::node {

class HttpServer;
class ListenSocket;
class MigrationControl;
class ReplicaControl;
struct FlowStatus;

// When a message is run that finds its loop in a long script.
enum class DuringScript : uint8_t {
  kWaits,
  kOnceBusy,  // then it is refused, or it only brings back an answer
  kAtOnce,    // it touches no data
};

// Something to be done on a loop, in words of its own.
class ClosureMessage final : public Message {
 public:
  explicit ClosureMessage(std::function<void(LoopImpl&)> fn, DuringScript when = DuringScript::kWaits)
      : fn_(std::move(fn)), when_(when) {}
  void Run(LoopImpl& loop, std::unique_ptr<Message>) override { fn_(loop); }
  bool OvertakesScript(LoopImpl& loop, uint64_t) override {
    return when_ == DuringScript::kAtOnce || (when_ == DuringScript::kOnceBusy && loop.busy() != nullptr);
  }

 private:
  std::function<void(LoopImpl&)> fn_;
  DuringScript when_;
};

// An accepted connection on its way to its loop. If it never arrives, descriptor and admission are given back.
class NewClient final : public Message {
 public:
  NewClient(int fd, Admission admission, std::string addr, std::string laddr, bus::TlsContextPtr tls,
            std::string_view denial, bool own = false)
      : fd_(fd),
        admission_(std::move(admission)),
        addr_(std::move(addr)),
        laddr_(std::move(laddr)),
        tls_(std::move(tls)),
        denial_(denial),
        own_(own) {}
  ~NewClient() override;
  void Run(LoopImpl& loop, std::unique_ptr<Message>) override;
  bool OvertakesScript(LoopImpl&, uint64_t) override { return true; }

 private:
  int fd_;
  Admission admission_;
  std::string addr_, laddr_;
  bus::TlsContextPtr tls_;
  std::string_view denial_;
  bool own_;  // this node itself, which need not prove anything
};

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

class NodeImpl final : public Node {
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
  // Its data set is being read.
  bool starting() const { return starting_.load(std::memory_order_acquire); }
  ~NodeImpl() override;  // Stop, if it has not been called

  // Readable once a shutdown has been asked for.
  int shutdown_fd() const { return shutdown_fd_; }
  // Saves the RDB file if the request says so, or if none has come and save points are set (a signal): writes are held
  // back meanwhile. An error if it could not be saved and the request does not insist; then the node goes on. Not on a
  // loop's thread.
  absl::Status PrepareStop();
  // The clean stop: sessions stop, shards finish, logs drain and sync, writers end, the bus stops. In this order no
  // record is lost. Not on a loop's thread. The status is that of the last syncs.
  absl::Status Stop();
  uint16_t port() const { return port_; }
  uint16_t tls_port() const { return tls_port_; }    // 0: none
  uint16_t http_port() const { return http_port_; }  // 0: none

  // ---- Node
  uint32_t loop_count() const override { return static_cast<uint32_t>(loops_.size()); }
  uint32_t shard_count() const override { return shard_count_.load(std::memory_order_relaxed); }
  bus::Bus* bus() const override { return bus_.load(std::memory_order_acquire); }
  Replication* replication() const override;
  SlotMigrations* migrations() const override;
  storage::DataSet& data() const override { return *data_; }
  LoadingFigures loading() const override;
  int64_t start_time_ms() const override { return start_time_ms_; }
  const std::string& run_id() const override { return run_id_; }
  uint64_t connected_clients() const override { return desk_.count(); }
  absl::Status RequestShutdown(ShutdownRequest request) override;
  absl::Status SetConfig(const std::vector<std::pair<std::string, std::string>>& pairs) override;
  void SwitchLog(const std::vector<std::pair<std::string, std::string>>& pairs,
                 std::function<void(const absl::Status&)> done) override;
  void BecomeEmptyPrimary(std::function<void(const absl::Status&)> done) override;  // failover.cc
  ConfigPtr config() const override;
  bus::TopologyPtr topology() const override;
  void ResetStats() override;
  DeferredReply Defer(Call& call) override;
  void GatherLoops(Call& call, std::function<std::string(Loop&)> part,
                   std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) override;
  void CollectShards(Loop& from, std::function<std::string(storage::Shard&)> part,
                     std::function<void(std::vector<std::string>)> done) override;
  void GatherShards(Call& call, std::function<std::string(storage::Shard&)> part,
                    std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) override;

  // ---- The loops
  LoopImpl& loop(uint32_t i) { return *loops_[i]; }
  uint32_t LoopOf(uint32_t shard) const { return shard % loop_count(); }
  // The newest that the shard has, or had: where its LSNs are. Any thread.
  storage::Log* log(uint32_t shard) const { return logs_[shard].load(std::memory_order_acquire); }
  storage::Lsn ShardEnd(uint32_t shard) { return loops_[LoopOf(shard)]->ShardEnd(shard); }
  AdmissionDesk& desk() { return desk_; }
  ClientMemory& client_memory() { return client_memory_; }
  bool HasWorkingMemory(size_t bytes) override {
    return bytes <= ReplyLimit::kStep || ClientMemory::Reservation(&client_memory_, /*exempt=*/true).GrowTo(bytes, 0);
  }
  Monitors& monitors() { return monitors_; }
  ScriptSources& script_sources() { return script_sources_; }
  LibrarySources& library_sources() { return library_sources_; }
  // Any thread: a stop has been asked for; and as SHUTDOWN NOSAVE, which does not wait for a script that has written.
  bool stopping() const { return stopping_.load(std::memory_order_relaxed); }
  bool abandons_scripts() const { return abandons_scripts_.load(std::memory_order_relaxed); }

  // ---- Replication; any thread
  // Any thread: whether the last look found that as much as maxmemory is nearly used.
  bool short_of_memory() const { return short_of_memory_.load(std::memory_order_relaxed); }
  void set_short_of_memory(bool yes) {
    if (short_of_memory() != yes) short_of_memory_.store(yes, std::memory_order_relaxed);
  }
  ReplicaControl& control() { return *control_; }
  FlowStatus* flow_status(uint32_t shard);
  // What this node calls itself in flows.
  const std::string& replication_id() const { return run_id_; }
  uint64_t NextFlowId() { return next_flow_id_.fetch_add(1, std::memory_order_relaxed); }
  void OnAcks();
  void OnFlowChanged();
  // `replicaof` in the configuration, which CONFIG REWRITE writes; empty: none.
  void NoteReplicaOf(std::vector<std::string> words);
  // The certificates for new connections; null if nothing uses TLS.
  bus::TlsContextPtr tls_context() const;
  // cluster-secret; null if there is none.
  bus::SecretsPtr secrets() const;
  uint64_t NextClientId() { return next_client_id_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t NextSlowLogId() { return next_slowlog_id_.fetch_add(1, std::memory_order_relaxed); }
  void Post(uint32_t loop, std::function<void(LoopImpl&)> fn, DuringScript when = DuringScript::kWaits) {
    loops_[loop]->mailbox().Post(std::make_unique<ClosureMessage>(std::move(fn), when));
  }
  // `part` on every shard, on its loop; then `done` on `home` with the parts in shard order. `done` runs before this
  // returns if all shards are on `home` and there is no other loop.
  void AskShards(LoopImpl& home, bool write, ShardTask part,
                 std::function<void(LoopImpl&, std::vector<ShardPart>)> done, DuringScript when = DuringScript::kWaits);
  // On every loop, and returns when all have done it. Not on a loop's thread.
  void OnAllLoops(std::function<void(LoopImpl&)> fn);

  // ---- Another data set instead of this one (start.cc, replication/shape_change.h); rehost.cc
  // Held while the data set is being exchanged, or must not be.
  std::mutex& layout_mutex() { return layout_mutex_; }
  // What the configuration says, with this node's callbacks.
  storage::DataSetOptions DataOptions(const Config& config);
  // Whether answers are being gathered from loops or shards.
  bool gathers() const { return gathers_.load(std::memory_order_acquire) != 0; }
  // All loops stand still and, if nothing that they have begun needs the old shards, take those of *data, which is the
  // old data set then. False: not yet. Not on a loop's thread.
  bool ExchangeData(std::unique_ptr<storage::DataSet>* data);
  // The configuration tells what the data set is like.
  void NoteShape();

  // balancing.cc; loop 0
  void TendBalance();
  std::string DrainStatus() const override;

  // Called by a loop that has drained.
  void OnDrained();

 private:
  explicit NodeImpl(NodeOptions options);
  // start.cc
  absl::Status Open();
  absl::Status Bind(const Config& config, std::vector<ListenSocket>* sockets);
  absl::Status Load(const storage::DataSetOptions& options);
  absl::Status JoinCluster();
  // What the bus wants done is done in its order, once bus() is there to be answered.
  void FromBus(std::function<void()> fn);
  // account.cc. A serialized proto::Account, on some thread; never where the loops end first.
  void Describe(bool details, std::function<void(std::string account)> done);
  proto::Account OwnAccount() const;
  // The same of any member; empty: it does not answer.
  void Inquire(const std::string& id, bool details, std::function<void(std::string account)> done);
  // The newest topology; with cluster-enabled no, one of this node alone.
  bus::TopologyPtr ShownCluster() const;
  // health.cc
  absl::Status StartHttp(const Config& config);
  absl::Status Alive() const;
  absl::Status Ready() const;
  // Serves the connection as a client of loop 0.
  void ServeOwn(int fd);
  // rehost.cc
  // All loops stand still. If `ready` says so on each, and then `change` on the calling thread, each does `go_on`, and
  // none serves before all have done it. False: they go on as before.
  bool Together(std::function<bool(LoopImpl&)> ready, const std::function<bool()>& change,
                std::function<void(LoopImpl&)> go_on);
  void TakeData(std::unique_ptr<storage::DataSet>* data);
  void Publish(bus::TopologyPtr topology);
  void Deliver(std::vector<bus::PublishedMessage> published);
  void DataPlane(bus::DataPlane* data_plane);
  // failover.cc
  void OnPromote(uint64_t epoch);
  void OnFreeze(int64_t until_mono_ms);
  void TendPromotion();
  // Before a stop: a replica takes over what this node serves, if there is one. Waits for it, with a limit, and then
  // for clients to learn of it, beyond those that stay until the end.
  void HandOver(uint64_t clients_to_stay);
  void RedirectClients(uint64_t to_stay) const;
  void Spread(ConfigPtr config);
  absl::Status ChangeConfig(const std::vector<std::pair<std::string, std::string>>& pairs, bool switched);
  // appendonly is no from now on, whatever was configured.
  void LogIsOff(const absl::Status& why);
  void NoteLog(uint32_t shard);
  // Every loop looks again at what its replies wait for.
  void GateAnew();
  void BeginServing();
  // The counting of an answer that is being gathered.
  struct Gathering {
    explicit Gathering(NodeImpl* node) : node(node) { node->gathers_.fetch_add(1, std::memory_order_acq_rel); }
    ~Gathering() { node->gathers_.fetch_sub(1, std::memory_order_acq_rel); }
    Gathering(const Gathering&) = delete;
    Gathering& operator=(const Gathering&) = delete;
    NodeImpl* const node;
  };
  absl::Status SaveAndWait();
  // When the loops have ended.
  bool ChangedSinceSave() const;

  NodeOptions options_;
  AdmissionDesk desk_;
  ClientMemory client_memory_;
  ScriptSources script_sources_;
  LibrarySources library_sources_;
  Monitors monitors_{this};
  std::vector<std::unique_ptr<LoopImpl>> loops_;
  std::atomic<bool> short_of_memory_{false};
  std::unique_ptr<storage::DataSet> data_;
  std::vector<std::atomic<storage::Log*>> logs_;  // set by the shards' loops
  std::atomic<uint32_t> shard_count_{0};
  std::atomic<uint32_t> gathers_{0};
  std::mutex layout_mutex_;
  std::mutex swap_mutex_;  // what the bus thread looks at of the data set is being exchanged
  std::mutex together_;    // one reason to stand still at a time
  std::unique_ptr<ReplicaControl> control_;
  std::unique_ptr<MigrationControl> migrations_;
  // The bus thread's: the reign that it has asked for.
  struct {
    std::atomic<uint64_t> epoch{0};
    std::atomic<int64_t> again_ms{0};  // CLOCK_MONOTONIC; 0: not to be tried again
  } promoting_;
  std::unique_ptr<bus::Bus> owned_bus_;
  std::atomic<bus::Bus*> bus_{nullptr};
  int64_t start_time_ms_ = 0;
  std::string run_id_;
  uint16_t port_ = 0, tls_port_ = 0, http_port_ = 0;
  int shutdown_fd_ = -1, drained_fd_ = -1, start_ended_fd_ = -1;
  std::atomic<bool> running_{false};   // loops have been started
  std::atomic<bool> has_data_{false};  // and have the shards that were read
  std::atomic<bool> starting_{true};
  std::unique_ptr<Relief> relief_;
  Balancer balancer_;
  std::unique_ptr<HttpServer> http_;  // ends before the loops
  storage::LoadProgress progress_;
  bool has_keys_ = false;  // at its start
  std::thread starter_;
  std::condition_variable started_;
  std::mutex early_mutex_;
  std::vector<std::function<void()>> early_;
  bool stopped_ = false;
  std::atomic<bool> stopping_{false};  // a stop has been asked for, and is not refused yet
  bool save_on_stop_ = false;          // what has changed since the last save is to be saved when the loops have ended
  std::atomic<bool> abandons_scripts_{false};
  std::atomic<uint64_t> next_client_id_{1}, next_slowlog_id_{0}, next_flow_id_{1};

  mutable std::mutex mutex_;  // newest snapshots; never on the path of a command
  ConfigPtr config_;
  bus::TlsContextPtr tls_context_;
  bus::SecretsPtr secrets_;
  bus::TopologyPtr topology_;
  std::optional<ShutdownRequest> shutdown_;
  std::optional<absl::Status> start_ended_;
  bool abandoned_ = false;    // the process ends before it has served
  std::mutex config_change_;  // one CONFIG SET at a time
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_NODE_IMPL_H_
