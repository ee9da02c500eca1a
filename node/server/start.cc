// The start: first the port answers, then the data is read, then the node serves.
//
// While the data is read the loops run on an empty data set of one shard, whose commands get LOADING, and no bus runs:
// to the others this node is still away, as a primary of Valkey that loads is. So it is failed after the node timeout
// and a replica takes over, and it asks for no lease on writing before it has its data.
#include "node/config/start.h"

#include <glog/logging.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <chrono>
#include <string>
#include <utility>

#include "bus/util/quiet_signals.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/server/memory_peak.h"
#include "node/config/check.h"
#include "node/config/saved_role.h"
#include "node/replication/recovery/damaged_copy.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"
#include "storage/import/import.h"
#include "storage/rdb/libraries.h"

namespace skein::node {
namespace {

// Between two tries to exchange the data set, while answers to INFO are still on their way between loops.
constexpr std::chrono::milliseconds kExchangeAgain(1);

bool HasKeys(storage::DataSet& data) {
  for (uint32_t i = 0; i < data.shard_count(); ++i) {
    const storage::Shard& shard = data.shard(i);
    for (uint32_t db = 0; db < shard.databases(); ++db) {
      if (shard.KeyCount(db) != 0) return true;
    }
  }
  return false;
}

}  // namespace

absl::StatusOr<std::unique_ptr<NodeImpl>> NodeImpl::Start(NodeOptions options) {
  absl::StatusOr<std::unique_ptr<NodeImpl>> node = Begin(std::move(options));
  if (!node.ok()) return node;
  if (absl::Status status = (*node)->AwaitServing(); !status.ok()) return status;
  return node;
}

absl::StatusOr<std::unique_ptr<NodeImpl>> NodeImpl::Begin(NodeOptions options) {
  std::unique_ptr<NodeImpl> node(new NodeImpl(std::move(options)));
  const bus::QuietSignals quiet;
  if (absl::Status status = node->Open(); !status.ok()) return status;
  return node;
}

absl::Status NodeImpl::AwaitServing() {
  std::unique_lock<std::mutex> lock(mutex_);
  started_.wait(lock, [this] { return start_ended_.has_value(); });
  return start_ended_.value_or(absl::OkStatus());
}

absl::Status NodeImpl::Open() {
  const ConfigPtr configured = this->config();
  const Config& config = *configured;
  if (absl::Status status = CheckCombinations(config); !status.ok()) return status;
  if (absl::Status status = shared_.acl.Start(config); !status.ok()) return status;
  absl::StatusOr<bus::TlsContextPtr> tls = TlsContextOf(config);
  if (!tls.ok()) return tls.status();
  tls_context_ = *std::move(tls);
  const bus::BusOptions bus_options = BusOptionsOf(config);
  absl::StatusOr<bus::SecretsPtr> secrets = bus::LoadSecrets(bus_options);
  if (!secrets.ok()) return secrets.status();
  secrets_ = *std::move(secrets);
  if (absl::Status status = endpoints_.Open(config, options_.any_port); !status.ok()) return status;
  if (absl::Status status = catalog_->Open(); !status.ok()) return status;

  // A primary that has replicas begins its reign when it knows that none of them has more of its log.
  using Begins = bus::Bus::Begins;
  const Begins begins = config.cluster_enabled     ? bus::Bus::BeginsAs(bus_options)
                        : config.replicaof.empty() ? Begins::kPrimary
                                                   : Begins::kReplica;
  storage::DataSetOptions data_options = DataOptions(config);
  data_options.follow = begins != Begins::kPrimary;
  data_options.progress = &progress_;

  storage::DataSetOptions nothing;
  nothing.databases = data_options.databases;
  nothing.shards_inherited = true;
  absl::StatusOr<std::unique_ptr<storage::DataSet>> empty = storage::DataSet::OpenInherited(nothing, nullptr);
  if (!empty.ok()) return empty.status();
  data_ = *std::move(empty);
  shards().Reset(data_.get());

  replication_ =
      std::make_unique<ReplicationService>(this, data_options.follow, begins == Begins::kPrimaryWithReplicas);
  for (uint32_t i = 0; i < loop_count(); ++i) loops_.push_back(std::make_unique<LoopImpl>(this, &shared_, i));
  loops_[0]->Listen(endpoints_.sockets(), &limiter_);
  if (const bus::TopologyPtr known = config.cluster_enabled ? bus::Bus::LastKnown(bus_options) : nullptr) {
    bus::Exchange& pubsub = shared_.broker.exchange();
    if (known->nodes.size() > 1) pubsub.interest().AssumeLeases(pubsub.created_ms());
    bus::Topology shown = *known;
    shown.nodes[0].loading = true;
    const auto topology = std::make_shared<const bus::Topology>(std::move(shown));
    for (auto& loop : loops_) loop->home().WithLocks([&] { loop->home().ApplyTopology(topology); });
  }
  running_.store(true, std::memory_order_release);
  for (auto& loop : loops_) loop->events().Start();
  watchdog_ = std::make_unique<StallWatchdog>([this] {
    for (auto& loop : loops_) {
      if (!loop->events().threads().Relieve()) continue;
      LOG(WARNING) << "loop " << loop->index() << ": an AOF write is blocked; another thread serves the "
                   << "clients meanwhile. Is the disk busy?";
    }
    return this->config()->appendonly;
  });

  if (absl::Status status = StartHttp(config); !status.ok()) return status;

  NoteStartupMemory();
  starter_ = std::thread([this, data_options = std::move(data_options)] {
    pthread_setname_np(pthread_self(), "start");
    const absl::Status status = Load(data_options);
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      start_ended_ = status;
    }
    started_.notify_all();
    const uint64_t one = 1;
    [[maybe_unused]] const ssize_t n = write(start_ended_fd_, &one, sizeof(one));
  });
  return absl::OkStatus();
}

absl::Status NodeImpl::Load(const storage::DataSetOptions& options) {
  catalog_->RestoreSettings();
  // Read first, because an import renames the file. Opening the data reports any error.
  const std::optional<storage::DumpHead> dump = storage::FindDump(options).value_or(std::nullopt);
  const bus::Bus::SavedQuorum quorum =
      config()->cluster_enabled ? bus::Bus::ReadSavedQuorum(BusOptionsOf(*config())) : bus::Bus::SavedQuorum();
  // The state file alone does not decide: it may be from before the node became a voter.
  const bool restored =
      (config()->write_commit == WriteCommit::kQuorum || quorum.takes_part) && CopyIdWasDeleted(options);
  absl::StatusOr<std::unique_ptr<storage::DataSet>> data = options_.open_data(options);
  if (!data.ok() && quorum.other_member && SetDamagedCopyAside(options, data.status())) {
    data = options_.open_data(options);
  }
  if (!data.ok()) return data.status();
  has_keys_ = HasKeys(**data) || (Unsharded(*config()) && !(*data)->shard(storage::kLibraryShard).libraries().empty());
  if (config()->cluster_witness && (has_keys_ || !(*data)->shard(storage::kLibraryShard).libraries().empty())) {
    return NotAWitness(*config(), HasKeys(**data) ? "keys" : "function libraries");
  }
  while (!ExchangeData(&*data)) std::this_thread::sleep_for(kExchangeAgain);
  has_data_.store(true, std::memory_order_release);
  data->reset();
  replication_->files().Load(options, dump.has_value() ? dump->saved : 0, quorum.takes_part);
  {
    const std::lock_guard<std::mutex> one_at_a_time(config_change_);
    // What clients have changed meanwhile counts for the data set as well.
    const ConfigPtr now = config();
    const bool differs = shard_count() != ShardCount(*now) || data_->databases() != now->databases;
    Spread(differs ? WithShape(*now, *data_) : now);
  }
  if (config()->cluster_enabled) {
    if (absl::Status status = JoinCluster(restored); !status.ok()) return status;
    catalog_->Start();
  }

  const bool serves = Together([](LoopImpl&) { return true; },
                               [this] {
                                 const std::lock_guard<std::mutex> lock(mutex_);
                                 if (!abandoned_) starting_.store(false, std::memory_order_release);
                                 return !abandoned_;
                               },
                               [](LoopImpl& loop) { loop.home().WithLocks([&] { loop.home().BeginServing(); }); });
  if (!serves) return absl::CancelledError("stopped while the data set was being loaded");
  OnLoop(0, [this](LoopImpl& loop) {
    if (loop.topology() != nullptr) replication_->OnTopology(loop.home().routing().topology_ptr());
  });
  const ConfigPtr now = config();
  if (!now->replicaof.empty()) {
    replication_->Follow(
        Upstream{now->replicaof[0], static_cast<uint16_t>(std::stoi(now->replicaof[1])), now->tls_replication, ""});
  }
  return absl::OkStatus();
}

absl::Status NodeImpl::JoinCluster(bool restored) {
  bus::BusCallbacks callbacks;
  callbacks.publish = [this](bus::TopologyPtr t) { FromBus([this, t = std::move(t)] { Publish(t); }); };
  callbacks.pubsub = &shared_.broker.exchange();
  callbacks.promote = [this](uint64_t epoch, bool in_sync) {
    FromBus([=, this] { replication_->OnElected(epoch, in_sync); });
  };
  callbacks.freeze = [this](int64_t until_mono_ms) { FromBus([this, until_mono_ms] { OnFreeze(until_mono_ms); }); };
  callbacks.describe = [this](bool details, std::function<void(std::string)> done) {
    Describe(details, std::move(done));
  };
  callbacks.catalog = [this](std::string from, std::string message) {
    catalog_->Receive(std::move(from), std::move(message));
  };
  callbacks.data_plane = [this](bus::DataPlane* now) { DataPlane(now); };
  callbacks.probe_answered = [this](uint64_t term, uint64_t copy, uint64_t probe) {
    const std::lock_guard lock(swap_mutex_);
    shards().copies().OnProbeAnswer(term, copy, probe);
    OnAcks(/*on_loop=*/UINT32_MAX);
  };
  bus::BusOptions bus_options = BusOptionsOf(*config());
  bus_options.restored = restored;
  // Who becomes a replica unasked loses what it has.
  bus_options.brings_data = has_keys_ && bus_options.unsharded;
  if (has_keys_ && !bus_options.unsharded) bus_options.form_primaries = 0;
  absl::StatusOr<std::unique_ptr<bus::Bus>> bus = options_.start_bus(bus_options, std::move(callbacks));
  if (!bus.ok()) return bus.status();
  owned_bus_ = *std::move(bus);
  const std::lock_guard<std::mutex> lock(early_mutex_);
  bus_.store(owned_bus_.get(), std::memory_order_release);
  for (const std::function<void()>& fn : std::exchange(early_, {})) fn();
  return absl::OkStatus();
}

void NodeImpl::FromBus(std::function<void()> fn) {
  const std::lock_guard<std::mutex> lock(early_mutex_);
  if (bus() == nullptr) {
    early_.push_back(std::move(fn));
  } else {
    fn();
  }
}

bool NodeImpl::AbandonStart() {
  const std::lock_guard<std::mutex> lock(mutex_);
  abandoned_ = starting();
  return abandoned_;
}

LoadingFigures NodeImpl::loading() const {
  if (!starting()) return replication_->copy().LoadingStats();
  LoadingFigures figures;
  figures.loading = true;
  figures.since_ms = start_time_ms_;
  figures.total_bytes = progress_.total();
  figures.loaded_bytes = progress_.loaded();
  figures.used_memory = progress_.used_memory();
  return figures;
}

}  // namespace skein::node
