// Whether a migration makes sense by a topology. Errors are replies, in Valkey's words at the source and in Redis's at
// the target. Pure.
#ifndef SKEIN_NODE_MIGRATION_JOB_CHECKS_H_
#define SKEIN_NODE_MIGRATION_JOB_CHECKS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

absl::Status CheckExport(const bus::Topology& topology, const ExportOrder& order);
// The id of the source.
absl::StatusOr<std::string> CheckImport(const bus::Topology& topology, const std::vector<bus::SlotRange>& slots);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_JOB_CHECKS_H_
