#include "node/replication/send/export_gate.h"

#include <algorithm>

#include "node/config/check.h"
#include "storage/log/record.h"

namespace skein::node {

storage::Lsn ExportGate::Limit(const ShardHost& host, storage::Lsn wanted) {
  if (host.loading()) return 0;
  const storage::Log* const log = commits_->gating() ? host.log() : nullptr;
  storage::Lsn limit = log != nullptr ? commits_->Committed(host.index, *log) : kAll;
  if (!is_primary()) return std::min(limit, upstream_[host.index]);
  if (log == nullptr) return limit;
  // Inherited records are committed with the reign record (rule 8 in bus/quorum/README.md).
  if (home_->routing().governs() && !log->history().empty() && limit <= log->history().back().first_lsn) limit = 0;
  // It waits as a reply would, which also makes the group remove a member that has stopped.
  if (limit < wanted && commits_->waits().empty(host.index)) {
    commits_->waits().AddReply(host.index, std::max(wanted, host.end()), /*session_id=*/0);
  }
  return limit;
}

storage::Lsn ExportGate::Reported(const ShardHost& host) {
  if (!is_primary()) return upstream_[host.index];
  // Under write-commit memory, a record that a replica has is as safe as an acknowledged one.
  return commits_->awaits_replicas() || SyncsEachWrite(loop_->config()) ? Limit(host) : kAll;
}

}  // namespace skein::node
