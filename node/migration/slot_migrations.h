// The atomic migrations of a node, as commands and the balancer see them. Any thread.
#ifndef SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_
#define SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "bus/api/command.h"
#include "bus/api/topology.h"
#include "node/migration/attempts.h"
#include "node/util/group_memory.h"

namespace skein::node {

struct Call;
struct Config;

struct ExportOrder {
  std::string target_id;
  std::vector<bus::SlotRange> slots;
  uint64_t bytes_per_second = 0;  // the rate limit for the snapshot; 0 means no limit
  bool automatic = false;         // no operator has chosen the target
};

enum class MigrationState : uint8_t {
  kQueued,
  kConnecting,
  kSnapshot,
  kStreaming,
  kHandingOver,
  // Terminal states.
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
  uint64_t bytes = 0;         // sent or received so far
  uint64_t unsent_bytes = 0;  // changes buffered at the source, as of its last check
  int64_t write_pause_ms = 0;
  bool automatic = false;  // as in ExportOrder

  bool ended() const { return state >= MigrationState::kSuccess; }
};

struct JobSummary {
  uint32_t running = 0;
  std::string waiting = "";  // why a running job has made no progress for a second or more
  // These fields describe the exports that have failed since the node started.
  uint64_t failed = 0;
  uint32_t failed_in_a_row = 0;
  std::string last_error = "", last_target_id = "";
};

// The memory usage and limits that a primary and its replicas have reported.
struct MemoryReport {
  std::optional<GroupMemory> memory = {};  // nothing if the primary has never answered
  uint64_t data = 0;                       // bytes that its keys take
  bool current = true;                     // false: a newer report is on its way
  uint64_t sharded_data = 0;               // the part of `data` that is in no whole database
  // The bytes of each whole database that it owns, by number.
  std::map<uint32_t, uint64_t> whole_databases = {};
};

// The arguments of CLUSTER SLOTFLOW (PROTOCOL.md).
struct SlotFlowRequest {
  enum class Kind : uint8_t { kImport, kExport, kFunctions, kDatabases, kSize, kHandOver, kReconcile, kRecall };
  static constexpr std::string_view kVersion = "1";
  static constexpr std::string_view kKinds[] = {"IMPORT", "EXPORT",   "FUNCTIONS", "DATABASES",
                                                "SIZE",   "HANDOVER", "RECONCILE", "RECALL"};

  Kind kind;
  std::string name, from_id, to_id;
  std::vector<bus::SlotRange> slots;
};

class SlotMigrations {
 public:
  virtual ~SlotMigrations() = default;

  // Queues a job and returns its name. An error's message is the reply for a client.
  virtual absl::StatusOr<std::string> Export(const ExportOrder& order) = 0;
  // Queues all jobs or none.
  virtual absl::Status ExportAll(const std::vector<ExportOrder>& orders) = 0;
  // Like Export, but called on the target.
  virtual absl::StatusOr<std::string> Import(const std::vector<bus::SlotRange>& slots) = 0;
  // Running and recently finished jobs, newest first.
  virtual std::vector<MigrationJob> Jobs() const = 0;
  virtual JobSummary Summary() const = 0;
  // Returns the report of each group at the index of its primary. Outdated reports are renewed in the background.
  virtual std::vector<MemoryReport> MemoryOfGroups(const bus::Topology& topology) = 0;
  // Returns false if there is no such job, or if it is too late to cancel the job.
  virtual bool Cancel(std::string_view name) = 0;
  // Takes the connection of the running command, or writes an error.
  virtual void Accept(Call& call, SlotFlowRequest request) = 0;
  // Closes the accepted connections for which AccessControl::Revokes is true, and fails their jobs unless the cutover
  // has begun.
  virtual void ReviewLogins() = 0;
  // Copies missing function libraries from another primary. `done` is called once, on any thread. An unreachable peer
  // is not an error, so that the slots of a lost node can be taken over.
  virtual void CopyFunctions(const std::string& peer_id, std::function<void(const absl::Status&)> done) = 0;
  // For CLUSTER SETSLOT IMPORTING: fails if the slot's keys do not fit in memory. Otherwise as CopyFunctions.
  virtual void PrepareImport(const std::string& peer_id, uint16_t slot,
                             std::function<void(const absl::Status&)> done) = 0;
  // On a loop. Fails if the slot is being imported key by key, and `bytes` more do not fit in memory.
  virtual absl::Status AdmitKey(const bus::Topology& topology, const Config& config, uint16_t slot, uint64_t bytes) = 0;
  // Fails if that primary still has keys of the slot outside database 0. Otherwise as CopyFunctions.
  virtual void CheckOtherDatabases(const std::string& peer_id, uint16_t slot,
                                   std::function<void(const absl::Status&)> done) = 0;

  // ---- Key by key in a governed shard (open_slot_tasks.h). `done` is called once, on any thread.
  virtual AttemptFence& attempts() = 0;
  virtual void SyncSlot(uint16_t slot, std::function<void(const absl::Status&)> done) = 0;
  virtual void AssignSlot(const bus::SetSlotCommand& command, std::function<void(bus::OperatorReply)> done) = 0;
  // Fails if its thread cannot be started.
  virtual absl::Status SettleSlot(uint16_t slot, uint64_t session) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_MIGRATIONS_H_
