// The atomic migrations of a node, as commands and the balancer see them. The thread of loop 0.
#ifndef SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_
#define SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "bus/topology.h"

namespace skein::node {

struct ExportOrder {
  std::string target_id;
  std::vector<bus::SlotRange> slots;
  uint64_t bytes_per_second = 0;  // of the snapshot; 0: no limit
};

enum class MigrationState : uint8_t {
  kQueued,
  kConnecting,
  kSnapshot,
  kStreaming,
  kHandingOver,
  // The final ones.
  kSuccess,
  kFailed,
  kCancelled,
};

struct MigrationJob {
  std::string name;  // 40 hex digits, the same on both sides
  bool import = false;
  std::string source_id, target_id;
  std::vector<bus::SlotRange> slots;
  MigrationState state = MigrationState::kQueued;
  std::string message;  // why it has failed
  // Unix times; 0: not yet.
  int64_t created_ms = 0, started_ms = 0, updated_ms = 0, heard_ms = 0;
  uint64_t bytes = 0;  // sent or received so far
  int64_t write_pause_ms = 0;

  bool ended() const { return state >= MigrationState::kSuccess; }
};

class SlotMigrations {
 public:
  virtual ~SlotMigrations() = default;

  // Queues a job and returns its name. An error's message is the reply for a client.
  virtual absl::StatusOr<std::string> Export(const ExportOrder& order) = 0;
  // Those that run and the latest that have ended, the newest first.
  virtual std::vector<MigrationJob> Jobs() const = 0;
  // False: there is no such job, or it is too late.
  virtual bool Cancel(std::string_view name) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_
