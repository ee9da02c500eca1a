// From directives to what the parts of the node are started with. Starting and --check-config both pass through
// CheckBeforeOpening and these options, so that neither refuses what the other takes.
#ifndef SKEIN_NODE_CONFIG_START_H_
#define SKEIN_NODE_CONFIG_START_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/runtime/bus.h"
#include "bus/tls/tls.h"
#include "node/config/config.h"
#include "storage/data_set.h"

namespace skein::node {

// Runs one command of an append-only file that Redis or Valkey has written. Without it, such files cannot be read.
using ImportCommand = absl::Status (*)(const Config& config, const std::vector<storage::Shard*>& shards, uint32_t db,
                                       const std::vector<std::string_view>& argv);

// Callbacks are the caller's to add.
storage::DataSetOptions DataSetOptionsOf(const Config& config, ImportCommand import = nullptr);
storage::SaveOptions SaveOptionsOf(const Config& config);
// EngineOptions::quorum_timeout_ms. An operator who has chosen a node timeout expects silence to be judged by it.
int64_t QuorumTimeoutMs(const Config& config);
// With cluster-enabled yes.
bus::BusOptions BusOptionsOf(const Config& config);

// What the tls-* directives say, with whole paths.
bus::TlsOptions TlsOptionsOf(const Config& config);
// The certificates, if anything needs them (TlsInUse); else null.
absl::StatusOr<bus::TlsContextPtr> TlsContextOf(const Config& config);
// The same to replace `current`, which belongs to `before` and may be null. See bus::CheckReplacement and
// CheckPeerCertificates.
absl::StatusOr<bus::TlsContextPtr> NextTlsContext(const Config& before, const Config& config,
                                                  const bus::TlsContextPtr& current);

struct UnixSocketOptions {
  std::string path;   // absolute; empty: no socket
  uint32_t mode = 0;  // 0: as the umask allows
  std::optional<uint32_t> group;
};
// An error if the path or the group cannot be used. Changes nothing.
absl::StatusOr<UnixSocketOptions> UnixSocketOptionsOf(const Config& config);

// What starting refuses before it opens the data folder (which reads all of it, and refuses in the words of
// DataSet::Check): combinations, files, the bus's state. Changes nothing.
absl::Status CheckBeforeOpening(const Config& config);

// Everything that starting would refuse: combinations, folders and files, the data folder, the bus's state. Changes
// nothing. The process exits with code 2 on an error. A data folder that is in use only adds to `warnings`.
absl::Status CheckAll(const Config& config, ImportCommand import = nullptr,
                      std::vector<std::string>* warnings = nullptr);

// A file that a directive names: relative names live in `dir`.
std::string PathOf(const Config& config, const std::string& file);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_START_H_
