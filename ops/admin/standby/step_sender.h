// Delivers steps and checkpoints to the primaries of a standby, through its failovers and migrations.
#ifndef SKEIN_OPS_ADMIN_STANDBY_STEP_SENDER_H_
#define SKEIN_OPS_ADMIN_STANDBY_STEP_SENDER_H_

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "ops/admin/changes/shard_watch.h"
#include "ops/admin/standby/machine/step_queues.h"
#include "ops/admin/standby/site.h"

namespace skein::admin {

inline constexpr std::chrono::seconds kEndlessRetries = std::chrono::hours(24 * 365 * 100);

// Reads the positions of all slots from their primaries.
absl::StatusOr<storage::StandbyPositions> ReadPositions(Site& standby);

// Used by one thread, and not again after an error. Unavailable means that the positions must be read again, because
// the standby has lost steps in a failover, has another writer, or has changed its role.
class StepSender {
 public:
  // It sends the steps of `queues`. That and `output` outlive this object.
  StepSender(const Site& standby, int64_t generation, StepQueues* queues, Output* output);
  // Finds the primaries, and connects to them.
  absl::Status Start();

  // Reads the replies that have arrived, and sends more steps to each primary that has answered all. With `wait`, it
  // first waits briefly for a reply.
  absl::Status Pump(bool wait);
  bool drained() const { return queues_.bytes() == 0 && in_flight_.none(); }
  // The error of a node that lacks memory or a working disk, or "". Its steps are repeated until that is repaired.
  std::string Problem() const;

  // Call it when drained. Returns false if some of the slots could not be reached.
  absl::StatusOr<bool> AddCheckpoint(const Slots& slots, std::string_view text, std::string_view kept,
                                     const Slots& passed = {});
  // Call it after AddCheckpoint has returned true. Returns whether every replica in `map` that has not failed has
  // received that checkpoint in time.
  absl::StatusOr<bool> AwaitReplicas(const ClusterMap& map, std::chrono::milliseconds timeout);

 private:
  struct Primary {
    Slots slots;
    std::unique_ptr<Connection> connection;
    std::deque<StepBatch> unanswered;
    Slots in_flight;
    Clock::time_point heard, next_attempt;
    std::string problem;
  };

  absl::Status FollowListing();
  absl::Status Connect(const Address& address, Primary& primary);
  absl::Status Send(const Address& address, Primary& primary);
  absl::Status Receive(Primary& primary);
  // Abandons the connection, which is safe because a step applies at only one position. Returns permanent errors.
  absl::Status Abandon(Primary& primary, const absl::Status& why);

  Site standby_;
  const std::string generation_;
  StepQueues& queues_;
  Output& output_;
  Wakeup listed_;
  ShardWatch watch_;
  std::shared_ptr<const ShardListing> listing_;
  std::map<Address, Primary> primaries_;
  Slots in_flight_;  // Each slot is in flight to one primary at a time.
  Clock::time_point next_warning_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_STEP_SENDER_H_
