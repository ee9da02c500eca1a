// A model of logs and replication that replaces the simple one in plane.cc.
#ifndef SKEIN_TESTS_SIM_DATA_PLANE_H_
#define SKEIN_TESTS_SIM_DATA_PLANE_H_

#include "bus/api/engine.h"

namespace skein::sim {

class DataPlane {
 public:
  // Before the engine is told that the topology is in force.
  virtual void Apply(int n, const bus::TopologyPtr& topology) = 0;
  // Answered by World::Opened.
  virtual void Promote(int n, const bus::PromoteEffect& effect) = 0;
  // `state` is null for a new node.
  virtual void Start(int n, const proto::NodeState* state) = 0;
  virtual void Crash(int n) = 0;
  // Fills in the positions, the age of the data and the copies.
  virtual void Report(int n, bus::DataPlaneEvent* event) const = 0;
  virtual void OnProbeAnswered(int n, const bus::ProbeAnsweredEffect& answer) = 0;
  virtual void GiveLeasePromise(int n) = 0;

 protected:
  ~DataPlane() = default;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_DATA_PLANE_H_
