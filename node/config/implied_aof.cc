#include "node/config/implied_aof.h"

#include <cerrno>
#include <filesystem>

#include "node/config/check.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "storage/base/file.h"
#include "storage/base/runbook.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"

namespace skein::node {
namespace {

bool HasAofDirectory(const Config& config) {
  return storage::RealFileSystem()->Exists(PathOf(config, config.appenddirname)).value_or(true);
}

bool OwnsAofDirectory(const Config& config) {
  return HasAofDirectory(config) && storage::CheckAofOwner(DataSetOptionsOf(config)).ok();
}

// Whether the node wrote an AOF until it stopped. An unreadable manifest is reported when the data is opened.
bool HasLiveAof(const Config& config) {
  const storage::DataSetOptions options = DataSetOptionsOf(config);
  const auto manifest = storage::ReadManifest(storage::AppendDir(options), options);
  return OwnsAofDirectory(config) && manifest.ok() && manifest->has_value() && (*manifest)->off == 0;
}

// A copy of the directory has another path, so its AOF has no owner yet.
std::string PlaceOfServer(const Config& config) {
  std::error_code unknown;
  return Cat(std::filesystem::canonical(DataSetOptionsOf(config).dir, unknown).string(), "\t");
}

std::string NameOfServer(const Config& config) {
  const auto port = config.port != 0 ? config.port : config.tls_port;
  return Cat(PlaceOfServer(config), port != 0 ? "port " + std::to_string(port) : "unixsocket " + config.unixsocket);
}

}  // namespace

bool IsTransient(const Config& config) { return !config.appendonly && EffectiveSave(config).empty(); }

void RecordAsAofOwner(const Config& config) { storage::RecordAofOwner(DataSetOptionsOf(config), NameOfServer(config)); }

absl::Status CheckImpliedAof(const Config& config) {
  if (!config.aof_implied) return absl::OkStatus();
  const storage::DataSetOptions options = DataSetOptionsOf(config);
  if (!HasAofDirectory(config)) return storage::CheckNoAofLeftBehind(options);
  // A server without save points has an AOF only because it has found one.
  if (ModeOf(config).needs_aof || !EffectiveSave(config).empty()) return absl::OkStatus();
  const std::string owner = storage::LastAofServer(options), place = PlaceOfServer(config);
  if (!owner.starts_with(place) || owner == NameOfServer(config)) return absl::OkStatus();
  return absl::FailedPreconditionError(Cat(storage::AppendDir(options), ": was written by a server with ",
                                           owner.substr(place.size()),
                                           "; set another dbfilename, or if that was this server, set appendonly yes",
                                           storage::SeeRunbook("folder-in-use")));
}

void ApplyAofDefaults(const DirectiveSet& given, Config* config) {
  Config named = *config;
  if (!given.contains(FindDirective("appenddirname")) && config->dbfilename != Config().dbfilename)
    named.appenddirname = config->dbfilename + "." + config->appenddirname;
  // Setting appendonly later must not hide an AOF that has this name.
  if (HasAofDirectory(named)) config->appenddirname = named.appenddirname;
  if (config->appendonly_given || config->cluster_witness) return;
  config->appendonly = config->aof_implied =
      ModeOf(*config).needs_aof || !EffectiveSave(*config).empty() || HasLiveAof(*config);
  // Another server records itself as the owner only after it has loaded its data.
  const bool available = OwnsAofDirectory(*config) && storage::CheckLock(DataSetOptionsOf(*config)).ok();
  if (config->aof_implied && !available) config->appenddirname = named.appenddirname;
}

absl::Status CheckRoomForFirstAof(const Config& config) {
  std::error_code no_file, unknown_space;
  const uintmax_t size = std::filesystem::file_size(PathOf(config, config.dbfilename), no_file);
  // The AOF begins with a copy of the snapshot, a save needs another, and the log needs some room to grow.
  if (no_file || std::filesystem::space(config.dir, unknown_space).available / 3 >= size) return absl::OkStatus();
  return storage::ErrnoStatus(ENOSPC, "an AOF needs free space of three times the size of " + config.dbfilename);
}

bool MayStartWithoutAof(const Config& config, const storage::DataSetOptions& options, const absl::Status& error) {
  return options.aof_implied && storage::IsDiskFull(error) && !ModeOf(config).needs_aof && !HasLiveAof(config);
}

}  // namespace skein::node
