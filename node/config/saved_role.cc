#include "node/config/saved_role.h"

#include <algorithm>

#include "bus/runtime/state_file.h"
#include "node/config/commit_modes.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/layout.h"

namespace skein::node {
namespace {

// Whether a start without the AOF could abandon an in-sync copy, which only an operator could then replace.
bool MayHaveCopyOnDisk(const Config& config) {
  const storage::DataSetOptions options = DataSetOptionsOf(config);
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  if (ModeOf(config).unattended || storage::IsMarkedUnsynced(options)) return false;
  if (!absl::IsNotFound(storage::ReadCopyId(fs, storage::AppendDir(options)).status())) return true;
  return !ModeOf(config).copy_ends_with_process && !storage::IsMarkedInMemory(options);
}

}  // namespace

absl::Status CheckSavedRole(const Config& config) {
  if (!config.cluster_enabled) return absl::OkStatus();
  const auto state = bus::LoadState(bus::StatePath(config.dir, config.cluster_config_file));
  proto::NodeRecord own;
  if (!state.ok() || *state == nullptr || !own.ParseFromString((*state)->own_record())) return absl::OkStatus();
  const bool governed = own.has_configuration() && !own.configuration().ended();
  if (config.cluster_witness) {
    const auto follows = [&own](const proto::KnownNode& known) {
      proto::NodeRecord other;
      return other.ParseFromString(known.record()) && other.primary_id() == own.id();
    };
    const bool has_slots = !own.slot_ranges().empty() || !own.slot_bitmap().empty() || !own.transfers().empty() ||
                           !(*state)->importing().empty();
    if (!own.primary_id().empty()) return NotAWitness(config, "the state of a replica");
    // A stored record may show a node that follows this witness, which must not keep the witness from restarting.
    if (has_slots || governed || (!own.witness() && std::ranges::any_of((*state)->nodes(), follows))) {
      return NotAWitness(config, "the state of a primary");
    }
  }
  // Without its AOF the node is no longer an in-sync copy, and it may be the last one.
  if (governed && !config.appendonly && MayHaveCopyOnDisk(config)) {
    return absl::FailedPreconditionError(
        "'appendonly no': write-commit quorum was in force for this node's shard when the node stopped. Start it with "
        "'appendonly yes'. To leave the mode, set 'write-commit memory' on every node, and turn the AOF off "
        "once CLUSTER INFO shows cluster_quorum_state:off. With 'write-commit quorum-memory', turn it off once that "
        "shows cluster_quorum_copy_kind:memory");
  }
  return absl::OkStatus();
}

absl::Status NotAWitness(const Config& config, std::string_view holds) {
  return absl::FailedPreconditionError(
      Cat("'cluster-witness yes': ", config.dir, " holds ", holds,
          ", and a witness has no data. Give the witness an empty directory, or remove the directive"));
}

}  // namespace skein::node
