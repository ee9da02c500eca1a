// Atomic migration jobs and the deletion of leftover keys over a QuorumPlane, as node/migration runs them.
#ifndef SKEIN_TESTS_SIM_QUORUM_JOBS_H_
#define SKEIN_TESTS_SIM_QUORUM_JOBS_H_

#include <array>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/quorum_plane.h"

namespace skein::sim {

class QuorumJobs {
 public:
  // One side does each step while the other waits.
  enum Step : uint8_t {
    kExpect,       // target
    kSnapshot,     // source
    kLoad,         // target
    kExpectAgain,  // target
    kMayGive,      // source
    kFreeze,       // source
    kAcknowledge,  // target
    kGive,         // source
    kAwaitOwner,   // source
    kDone,
  };

  // The pointers must outlive this.
  QuorumJobs(World* world, QuorumPlane* plane, int nodes, QuorumPlant plant)
      : world_(*world), plane_(*plane), plant_(plant), sweeps_(nodes) {}

  // `on_step` is called whenever the migration reaches another step.
  void Start(int source, int target, Parts parts, std::function<void(Step)> on_step);
  // Moves only the first slot of `part`, which holds its key. No shard of a large cluster owns a whole part.
  void StartFirstSlot(int source, int target, int part);
  void Tend();

  // Commands on these wait for a cutover.
  Parts Frozen(int n) const;
  // The node owns these, but does not serve them.
  Parts Given(int n) const;
  bool idle() const { return jobs_.empty(); }
  uint64_t done() const { return done_; }

 private:
  struct Side {
    int node;
    uint32_t life;
    std::optional<uint64_t> term = {};  // see MigrationWorker::PinTerm
    bool ended = false;
  };
  struct Job {
    std::string id;
    Side source, target;
    Parts parts;
    std::vector<bus::SlotRange> slots;
    std::function<void(Step)> on_step;
    Step step = kExpect;
    int64_t due_ms = 0, deadline_ms = 0;
    ReplyPtr reply = nullptr;
    uint64_t reply_version = 0;     // of the topology that precedes the reply
    std::optional<Lsns> ends = {};  // that this step waits for
    std::array<Value, kParts> sent = {};
  };
  struct Sweep {
    std::string id;  // empty: none is running
    Side side = {};
    Lsns ends = {};
  };

  bool InTerm(const Side& side) const;
  bool MayWrite(int n) const;
  void Tend(Job* job);
  void End(Job* job, Side* side);
  bool Tell(Job* job, Side* side, bus::TransferStep step);
  bool Work(Job* job, Side* side);
  bool Commit(Job* job, Side* side);
  void TendSweep(int n);

  World& world_;
  QuorumPlane& plane_;
  const QuorumPlant plant_;
  std::list<Job> jobs_;
  std::vector<Sweep> sweeps_;
  uint64_t done_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_JOBS_H_
