#include "node/server/node_impl.h"

#include <glog/logging.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/tls/validity.h"
#include "fmt/format.h"
#include "node/api/refusals.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/import_command.h"
#include "node/config/change.h"
#include "node/config/check.h"
#include "node/config/directives.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "node/http/http_server.h"
#include "node/log/logging.h"
#include "node/migration/migration_control.h"
#include "node/psync/psync_link.h"
#include "node/replication/replication_service.h"
#include "node/sync/sync_clients.h"
#include "node/util/random_id.h"

namespace skein::node {
namespace {

// Whether a directive whose name begins so is among them.
bool Names(const std::vector<std::pair<std::string, std::string>>& pairs, std::string_view prefix) {
  for (const auto& [name, value] : pairs) {
    const Directive* const d = FindDirective(name);
    if (d != nullptr && d->name.starts_with(prefix)) return true;
  }
  return false;
}

}  // namespace

ConfigPtr WithShape(const Config& config, const storage::DataSet& data) {
  auto next = std::make_shared<Config>(config);
  next->said_shape = ConfiguredShape(config);
  next->storage_shards = data.shard_count();
  next->databases = data.databases();
  return next;
}

NodeImpl::NodeImpl(NodeOptions options)
    : options_(std::move(options)),
      limiter_(options_.config->maxclients),
      shared_(LoopCount(*options_.config), options_.config) {
  shared_.client_memory.Configure(ClientMemoryLimit(*options_.config));
  drained_fd_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  start_ended_fd_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  PCHECK(drained_fd_ >= 0 && start_ended_fd_ >= 0);
  if (!options_.open_data)
    options_.open_data = [](const storage::DataSetOptions& o) { return storage::DataSet::Open(o); };
  if (!options_.start_bus) {
    options_.start_bus = [](const bus::BusOptions& o, bus::BusCallbacks c) { return bus::Bus::Start(o, std::move(c)); };
  }
  start_time_ms_ = ReadClockNanos(CLOCK_REALTIME) / 1'000'000;
  run_id_ = RandomId();
  sync_clients_ = std::make_unique<SyncClients>(this);
  redis_link_ = std::make_unique<PsyncLink>(this, CheckImportedCommand);
  migrations_ = std::make_unique<MigrationControl>(this);
  catalog_ = std::make_unique<CatalogService>(MakeCatalogParts());
}

NodeImpl::~NodeImpl() {
  if (!stopped_) Stop().IgnoreError();
  bus_.store(nullptr);
  owned_bus_.reset();
  // A message that is destroyed may post another.
  for (int pass = 0; pass < 2; ++pass) {
    for (auto& loop : loops_) loop->events().DiscardMessages();
  }
  loops_.clear();
  data_.reset();
  close(drained_fd_);
  close(start_ended_fd_);
}

// ---- The data set --------------------------------------------------------------------------------------------------

storage::DataSetOptions NodeImpl::DataOptions(const Config& config) {
  storage::DataSetOptions options = DataSetOptionsOf(config, RunImportedCommand);
  // Writers run before the loops have their shards; those are there before anything is appended.
  options.on_progress = [this](uint32_t) {
    if (!has_data_.load(std::memory_order_acquire)) return;
    loops().NotifyProgress();
  };
  options.on_durable = [this](uint32_t shard, storage::Lsn durable) {
    if (!has_data_.load(std::memory_order_acquire)) return;
    replication_->files().OnDurable(shard, durable);
    for (auto& loop : loops_) {
      if (loop->commits().waits().OnDurable(shard, durable)) loop->events().Wake();
    }
  };
  options.on_written = [this](uint32_t shard, storage::Lsn written) {
    if (!has_data_.load(std::memory_order_acquire)) return;
    for (auto& loop : loops_) {
      if (loop->commits().waits().OnWritten(shard, written)) loop->events().Wake();
    }
  };
  return options;
}

void NodeImpl::BeginServing() {
  data_->BeginServing([this, data = data_.get()](uint32_t shard, std::function<void(storage::Shard&)> fn) {
    OnLoop(LoopOf(shard), [this, data, shard, fn = std::move(fn)](LoopImpl&) {
      if (data_.get() != data) return;  // it has ended since, and nobody waits for this
      fn(data->shard(shard));
      // It may have been given another log, which other threads are to find before they hear of it.
      if (shards().at(shard).Publish()) data->shard(shard).log()->Kick();
    });
  });
}

void NodeImpl::TakeData(std::unique_ptr<storage::DataSet>* data) {
  data_.swap(*data);
  data_->GoOnFrom(**data);
  shards().Reset(data_.get());
  replication_->OnDataExchanged();
  BeginServing();
}

void NodeImpl::NoteShape() {
  const std::lock_guard<std::mutex> one_at_a_time(config_change_);
  const ConfigPtr now = config();
  const uint32_t said = ConfiguredShape(*now).shards;
  if (said != 0 && said != data_->shard_count()) {
    LOG(WARNING) << "storage-shards " << said << " is overridden by the primary's " << data_->shard_count()
                 << ", which the data set has inherited";
  }
  Spread(WithShape(*now, *data_));
}

// ---- Replication ---------------------------------------------------------------------------------------------------

Replication* NodeImpl::replication() const { return replication_.get(); }

SlotMigrations* NodeImpl::migrations() const { return migrations_.get(); }

SyncService& NodeImpl::sync_clients() { return *sync_clients_; }

RedisLink& NodeImpl::redis_link() { return *redis_link_; }

void NodeImpl::OnAcks(uint32_t on_loop) {
  for (auto& loop : loops_) loop->commits().NotifyAcks(/*wake=*/loop->index() != on_loop);
}

void NodeImpl::CheckAcks(std::function<void()> done) {
  PostToAll([this](LoopReplication& flows) { loop(flows.index()).waits().CheckAcks(); }, done);
}

void NodeImpl::NoteReplicaOf(std::vector<std::string> words) {
  const std::lock_guard<std::mutex> one_at_a_time(config_change_);
  auto next = std::make_shared<Config>(*config());
  next->replicaof = std::move(words);
  Spread(std::move(next));
}

// ---- The bus -------------------------------------------------------------------------------------------------------

void NodeImpl::Publish(const bus::TopologyPtr& topology) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    topology_ = topology;
  }
  // The last loop to apply it says so: from then on nobody serves by an older one.
  auto left = std::make_shared<std::atomic<uint32_t>>(loop_count());
  for (uint32_t i = 0; i < loop_count(); ++i) {
    OnLoop(i, [this, topology, left](LoopImpl& loop) {
      const uint64_t version = topology->version;
      loop.home().ApplyTopology(topology);
      if (loop.index() == 0 && !loop.home().gate().starting) replication_->OnTopology(topology);
      if (left->fetch_sub(1, std::memory_order_acq_rel) == 1) bus()->Fenced(version);
    });
  }
  migrations_->OnTopology(topology);
  catalog_->Wake();
}

void NodeImpl::DataPlane(bus::DataPlane* data_plane) {
  const std::lock_guard lock(swap_mutex_);
  replication_->Describe(data_plane);
  if (!running_.load(std::memory_order_acquire)) return;
  const int64_t now = ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000;
  // What is longer than usual work; the bus counts for how long it lasts, and others judge by that.
  const int64_t limit = std::max<int64_t>(100, config()->cluster_node_timeout / 4);
  for (auto& loop : loops_) {
    const int64_t alive = loop->events().alive_ms();
    if (alive != 0 && now - alive > limit) data_plane->healthy = false;
    data_plane->copies.replies_wait |= loop->commits().replies_wait();
    data_plane->copies.unread_ms = std::max(data_plane->copies.unread_ms, now - loop->events().polled_ms());
  }
  for (ShardHost* host : shards().hosts()) {
    // Redis Sentinel replaces a primary that replies BUSY. Redis Cluster does not.
    if (host->lock().busy() != nullptr && Unsharded(*config())) data_plane->healthy = false;
  }
  const DiskStatus disk = disk_status();
  if (!disk.log_error.empty()) data_plane->disk.faults |= bus::kLogFails;
  if (disk.log_wait_ms > bus::kLogHangMs) data_plane->disk.faults |= bus::kLogHangs;
  if (!disk.save_error.empty()) data_plane->disk.faults |= bus::kSnapshotFails;
  // An in-sync replica can take over from a primary that cannot write its log, without loss.
  const bus::TopologyPtr cluster = topology();
  const bool replaceable = cluster != nullptr && cluster->quorum.good_replicas != 0;
  if (disk.log_wait_ms > limit || (replaceable && !disk.log_error.empty())) {
    data_plane->disk.only_stall = std::exchange(data_plane->healthy, false);
  }
}

// ---- Configuration -------------------------------------------------------------------------------------------------

bus::TlsContextPtr NodeImpl::tls_context() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return tls_context_;
}

bus::SecretsPtr NodeImpl::secrets() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return secrets_;
}

bus::TopologyPtr NodeImpl::topology() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return topology_;
}

absl::Status NodeImpl::SetConfig(const std::vector<std::pair<std::string, std::string>>& pairs) {
  return ChangeConfig(pairs, /*switched=*/false);
}

absl::Status NodeImpl::ChangeConfig(const std::vector<std::pair<std::string, std::string>>& pairs, bool switched) {
  std::lock_guard<std::mutex> one_at_a_time(config_change_);
  const ConfigPtr before = config();
  absl::StatusOr<Config> changed = ConfigSet(*before, pairs);
  if (!changed.ok()) return changed.status();
  if (changed->appendonly != before->appendonly) {
    if (!switched) return absl::FailedPreconditionError("ERR appendonly is being changed by another client");
    // As in Redis the save points stay what they were: until the log is the data, they are all there is.
    if (changed->appendonly && !changed->save.has_value()) changed->save = EffectiveSave(*before);
  }
  auto next = std::make_shared<const Config>(*std::move(changed));
  const bool new_secrets = Names(pairs, "cluster-secret"), new_tls = Names(pairs, "tls-");
  bus::BusTrust trust;
  absl::Status read;
  // Also while the node starts: its bus may be there before this is done.
  if (next->cluster_enabled && (new_secrets || new_tls)) {
    absl::StatusOr<bus::BusTrust> both = bus::LoadTrust(BusOptionsOf(*next));
    read = both.status();
    if (both.ok()) trust = *std::move(both);
  } else if (new_secrets) {
    absl::StatusOr<bus::SecretsPtr> secrets = bus::LoadSecrets(BusOptionsOf(*next));
    read = secrets.status();
    if (secrets.ok()) trust.secrets = *std::move(secrets);
  }
  if (!read.ok()) return absl::InvalidArgumentError(absl::StrCat("ERR CONFIG SET failed - ", read.message()));
  // Said again, a directive means that its file has changed. All of one call are read together, or none.
  const auto of_tls = std::find_if(pairs.begin(), pairs.end(), [](const auto& pair) {
    return pair.first.size() > 4 && SameName(std::string_view(pair.first).substr(0, 4), "tls-");
  });
  absl::StatusOr<bus::TlsContextPtr> made = tls_context();
  if (of_tls != pairs.end()) made = NextTlsContext(*next, *made);
  if (!made.ok()) return SetFailed(of_tls->first, TextOf(made.status()));
  // The last step that can fail.
  if (absl::Status status = Rebind(*before, *next, *made); !status.ok()) return status;
  if (of_tls != pairs.end()) {
    for (const std::string& warning : bus::CertificatesOutOfTime(TlsOptionsOf(*next))) LOG(WARNING) << warning;
    std::lock_guard<std::mutex> lock(mutex_);
    tls_context_ = *std::move(made);
  }
  if (Names(pairs, "requirepass") && !catalog_->SharesUser(kDefaultUser)) shared_.acl.SetRequirepass(next->requirepass);
  Spread(next);
  std::vector<std::string> names;
  names.reserve(pairs.size());
  for (const auto& [name, value] : pairs) names.push_back(name);
  for (const std::string& note : NoEffectNotes(names)) LOG(INFO) << "CONFIG SET: " << note;
  if (new_secrets) {
    std::lock_guard<std::mutex> lock(mutex_);
    secrets_ = trust.secrets;
  }
  if (bus::Bus* b = bus()) {
    if (new_secrets) b->SetSecrets(std::move(trust.secrets));
    if (new_tls) b->SetTls(std::move(trust.tls));
  }
  return absl::OkStatus();
}

absl::Status NodeImpl::Rebind(const Config& before, const Config& next, const bus::TlsContextPtr& tls) {
  if (!ClientEndpoints::Differ(before, next)) return absl::OkStatus();
  const absl::Status status = endpoints_.Rebind(before, next);
  if (status.ok()) {
    const std::lock_guard<std::mutex> lock(mutex_);
    tls_context_ = tls;
  }
  // Also after an error, because sockets have paused.
  loops().Post(
      0, [this] { loop(0).Listen(endpoints_.sockets(), &limiter_); }, MessageKind::kImmediate);
  const bool addresses = next.bind != before.bind;
  if (!status.ok())
    return SetFailed(addresses ? "bind" : next.port != before.port ? "port" : "tls-port", TextOf(status));
  LOG(INFO) << "accepting clients on " << Join(next.bind, " ") << ", port " << next.port << ", tls-port "
            << next.tls_port;
  LOG_IF(WARNING, addresses && (next.cluster_enabled || next.http_port != 0 || next.https_port != 0))
      << "sentinel-port, proxy-port, https-port, the cluster bus and http-port keep their addresses until the node "
         "restarts";
  return absl::OkStatus();
}

absl::Status NodeImpl::ReloadCertificates() {
  const std::lock_guard<std::mutex> one_at_a_time(config_change_);
  const ConfigPtr now = config();
  const absl::StatusOr<bus::TlsContextPtr> made = NextTlsContext(*now, tls_context());
  if (!made.ok()) return made.status();
  for (const std::string& warning : bus::CertificatesOutOfTime(TlsOptionsOf(*now))) LOG(WARNING) << warning;
  if (bus() != nullptr && now->tls_cluster) bus()->SetTls(*made);
  const std::lock_guard<std::mutex> lock(mutex_);
  tls_context_ = *made;
  return absl::OkStatus();
}

void NodeImpl::Spread(const ConfigPtr& next) {
  const ConfigPtr before = config();
  loops().SetConfig(next);
  limiter_.set_limit(next->maxclients);
  shared_.acl.Configure(*next);
  shared_.client_memory.Configure(ClientMemoryLimit(*next));
  if (storage::Saver* const saver = data_->saver(); saver != nullptr) saver->SetOptions(SaveOptionsOf(*next));
  if (next->loglevel != before->loglevel) SetLogLevel(next->loglevel);
  ConfigureLog(*next);
  if (bus::Bus* b = bus()) {
    b->Submit(
        bus::SettingsCommand{next->cluster_node_timeout, next->cluster_require_full_coverage, NeverPromoted(*next),
                             next->cluster_replica_validity_factor, next->cluster_migration_barrier,
                             next->cluster_allow_replica_migration, next->write_commit == WriteCommit::kQuorum,
                             MinReplicas(*next), QuorumTimeoutMs(*next)},
        [](const bus::OperatorReply&) {});
    if (next->bus_io_threads != before->bus_io_threads)
      b->SetIoThreads(next->bus_io_threads.value_or(bus::kAutoIoThreads));
    if (next->protected_mode != before->protected_mode) b->SetProtectedMode(next->protected_mode);
    if (next->cluster_link_sendbuf_limit != before->cluster_link_sendbuf_limit) {
      b->SetLinkBufferLimit(next->cluster_link_sendbuf_limit);
    }
    const bus::BusOptions o = BusOptionsOf(*next), was = BusOptionsOf(*before);
    if (o.announce_ip != was.announce_ip || o.announce_hostname != was.announce_hostname || o.port != was.port ||
        o.tls_port != was.tls_port || o.announce_bus_port != was.announce_bus_port ||
        o.announce_human_name != was.announce_human_name || o.preferred_endpoint != was.preferred_endpoint ||
        o.availability_zone != was.availability_zone || o.announce_client != was.announce_client ||
        o.announce_machine != was.announce_machine) {
      b->Submit(
          bus::AnnounceCommand{o.announce_ip, o.announce_hostname, o.port, o.tls_port,
                               o.announce_bus_port != 0 ? o.announce_bus_port : b->bus_port(), o.announce_human_name,
                               o.preferred_endpoint, o.availability_zone, o.announce_client, o.announce_machine},
          [](const bus::OperatorReply&) {});
    }
    if (o.seeds != was.seeds) b->Submit(bus::SeedsCommand{o.seeds}, [](const bus::OperatorReply&) {});
  }
  // What this client asks next sees it.
  if (EventLoop* const here = EventLoop::Current()) here->RefreshConfig();
  replication_->OnConfigChanged();
  catalog_->Wake();
}

// ---- The log, switched on and off ----------------------------------------------------------------------------------

void NodeImpl::SwitchLog(const std::vector<std::pair<std::string, std::string>>& pairs,
                         const std::function<void(const absl::Status&)>& done) {
  if (starting()) return done(absl::UnavailableError(kLoading));
  const absl::StatusOr<Config> changed = ConfigSet(*config(), pairs);
  if (!changed.ok()) return done(changed.status());
  // Either can fail, and neither can be undone without a trace.
  if (ClientEndpoints::Differ(*config(), *changed)) {
    return done(SetFailed("appendonly", "change it separately from bind, port and tls-port"));
  }
  // ChangeConfig reads these files only after the switch.
  absl::Status files;
  if (Names(pairs, "tls-")) files = NextTlsContext(*changed, tls_context()).status();
  if (files.ok() && Names(pairs, "cluster-secret")) files = bus::LoadSecrets(BusOptionsOf(*changed)).status();
  if (!files.ok()) return done(absl::InvalidArgumentError(Cat("ERR CONFIG SET failed - ", TextOf(files))));
  const auto failed = [](std::string_view what, const absl::Status& status) {
    return absl::FailedPreconditionError(
        fmt::format("ERR CONFIG SET failed (possibly related to argument 'appendonly') - Unable to turn {} AOF: {}",
                    what, std::string_view(status.message().data(), status.message().size())));
  };
  if (!changed->appendonly) {
    if (const bus::TopologyPtr cluster = topology(); cluster != nullptr && cluster->quorum.governed) {
      return done(SetFailed("appendonly", "write-commit quorum is still in force: change it on every node first"));
    }
    data_->TurnOff([this, pairs, done, failed](const absl::Status& status) {
      done(status.ok() ? ChangeConfig(pairs, /*switched=*/true) : failed("off", status));
    });
    return;
  }
  LOG(INFO) << "enabling the AOF: writing the base files";
  data_->TurnOn(
      EffectiveFsync(*changed),
      {.begun =
           [this, pairs, done, failed](const absl::Status& status) {
             done(status.ok() ? ChangeConfig(pairs, /*switched=*/true) : failed("on", status));
           },
       .ended =
           [this](const absl::Status& status) {
             if (!status.ok()) return LogIsOff(status);
             LOG(INFO) << "appendonly is yes: the AOF is now active";
             ReviewCommitPoint();
             LOG(WARNING)
                 << "run CONFIG REWRITE to save this setting. A restart with appendonly no would disable the AOF again";
           }});
}

void NodeImpl::ReviewCommitPoint() {
  for (uint32_t i = 0; i < loop_count(); ++i) {
    OnLoop(i, [](LoopImpl& l) { l.OnConfig(); });
  }
}

void NodeImpl::LogIsOff(const absl::Status& why) {
  if (!absl::IsCancelled(why)) {
    LOG(ERROR) << "the AOF could not be enabled, so appendonly is reset to no: " << why.message();
  }
  std::lock_guard<std::mutex> one_at_a_time(config_change_);
  auto next = std::make_shared<Config>(*config());
  if (!next->appendonly) return;
  next->appendonly = false;
  Spread(std::move(next));
}

void NodeImpl::ResetStats() {
  data_->ResetStats();
  shared_.acl.log().ResetCounters();
  FlowSender::Counts& syncs = replication_->counts();
  syncs.full = syncs.partial = syncs.partial_refused = 0;
  const EventLoop* const here = EventLoop::Current();
  for (uint32_t i = 0; i < loop_count(); ++i) {
    // Of the same kind as the questions of INFO, so that they cannot overtake it.
    const auto reset = [this, i] {
      loop(i).ResetStats();
      loop(i).home().ResetStats();
    };
    here == &loops().at(i) ? reset() : loops().Post(i, reset, MessageKind::kImmediate);
  }
}

// ---- Replies that come later

DeferredReply NodeImpl::Defer(Call& call) {
  return loop(call.loop->index()).deferred().DeferAnywhere(static_cast<ClientSession&>(*call.session));
}

void NodeImpl::GatherLoops(Call& call, std::function<std::string(Loop&)> part,
                           std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) {
  loop(call.loop->index()).survey().Ask(call, part, whole);
}

}  // namespace skein::node
