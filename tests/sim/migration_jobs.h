// The data plane's side of atomic migrations, as node/migration runs it: a job at the source and one at the target,
// and the deletion of left-over keys. Every node writes to all that it serves in every millisecond.
#ifndef SKEIN_TESTS_SIM_MIGRATION_JOBS_H_
#define SKEIN_TESTS_SIM_MIGRATION_JOBS_H_

#include <functional>
#include <list>
#include <string>
#include <vector>

#include "tests/sim/keys.h"
#include "tests/sim/world.h"

namespace skein::sim {

// Errors of the data plane, planted to show that the checks see them.
enum class JobPlant : uint8_t { kNone, kServesGiven, kSweepsInDoubt, kNoFreeze, kNoDoubt };

class MigrationJobs {
 public:
  // The steps of a migration. Each is done by one side while the other waits.
  enum Step : uint8_t {
    kExpect,       // target
    kMayGive,      // source; then it sends its snapshot
    kLoad,         // target
    kExpectAgain,  // target
    kFreeze,       // source
    kAcknowledge,  // target
    kGive,         // source
    kAwaitOwner,   // target
    kDone,
  };

  // `world` is a settled cluster of `groups` groups (see Keys), and must outlive this.
  MigrationJobs(World* world, int groups, JobPlant plant);

  // `on_step` is called whenever the migration reaches another step.
  void Start(int source, int target, Parts parts, std::function<void(Step)> on_step = nullptr);
  // Runs the world and the jobs, until then or until a check has failed.
  void Run(int64_t ms);

  Parts Owned(int n) const { return planes_[n].owned; }
  Parts Served(int n) const;
  bool idle() const { return jobs_.empty(); }
  // A transfer or keys that remain at a node that is up, or a part that nobody serves; or "".
  std::string Unfinished() const;
  uint64_t done() const { return done_; }
  // The longest time for which nobody has served some part.
  int64_t longest_pause_ms() const { return longest_pause_ms_; }

 private:
  struct Side {
    int node;
    uint32_t life;
    bool ended = false;
  };
  struct Job {
    std::string id;
    Side source, target;
    Parts parts;
    std::function<void(Step)> on_step;
    Step step = kExpect;
    int64_t due_ms = 0, deadline_ms = 0;
    ReplyPtr reply = nullptr;
    uint64_t reply_version = 0;  // of the topology that comes before it
    Keys::Copy sent = {};
  };
  struct Plane {
    bus::TopologyPtr topology;
    Parts owned, given;
    int64_t sweep_ms = 0;
  };

  Parts Closed(int n) const;
  void Look(int n);
  void Write();
  void Tend(Job* job);
  void End(Job* job, Side* side);
  bool Say(Job* job, Side* side, bus::TransferStep step);
  bool Work(Job* job, Side* side);
  bool HandsOver(int n) const;
  bool Acknowledge(const Job& job);
  bool Replicated(int n, Parts parts, bool also_suspected) const;
  void Sweep(int n);
  void Delete(int n, int part);

  World& world_;
  Keys keys_;
  JobPlant plant_;
  std::vector<Plane> planes_;
  std::list<Job> jobs_;
  std::array<int64_t, kParts> served_ms_;
  int64_t longest_pause_ms_ = 0;
  uint64_t done_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_MIGRATION_JOBS_H_
