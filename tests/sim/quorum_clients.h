// Clients that read and write at every node that believes it owns a key, and the replies that wait as in
// node/replies/commit_queue.h.
#ifndef SKEIN_TESTS_SIM_QUORUM_CLIENTS_H_
#define SKEIN_TESTS_SIM_QUORUM_CLIENTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/quorum_jobs.h"

namespace skein::sim {

class QuorumClients {
 public:
  // The pointers must outlive this.
  QuorumClients(World* world, QuorumPlane* plane, const QuorumJobs* jobs, QuorumOracle* oracle, QuorumPlant plant)
      : world_(*world), plane_(*plane), jobs_(*jobs), oracle_(*oracle), plant_(plant) {}

  // Sends the replies that are due, and a few new commands.
  void Step();
  void Send(int part, bool write);

  // While set, any error that a client could get is a failure.
  void ForbidErrors(bool forbid) { forbids_errors_ = forbid; }
  // While set, Step sends no new commands.
  void SetIdle(bool idle) { idle_ = idle; }
  // The parts with an acknowledged write that began after the last call of Mark.
  Parts written() const { return written_; }
  void Mark();
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  struct Command {
    int node;
    uint32_t life, depositions;
    QuorumOracle::Start start;
    bool write;
    Value value;
    size_t lsn;
    uint64_t probe;
    int64_t since_ms;
  };

  bool Serves(int n, int part, bool write) const;
  void SendTo(int n, int part, bool write);
  std::string ErrorAt(int n) const;
  bool Finish(const Command& command);

  World& world_;
  QuorumPlane& plane_;
  const QuorumJobs& jobs_;
  QuorumOracle& oracle_;
  const QuorumPlant plant_;
  std::vector<Command> waiting_;
  bool forbids_errors_ = false, idle_ = false;
  Parts written_;
  int64_t mark_ms_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_CLIENTS_H_
