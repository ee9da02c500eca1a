// Validates a migration against a topology, without I/O. Errors are client replies, worded as in Valkey at the source
// and as in Redis at the target.
#ifndef SKEIN_NODE_MIGRATION_JOB_CHECKS_H_
#define SKEIN_NODE_MIGRATION_JOB_CHECKS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

absl::Status CheckExport(const bus::Topology& topology, const ExportOrder& order);
// Returns the node ID of the source.
absl::StatusOr<std::string> CheckImport(const bus::Topology& topology, const std::vector<bus::SlotRange>& slots);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_JOB_CHECKS_H_
