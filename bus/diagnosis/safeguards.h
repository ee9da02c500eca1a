// Backups, the archive and free disk space. The doctor, the metrics and the console all use these definitions.
#ifndef SKEIN_BUS_DIAGNOSIS_SAFEGUARDS_H_
#define SKEIN_BUS_DIAGNOSIS_SAFEGUARDS_H_

#include <cstdint>
#include <optional>
#include <span>

#include "proto/bus.pb.h"

namespace skein::bus {

// How far the last backup, or the archive, is behind the present.
struct Freshness {
  std::optional<int64_t> age_seconds;  // nothing if no node knows of any
  int64_t limit_seconds = 0;           // the lowest that a node has set; 0: none
  bool overdue = false;                // by that limit, or else by a customary one
};

struct BackupState {
  Freshness backup, archive;
};

// `statuses` may contain null.
BackupState BackupStateOf(std::span<const proto::NodeStatus* const> statuses, int64_t unix_ms);

// False if the node has not reported its disk.
bool IsLowOnDisk(const proto::NodeStatus& status);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DIAGNOSIS_SAFEGUARDS_H_
