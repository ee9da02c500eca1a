// A World with the data plane, clients, migration jobs and checks of write-commit quorum.
#ifndef SKEIN_TESTS_SIM_QUORUM_CLUSTER_H_
#define SKEIN_TESTS_SIM_QUORUM_CLUSTER_H_

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/quorum_clients.h"

namespace skein::sim {

class QuorumCluster {
 public:
  // The caller adds `nodes` nodes to the world.
  QuorumCluster(uint64_t seed, const bus::EngineOptions& options, int nodes, QuorumPlant plant);

  World& world() { return world_; }
  QuorumPlane& plane() { return plane_; }
  QuorumJobs& jobs() { return jobs_; }
  QuorumClients& clients() { return clients_; }
  QuorumOracle& oracle() { return oracle_; }

  // Called when a node asks a voter to accept a configuration.
  std::function<void(int n)> on_proposal;
  // Sets write-commit on one node, also for its later starts.
  void Configure(int n, bool quorum);
  void After(int64_t ms, std::function<void()> act) { agenda_.emplace(world_.now() + ms, std::move(act)); }
  // Runs until then, or until a check has failed.
  void Pass(int64_t ms);
  // Runs until `wrong` returns "". It is a failure if that takes too long.
  void Await(const std::string& what, const std::function<std::string()>& wrong);
  // What keeps the cluster from being whole, idle and in the mode that node 0 is configured with; or "".
  std::string Unsettled() const;
  // A node that has a key of another group, or "".
  std::string LeftoverKeys();
  // The state of every node, for people.
  std::string Describe() const;

 private:
  bus::MessagePtr OnSend(int from, int to, bus::MessagePtr message);
  void CheckMembers(int part);
  std::string UnsettledGroup(const bus::Topology& topology) const;

  const bus::EngineOptions options_;
  const QuorumPlant plant_;
  World world_;
  QuorumOracle oracle_;
  QuorumPlane plane_;
  QuorumJobs jobs_;
  QuorumClients clients_;
  std::vector<bool> configured_;
  std::multimap<int64_t, std::function<void()>> agenda_;
  std::set<std::string> unswept_groups_;
  int next_checked_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_CLUSTER_H_
