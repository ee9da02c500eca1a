#include "node/server/live_config.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "bus/tls/validity.h"
#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/check.h"
#include "node/config/default_maxmemory.h"
#include "node/config/directives.h"
#include "node/config/implied_aof.h"
#include "node/config/peer_certificates.h"
#include "node/config/secret_warnings.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "node/net/descriptor_budget.h"
#include "storage/folder/layout.h"
#include "storage/import/live_files.h"

namespace skein::node {
namespace {

constexpr size_t kMaxWaitingChanges = 256;

// Returns the first name in `pairs` of a directive that starts with `prefix`, or null.
const std::string* FindNameOf(const ConfigPairs& pairs, std::string_view prefix) {
  for (const auto& [name, value] : pairs) {
    const Directive* const d = FindDirective(name);
    if (d != nullptr && d->name.starts_with(prefix)) return &name;
  }
  return nullptr;
}

bool SetsDirective(const ConfigPairs& pairs, std::string_view prefix) { return FindNameOf(pairs, prefix) != nullptr; }

bool SetsSockets(const ConfigPairs& pairs) {
  return std::ranges::any_of(pairs, [](const auto& pair) {
    const std::string_view name = FindDirective(pair.first)->name;
    return name == "bind" || name == "port" || name == "tls-port";
  });
}

// Whether one change would replace the sockets or files that the other has prepared.
bool NeedTheSameResources(const ConfigPairs& a, const ConfigPairs& b) {
  const auto both_set = [&](std::string_view prefix) { return SetsDirective(a, prefix) && SetsDirective(b, prefix); };
  return both_set("tls-") || both_set("cluster-secret") || (SetsSockets(a) && SetsSockets(b));
}

absl::Status AofSwitchFailed(std::string_view direction, const absl::Status& why) {
  if (why.ok()) return why;
  return absl::FailedPreconditionError(
      SetFailed("appendonly", Cat("Unable to turn ", direction, " AOF: ", TextOf(why))).message());
}

// Raises the limit on open files. Lowering maxclients never fails, even if the new value does not fit either.
absl::Status CheckMaxClients(const ConfigPairs& pairs, const Config& before, const Config& next, const BusHandle& bus) {
  if (!SetsDirective(pairs, "maxclients")) return absl::OkStatus();
  const absl::Status status = RaiseLimitForClients(next, ClusterSize::Of(bus.topology().get()));
  return status.ok() || next.maxclients <= before.maxclients ? absl::OkStatus()
                                                             : SetFailed("maxclients", TextOf(status));
}

ConfigPtr ConfigWithLayout(const Config& config, DataShape layout) {
  auto next = std::make_shared<Config>(config);
  next->said_shape = ConfiguredShape(config);
  next->storage_shards = layout.shards;
  next->databases = layout.databases;
  return next;
}

void LogNewAddresses(const Config& before, const Config& next) {
  LOG(INFO) << "accepting clients on " << Join(next.bind, " ") << ", port " << next.port << ", tls-port "
            << next.tls_port;
  LOG_IF(WARNING, next.bind != before.bind && (next.cluster_enabled || next.http_port != 0 || next.https_port != 0))
      << "sentinel-port, proxy-port, https-port, the cluster bus and http-port keep their addresses until the node "
         "restarts";
}

std::shared_ptr<storage::SnapshotClaim> SnapshotClaimOf(const Config& config) {
  return storage::SnapshotClaim::Of(storage::RealFileSystem(), PathOf(config, config.dbfilename));
}

// Caches may share a file name that they do not use. The first one that saves takes the claim, and keeps it.
bool UsesSnapshot(const Config& config) {
  return config.appendonly || !EffectiveSave(config).empty() ||
         storage::RealFileSystem()->Exists(PathOf(config, config.dbfilename)).value_or(true);
}

bool ChangesSnapshotUse(const Config& before, const Config& next) {
  return next.dir != before.dir || next.dbfilename != before.dbfilename || (next.appendonly && !before.appendonly) ||
         (EffectiveSave(before).empty() && !EffectiveSave(next).empty());
}

}  // namespace

absl::Status LiveConfig::LoadCredentials() {
  const ConfigPtr now = config();
  absl::StatusOr<bus::TlsContextPtr> tls = TlsContextOf(*now);
  if (!tls.ok()) return tls.status();
  absl::StatusOr<bus::SecretsPtr> secrets = bus::LoadSecrets(BusOptionsOf(*now));
  if (!secrets.ok()) return secrets.status();
  credentials_.set_tls(*std::move(tls));
  credentials_.set_secrets(*std::move(secrets));
  return absl::OkStatus();
}

absl::Status LiveConfig::ReloadCertificates() {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr now = config();
  const absl::StatusOr<bus::TlsContextPtr> made = NextTlsContext(*now, *now, credentials_.tls());
  if (!made.ok()) return made.status();
  UseCertificates(*now, *made);
  return absl::OkStatus();
}

void LiveConfig::UseCertificates(const Config& config, const bus::TlsContextPtr& tls) {
  for (const std::string& warning : bus::CertificatesOutOfTime(TlsOptionsOf(config))) LOG(WARNING) << warning;
  for (const std::string& warning : PeerCertificateWarnings(config, tls)) LOG(WARNING) << warning;
  credentials_.set_tls(tls);
  const bool concerns_bus = config.tls_cluster || loops_->config()->tls_cluster;
  if (bus::Bus* const b = bus_->get(); b != nullptr && concerns_bus) b->SetTls(config.tls_cluster ? tls : nullptr);
  credentials_.set_member_key(config.tls_cluster ? member_key_ : nullptr);
}

void LiveConfig::SetMemberKey(bus::MemberKeyPtr key) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  member_key_ = std::move(key);
  credentials_.set_member_key(config()->tls_cluster ? member_key_ : nullptr);
}

void LiveConfig::Publish(const ConfigPtr& next) {
  const ConfigPtr before = config();
  loops_->SetConfig(next);
  hooks_.changed(*before, *next);
}

absl::Status LiveConfig::ClaimFiles() {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr now = config();
  // Another dbfilename would not help a server whose AOF is in use too, unless the AOF is named after it.
  if (now->aof_implied) {
    snapshot_ = SnapshotClaimOf(*now);
    if (absl::Status status = snapshot_->Take(); !status.ok()) return status;
  }
  if (now->appendonly) {
    if (absl::Status status = storage::CheckLock(DataSetOptionsOf(*now)); !status.ok()) return status;
    if (absl::Status status = storage::CheckAofOwner(DataSetOptionsOf(*now)); !status.ok()) return status;
  }
  snapshot_ = SnapshotClaimOf(*now);
  return UsesSnapshot(*now) ? snapshot_->Take() : absl::OkStatus();
}

void LiveConfig::OnNoSpaceForAof(const absl::Status& why) {
  LOG(ERROR) << why.message()
             << "; this node runs without an AOF, so a crash loses the writes since the last snapshot. "
             << "Free some space, and run CONFIG SET appendonly yes" << storage::SeeRunbook("disk-full");
  const storage::MutexLock one_at_a_time(&change_mutex_);
  auto next = std::make_shared<Config>(*config());
  next->appendonly = false;
  next->aof_lacks_space = true;
  Publish(std::move(next));
}

void LiveConfig::ReleaseFiles() {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  snapshot_.reset();
}

void LiveConfig::OnContainerMemory(uint64_t limit) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  if (limit == config()->container_memory) return;
  auto next = std::make_shared<Config>(*config());
  SetContainerMemory(limit, next.get());
  LOG_IF(WARNING, next->maxmemory_derived()) << DescribeDefaultMaxmemory(*next);
  Publish(std::move(next));
}

void LiveConfig::ImplySharing(bool shares) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  if (config()->cluster_shared_state_given || config()->cluster_shared_state == shares) return;
  auto next = std::make_shared<Config>(*config());
  next->cluster_shared_state = shares;
  Publish(std::move(next));
}

void LiveConfig::SetLoadedLayout(DataShape layout) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr now = config();
  const bool differs = layout.shards != ShardCount(*now) || layout.databases != now->databases;
  Publish(differs ? ConfigWithLayout(*now, layout) : now);
}

void LiveConfig::SetInheritedLayout(DataShape layout) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr now = config();
  const uint32_t configured = ConfiguredShape(*now).shards;
  if (configured != 0 && configured != layout.shards) {
    LOG(WARNING) << "storage-shards " << configured << " is overridden by the primary's " << layout.shards
                 << ", which the data set has inherited";
  }
  Publish(ConfigWithLayout(*now, layout));
}

void LiveConfig::SetReplicaOf(std::vector<std::string> arguments) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  auto next = std::make_shared<Config>(*config());
  next->replicaof = std::move(arguments);
  Publish(std::move(next));
}

// ---- Preparing

absl::StatusOr<LiveConfig::Prepared> LiveConfig::Prepare(const ConfigPairs& pairs, bool switches_aof) {
  Prepared change;
  change.pairs = pairs;
  change.base = config();
  change.switches_aof = switches_aof;
  absl::StatusOr<Config> changed = ConfigSet(*change.base, pairs);
  if (!changed.ok()) return changed.status();
  if (changed->appendonly != change.base->appendonly && !switches_aof) {
    return absl::FailedPreconditionError("ERR appendonly is being changed by another client");
  }
  change.next = std::make_shared<const Config>(*std::move(changed));
  if (absl::Status status = CheckAgainstWaiting(change); !status.ok()) return status;
  if (absl::Status status = CheckMaxClients(pairs, *change.base, *change.next, *bus_); !status.ok()) return status;
  if (absl::Status status = ReadCredentials(&change); !status.ok()) return status;
  if (change.next->appendonly && !change.base->appendonly) {
    absl::Status owned = storage::CheckAofOwner(DataSetOptionsOf(*change.base));
    owned.Update(storage::CheckNoLiveRedisLog(DataSetOptionsOf(*change.base)));
    if (!owned.ok()) return SetFailed("appendonly", TextOf(owned));
  }
  change.snapshot = SnapshotClaimOf(*change.next);
  if (ChangesSnapshotUse(*change.base, *change.next) && UsesSnapshot(*change.next)) {
    const absl::Status claimed = change.snapshot->Take();
    if (!claimed.ok()) return SetFailed(pairs.back().first, TextOf(claimed));
  }
  // This comes last, because it is the only step that Abandon must undo.
  if (absl::Status status = BindSockets(&change); !status.ok()) return status;
  return change;
}

absl::Status LiveConfig::CheckAgainstWaiting(const Prepared& change) const {
  for (const Prepared& other : waiting_) {
    if (NeedTheSameResources(change.pairs, other.pairs) || !ConfigSet(*change.next, other.pairs).ok() ||
        !ConfigSet(RepeatConfigSet(*change.base, other.pairs, *other.next), change.pairs).ok()) {
      return SetFailed(change.pairs.back().first,
                       "it conflicts with another CONFIG SET that is in progress; try again");
    }
  }
  return absl::OkStatus();
}

absl::Status LiveConfig::ReadCredentials(Prepared* change) const {
  if (SetsDirective(change->pairs, "cluster-secret")) {
    absl::StatusOr<bus::SecretsPtr> secrets = bus::LoadSecrets(BusOptionsOf(*change->next));
    if (!secrets.ok()) return absl::InvalidArgumentError(Cat("ERR CONFIG SET failed - ", TextOf(secrets.status())));
    change->secrets = *std::move(secrets);
  }
  // Setting any tls- directive reloads all certificate files, even if its value is unchanged.
  if (const std::string* const name = FindNameOf(change->pairs, "tls-")) {
    absl::StatusOr<bus::TlsContextPtr> tls = NextTlsContext(*change->base, *change->next, credentials_.tls());
    if (!tls.ok()) return SetFailed(*name, TextOf(tls.status()));
    change->tls = *std::move(tls);
  }
  return absl::OkStatus();
}

absl::Status LiveConfig::BindSockets(Prepared* change) {
  const Config &before = *change->base, &next = *change->next;
  if (!ClientEndpoints::Differ(before, next)) return absl::OkStatus();
  const absl::Status status = endpoints_->PrepareMove(before, next);
  // Also after an error, because sockets have paused.
  hooks_.rebound();
  change->moves_sockets = status.ok();
  if (status.ok()) return absl::OkStatus();
  return SetFailed(next.bind != before.bind ? "bind" : next.port != before.port ? "port" : "tls-port", TextOf(status));
}

// ---- Applying

void LiveConfig::Apply(const Prepared& change) {
  const ConfigPtr before = config();
  const auto next = std::make_shared<Config>(
      before == change.base ? *change.next : RepeatConfigSet(*before, change.pairs, *change.next));
  if (!change.switches_aof) next->appendonly = before->appendonly;
  // As in Redis, the save points stay: they are the only persistence until the AOF is complete.
  if (next->appendonly && !before->appendonly && !next->save.has_value()) next->save = EffectiveSave(*before);

  if (change.tls.has_value()) UseCertificates(*next, *change.tls);
  if (change.secrets.has_value()) {
    credentials_.set_secrets(*change.secrets);
    if (bus::Bus* const b = bus_->get()) b->SetSecrets(*change.secrets);
  }
  // The password is in force before a new address accepts its first client.
  if (SetsDirective(change.pairs, "requirepass")) hooks_.password_set(next->requirepass);
  if (change.moves_sockets) endpoints_->FinishMove();
  Publish(next);
  snapshot_ = SnapshotClaimOf(*next);
  if (const storage::DataSet* const data = hooks_.data();
      next->dbfilename != before->dbfilename && data != nullptr && data->lock() != nullptr) {
    RecordAsAofOwner(*next);
  }
  if (change.moves_sockets) {
    hooks_.rebound();
    LogNewAddresses(*before, *next);
  }
  std::vector<std::string> names;
  names.reserve(change.pairs.size());
  for (const auto& [name, value] : change.pairs) {
    names.push_back(name);
    const std::string warning = SecretWarning(*next, *FindDirective(name));
    LOG_IF(WARNING, !warning.empty()) << warning;
  }
  for (const std::string& note : NoEffectNotes(names)) LOG(INFO) << "CONFIG SET: " << note;
}

void LiveConfig::Abandon(const Prepared& change) {
  if (!change.moves_sockets) return;
  endpoints_->CancelMove();
  hooks_.rebound();
}

// ---- Changes

absl::Status LiveConfig::Set(const ConfigPairs& pairs) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const absl::StatusOr<Prepared> change = Prepare(pairs, /*switches_aof=*/false);
  if (change.ok()) Apply(*change);
  return change.status();
}

absl::Status LiveConfig::Check(const ConfigPairs& pairs) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const absl::StatusOr<Prepared> change = Prepare(pairs, /*switches_aof=*/false);
  if (change.ok()) Abandon(*change);
  return change.status();
}

absl::StatusOr<LiveConfig::Waiting> LiveConfig::Begin(const ConfigPairs& pairs, bool switches_aof) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  if (waiting_.size() >= kMaxWaitingChanges) {
    return SetFailed(pairs.back().first, "too many changes are in progress; try again");
  }
  absl::StatusOr<Prepared> change = Prepare(pairs, switches_aof);
  if (!change.ok()) return change.status();
  return waiting_.insert(waiting_.end(), *std::move(change));
}

void LiveConfig::Finish(Waiting change, bool apply) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  apply ? Apply(*change) : Abandon(*change);
  waiting_.erase(change);
}

void LiveConfig::SetAfter(const ConfigPairs& pairs, const std::function<void(Done)>& step, const Done& done) {
  const absl::StatusOr<Waiting> begun = Begin(pairs, /*switches_aof=*/false);
  if (!begun.ok()) return done(begun.status());
  step([this, change = *begun, done](const absl::Status& outcome) {
    const auto finish = [this, change, done, outcome] {
      Finish(change, outcome.ok());
      done(outcome);
    };
    // Hooks::changed uses the data set, which cannot be replaced while a loop runs this.
    outcome.ok() ? loops_->Post(0, finish) : finish();
  });
}

void LiveConfig::SetAndSwitchAof(const ConfigPairs& pairs, const Done& done) {
  storage::DataSet* const data = hooks_.data();
  if (data == nullptr) return done(absl::UnavailableError(kLoading));
  const absl::StatusOr<Waiting> begun = Begin(pairs, /*switches_aof=*/true);
  if (!begun.ok()) return done(begun.status());
  const ConfigPtr next = (*begun)->next;
  const auto finish = [this, change = *begun, done](const absl::Status& outcome) {
    Finish(change, outcome.ok());
    done(outcome);
  };
  if (!next->appendonly) {
    const bus::TopologyPtr cluster = bus_->topology();
    if (cluster != nullptr && cluster->quorum.governed && cluster->quorum.copy_kind == bus::CopyKind::kDisk &&
        !ModeOf(*next).unattended) {
      return finish(SetFailed("appendonly",
                              "write-commit quorum is still in force: change it on every node first, or set "
                              "quorum-memory and wait until CLUSTER INFO shows cluster_quorum_copy_kind:memory"));
    }
    return data->TurnOff([finish](const absl::Status& status) { finish(AofSwitchFailed("off", status)); });
  }
  LOG(INFO) << "enabling the AOF: writing the base files";
  const auto ended = [this](const absl::Status& status) {
    if (!status.ok()) return OnAofFailed(status);
    LOG(INFO) << "appendonly is yes: the AOF is now active";
    RecordAsAofOwner(*config());
    hooks_.aof_active();
    LOG(WARNING) << "run CONFIG REWRITE to save this setting. A restart with appendonly no would disable the AOF again";
  };
  data->TurnOn(
      EffectiveFsync(*next),
      {.begun = [finish](const absl::Status& status) { finish(AofSwitchFailed("on", status)); }, .ended = ended});
}

void LiveConfig::OnAofFailed(const absl::Status& why) {
  if (!absl::IsCancelled(why)) {
    LOG(ERROR) << "the AOF could not be enabled, so appendonly is reset to no: " << why.message();
  }
  const storage::MutexLock one_at_a_time(&change_mutex_);
  auto next = std::make_shared<Config>(*config());
  if (!next->appendonly) return;
  next->appendonly = false;
  Publish(std::move(next));
}

}  // namespace skein::node
