#include "node/server/node_impl.h"

#include <algorithm>

#include "node/catalog/applier.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/import_command.h"
#include "node/commands/server/server.h"
#include "node/config/check.h"
#include "node/config/start.h"
#include "node/from_redis/psync_link.h"
#include "node/http/http_server.h"
#include "node/log/logging.h"
#include "node/migration/migration_control.h"
#include "node/replication/replication_service.h"
#include "node/to_redis/sync_clients.h"
#include "node/util/random_id.h"
#include "storage/base/address_space.h"
#include "storage/base/thread.h"
#include "storage/save/saver.h"

namespace skein::node {

NodeImpl::NodeImpl(NodeOptions options)
    : options_(std::move(options)),
      process_{.start_time_ms = ReadClockNanos(CLOCK_REALTIME) / 1'000'000, .run_id = RandomId()},
      limiter_(options_.config->maxclients),
      descriptors_(options_.config, &limiter_),
      shared_(LoopCount(*options_.config), options_.config),
      data_(&loops_, &shared_.shards, &shared_.placement,
            {.durable = [this](uint32_t shard, storage::Lsn lsn) { replication_->files().OnDurable(shard, lsn); },
             .exchanged = [this] { replication_->OnDataExchanged(); }}),
      settings_(&shared_.loops, &endpoints_, &bus_, MakeConfigHooks()),
      shutdown_([this] { return topology(); }, [this] { return data().stats(); }, [this] { return starting(); }),
      sync_clients_(std::make_unique<SyncClients>(this)),
      redis_link_(std::make_unique<PsyncLink>(this, CheckImportedCommand)),
      migrations_(std::make_unique<MigrationControl>(this)),
      catalog_(std::make_unique<CatalogService>(MakeCatalogParts())) {
  shared_.search.set_retract(
      [this](const DefinitionPtr& altered, size_t fields) { migrations_->UndoIndexChange(altered, fields); });
  shared_.client_memory.Configure(ClientMemoryLimit(*options_.config));
  if (!options_.open_data) {
    options_.open_data = [this](const storage::DataSetOptions& o) -> absl::StatusOr<std::unique_ptr<storage::DataSet>> {
      if (absl::Status status = settings_.ClaimFiles(); !status.ok()) return status;
      return storage::DataSet::Open(o);
    };
  }
  if (!options_.start_bus) {
    options_.start_bus = [](const bus::BusOptions& o, bus::BusCallbacks c) { return bus::Bus::Start(o, std::move(c)); };
  }
}

NodeImpl::~NodeImpl() {
  if (!stopped_) Stop().IgnoreError();
  bus_.Reset();
  loops_.Destroy();
  data_.Destroy();
}

void NodeImpl::ReviewHealth() {
  status_->watch().Review();
  sync_clients_->ReviewConsumers();
}

LiveConfig::Hooks NodeImpl::MakeConfigHooks() {
  LiveConfig::Hooks hooks;
  hooks.changed = [this](const Config& before, const Config& next) {
    ReviewDescriptors();
    shared_.acl.Configure(next);
    shared_.client_memory.Configure(ClientMemoryLimit(next));
    sync_clients_->ConfigureSaver(next);
    if (next.loglevel != before.loglevel) SetLogLevel(next.loglevel);
    ConfigureLog(next);
    bus_.Reconfigure(before, next);
    // The client's next command must see the change.
    if (EventLoop* const here = EventLoop::Current()) here->RefreshConfig();
    replication_->OnConfigChanged();
    catalog_->Wake();
  };
  hooks.password_set = [this](const std::string& password) {
    if (!catalog_->SharesUser(kDefaultUser)) shared_.acl.SetRequirepass(password);
  };
  hooks.rebound = [this] {
    const auto listen = [this] { loops_.at(0).Listen(endpoints_.sockets(), &descriptors_); };
    loops().Post(0, listen, MessageKind::kImmediate);
  };
  hooks.data = [this] { return starting() ? nullptr : data_.get(); };
  hooks.aof_active = [this] { loops_.ReviewCommitPoint(); };
  return hooks;
}

CatalogParts NodeImpl::MakeCatalogParts() {
  const auto write_libraries = [this](bool cautious, std::function<void(const absl::Status&)> done) {
    loops().Post(0, [this, cautious, done = std::move(done)] {
      // Any write would make the log of a primary that has restarted empty look newer than that of its replicas.
      const auto online = [](const auto& replica) { return replica.state == "online"; };
      const auto has_keys = [](const ShardFigures& shard) { return shard.keys != 0; };
      if (cautious && !startup_.loaded_keys() && std::ranges::none_of(loops_.at(0).shard_figures(), has_keys) &&
          std::ranges::none_of(replication_->Info().replicas, online)) {
        return done(absl::UnavailableError("this primary has restarted without keys, and waits for a replica"));
      }
      migrations_->WriteSharedFunctions(done);
    });
  };
  return {.node = this,
          .loops = &shared_.apis,
          .libraries = &shared_.libraries,
          .review_clients = ReviewClients,
          .write_libraries = write_libraries,
          .secrets = [this](const bus::Topology* topology,
                            std::string_view node_id) { return credentials().SecretsWith(topology, node_id); },
          .imply_sharing = [this](bool shares) { loops().Post(0, [this, shares] { settings_.ImplySharing(shares); }); },
          .wake_commands = [this] { shared_.loops.NotifyProgress(); },
          .withheld = &shared_.broker.exchange().withheld()};
}

void NodeImpl::ReviewDescriptors() {
  ClusterSize cluster = ClusterSize::Of(topology().get());
  const IndexCatalogPtr indexes = catalog_->applier().indexes();
  cluster.searches = indexes != nullptr && !indexes->definitions().empty();
  descriptors_.Review([this] { return config(); }, cluster);
}

Replication* NodeImpl::replication() const { return replication_.get(); }

SlotMigrations* NodeImpl::migrations() const { return migrations_.get(); }

SyncService& NodeImpl::sync_clients() const { return *sync_clients_; }

RedisLink& NodeImpl::redis_link() { return *redis_link_; }

void NodeImpl::ResetStats() {
  shared_.search.ResetStats();
  data().ResetStats();
  shared_.acl.log().ResetCounters();
  FlowSender::Counts& syncs = replication_->counts();
  syncs.full = syncs.partial = syncs.partial_refused = 0;
  storage::ResetThreadFailures();
  storage::ResetMemoryRefusals();
  loops_.ResetStats();
  shared_.client_health.Reset();
}

}  // namespace skein::node
