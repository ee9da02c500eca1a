// MIGRATE on a loop: blocks writes to the keys, has the worker send them, and deletes those that the target stored.
//
// One command is in flight at a time; the others wait in order. The loop's thread.
#ifndef SKEIN_NODE_MIGRATION_MIGRATOR_H_
#define SKEIN_NODE_MIGRATION_MIGRATOR_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/call.h"
#include "node/migration/migration_parts.h"
#include "node/shards/shard_work.h"

namespace skein::node {

class MigrateWorker;
class LoopMigration;

class Migrator {
 public:
  Migrator(const MigrationParts* parts, const PerLoop<LoopMigration>* peers);
  ~Migrator();
  Migrator(const Migrator&) = delete;
  Migrator& operator=(const Migrator&) = delete;

  // On the client's loop: validates the arguments, and passes the command to the home loop of its keys.
  void Begin(Call& call);

  // Call at the end of a batch, after the writes that the previous MIGRATE blocked have run.
  void Advance() {
    if (!jobs_.empty()) AdvanceJobs();
  }
  // The node has become a replica. Cancels the running MIGRATE without deleting any key.
  void Abandon();
  // Starts a thread for each open slot of `host` that has to be settled with its target. Needs the lock of `host`.
  void SettleOpenSlots(ShardHost& host);
  void Stop();
  size_t cached_links() const;

 private:
  struct Job;

  void Enqueue(std::shared_ptr<Job> job);
  void AdvanceJobs();
  // Creates worker_ unless it exists.
  absl::Status StartWorker();
  // Both return whether the job has been answered.
  bool Start(Job& job, ShardHost& host);
  bool Land(Job& job, ShardHost& host);
  // Sends the values once they are committed, or ends the job with an error in its receipt.
  void SendIfCommitted(Job& job, const ShardHost& host);
  // Holds the keys of a job whose deletion is logged until that is synced. Its reply is sent then.
  void AwaitSync(Job& job);
  // Captures the values of the first job. The executor runs it like a command.
  static void Pack(Call& call);
  ShardDone DeleteTaken(const Job& job, ShardHost& host);
  void Answer(const Job& job, std::string_view bytes, const ShardDone& done);
  void Refuse(const Job& job, std::string_view error);

  const MigrationParts& parts_;
  EventLoop* const loop_;
  const PerLoop<LoopMigration>* const peers_;
  std::deque<std::shared_ptr<Job>> jobs_;  // only the first may be in flight
  std::unique_ptr<MigrateWorker> worker_;  // made when it is first needed
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MIGRATOR_H_
