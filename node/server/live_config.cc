#include "node/server/live_config.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "bus/tls/key_digest.h"
#include "bus/tls/validity.h"
#include "fmt/format.h"
#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/check.h"
#include "node/config/directives.h"
#include "node/config/start.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

// Whether `pairs` has a directive whose name starts with `prefix`.
bool SetsDirective(const ConfigPairs& pairs, std::string_view prefix) {
  for (const auto& [name, value] : pairs) {
    const Directive* const d = FindDirective(name);
    if (d != nullptr && d->name.starts_with(prefix)) return true;
  }
  return false;
}

ConfigPtr ConfigWithLayout(const Config& config, DataShape layout) {
  auto next = std::make_shared<Config>(config);
  next->said_shape = ConfiguredShape(config);
  next->storage_shards = layout.shards;
  next->databases = layout.databases;
  return next;
}

// The key follows from that of the certificate, so the other nodes still know it after a restart.
bus::MemberKeyPtr MemberKeyOf(const Config& config, const bus::TlsContextPtr& tls) {
  if (!config.cluster_enabled || !config.tls_cluster || tls == nullptr) return nullptr;
  bus::SecretKey seed;
  bus::MemberKeyPtr key =
      bus::DigestPrivateKey(*tls, "skein member key 1", &seed.bytes) ? bus::MemberKey::FromSeed(seed) : nullptr;
  LOG_IF(WARNING, key == nullptr && !HasClusterSecret(config))
      << "OpenSSL cannot derive an X25519 key from tls-key-file, so proxy-port needs cluster-secret, and replicas need "
         "that or masterauth";
  return key;
}

std::string PublicKeyOf(const bus::MemberKeyPtr& key) { return key != nullptr ? key->public_key() : ""; }

}  // namespace

absl::Status LiveConfig::LoadCredentials() {
  const ConfigPtr now = config();
  absl::StatusOr<bus::TlsContextPtr> tls = TlsContextOf(*now);
  if (!tls.ok()) return tls.status();
  absl::StatusOr<bus::SecretsPtr> secrets = bus::LoadSecrets(BusOptionsOf(*now));
  if (!secrets.ok()) return secrets.status();
  credentials_.set_member_key(MemberKeyOf(*now, *tls));
  credentials_.set_tls(*std::move(tls));
  credentials_.set_secrets(*std::move(secrets));
  return absl::OkStatus();
}

absl::Status LiveConfig::ReloadCertificates() {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr now = config();
  const absl::StatusOr<bus::TlsContextPtr> made = NextTlsContext(*now, credentials_.tls());
  if (!made.ok()) return made.status();
  for (const std::string& warning : bus::CertificatesOutOfTime(TlsOptionsOf(*now))) LOG(WARNING) << warning;
  if (bus_->get() != nullptr && now->tls_cluster) bus_->get()->SetTls(*made);
  credentials_.set_tls(*made);
  RenewMemberKey(*now);
  return absl::OkStatus();
}

void LiveConfig::RenewMemberKey(const Config& config) {
  const bus::MemberKeyPtr key = MemberKeyOf(config, credentials_.tls());
  if (PublicKeyOf(key) == PublicKeyOf(credentials_.member_key())) return;
  credentials_.set_member_key(key);
  bus_->AnnounceMemberKey(PublicKeyOf(key));
}

void LiveConfig::Publish(const ConfigPtr& next) {
  const ConfigPtr before = config();
  loops_->SetConfig(next);
  hooks_.changed(*before, *next);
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

absl::Status LiveConfig::Change(const ConfigPairs& pairs, bool aof_switched) {
  const storage::MutexLock one_at_a_time(&change_mutex_);
  const ConfigPtr before = config();
  absl::StatusOr<Config> changed = ConfigSet(*before, pairs);
  if (!changed.ok()) return changed.status();
  if (changed->appendonly != before->appendonly) {
    if (!aof_switched) return absl::FailedPreconditionError("ERR appendonly is being changed by another client");
    // As in Redis, the save points stay: they are the only persistence until the AOF is complete.
    if (changed->appendonly && !changed->save.has_value()) changed->save = EffectiveSave(*before);
  }
  auto next = std::make_shared<const Config>(*std::move(changed));
  const bool new_secrets = SetsDirective(pairs, "cluster-secret"), new_tls = SetsDirective(pairs, "tls-");
  bus::BusTrust trust;
  absl::Status read;
  // Also during startup, because the bus may be attached before this function returns.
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
  // Setting any tls- directive reloads all certificate files, even if its value is unchanged.
  const auto of_tls = std::find_if(pairs.begin(), pairs.end(), [](const auto& pair) {
    return pair.first.size() > 4 && SameName(std::string_view(pair.first).substr(0, 4), "tls-");
  });
  absl::StatusOr<bus::TlsContextPtr> made = credentials_.tls();
  if (of_tls != pairs.end()) made = NextTlsContext(*next, *made);
  if (!made.ok()) return SetFailed(of_tls->first, TextOf(made.status()));
  // The last step that can fail.
  if (absl::Status status = Rebind(*before, *next, *made); !status.ok()) return status;
  if (of_tls != pairs.end()) {
    for (const std::string& warning : bus::CertificatesOutOfTime(TlsOptionsOf(*next))) LOG(WARNING) << warning;
    credentials_.set_tls(*std::move(made));
    RenewMemberKey(*next);
  }
  if (SetsDirective(pairs, "requirepass")) hooks_.password_set(next->requirepass);
  Publish(next);
  std::vector<std::string> names;
  names.reserve(pairs.size());
  for (const auto& [name, value] : pairs) names.push_back(name);
  for (const std::string& note : NoEffectNotes(names)) LOG(INFO) << "CONFIG SET: " << note;
  if (new_secrets) credentials_.set_secrets(trust.secrets);
  if (bus::Bus* b = bus_->get()) {
    if (new_secrets) b->SetSecrets(std::move(trust.secrets));
    if (new_tls) b->SetTls(std::move(trust.tls));
  }
  return absl::OkStatus();
}

absl::Status LiveConfig::Rebind(const Config& before, const Config& next, const bus::TlsContextPtr& tls) {
  if (!ClientEndpoints::Differ(before, next)) return absl::OkStatus();
  const absl::Status status = endpoints_->Rebind(before, next);
  if (status.ok()) credentials_.set_tls(tls);
  // Also after an error, because sockets have paused.
  hooks_.rebound();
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

void LiveConfig::SetAndSwitchAof(const ConfigPairs& pairs, const std::function<void(const absl::Status&)>& done) {
  storage::DataSet* const data = hooks_.data();
  if (data == nullptr) return done(absl::UnavailableError(kLoading));
  const absl::StatusOr<Config> changed = ConfigSet(*config(), pairs);
  if (!changed.ok()) return done(changed.status());
  // Either can fail, and neither can be undone without a trace.
  if (ClientEndpoints::Differ(*config(), *changed)) {
    return done(SetFailed("appendonly", "change it separately from bind, port and tls-port"));
  }
  // Change reads these files only after the switch.
  absl::Status files;
  if (SetsDirective(pairs, "tls-")) files = NextTlsContext(*changed, credentials_.tls()).status();
  if (files.ok() && SetsDirective(pairs, "cluster-secret")) files = bus::LoadSecrets(BusOptionsOf(*changed)).status();
  if (!files.ok()) return done(absl::InvalidArgumentError(Cat("ERR CONFIG SET failed - ", TextOf(files))));
  const auto failed = [](std::string_view what, const absl::Status& status) {
    return absl::FailedPreconditionError(
        fmt::format("ERR CONFIG SET failed (possibly related to argument 'appendonly') - Unable to turn {} AOF: {}",
                    what, std::string_view(status.message().data(), status.message().size())));
  };
  if (!changed->appendonly) {
    if (const bus::TopologyPtr cluster = bus_->topology(); cluster != nullptr && cluster->quorum.governed) {
      return done(SetFailed("appendonly", "write-commit quorum is still in force: change it on every node first"));
    }
    data->TurnOff([this, pairs, done, failed](const absl::Status& status) {
      done(status.ok() ? Change(pairs, /*aof_switched=*/true) : failed("off", status));
    });
    return;
  }
  LOG(INFO) << "enabling the AOF: writing the base files";
  data->TurnOn(
      EffectiveFsync(*changed),
      {.begun =
           [this, pairs, done, failed](const absl::Status& status) {
             done(status.ok() ? Change(pairs, /*aof_switched=*/true) : failed("on", status));
           },
       .ended =
           [this](const absl::Status& status) {
             if (!status.ok()) return OnAofFailed(status);
             LOG(INFO) << "appendonly is yes: the AOF is now active";
             hooks_.aof_active();
             LOG(WARNING)
                 << "run CONFIG REWRITE to save this setting. A restart with appendonly no would disable the AOF again";
           }});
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
