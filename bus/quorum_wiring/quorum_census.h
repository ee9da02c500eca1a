// How far a cluster has switched write-commit quorum on or off, by the records of its nodes.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_CENSUS_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_CENSUS_H_

#include <cstdint>
#include <string>

#include "bus/api/topology.h"
#include "bus/quorum/acceptor.h"
#include "bus/state/table.h"

namespace skein::bus {

class QuorumCensus {
 public:
  QuorumCensus() = default;
  QuorumCensus(const NodeTable& table, const quorum::Acceptor& groups);

  // Whether a primary that has the setting may create its group's first configuration.
  bool may_found() const { return without_.empty() || (governed_ != 0 && !with_.empty()); }
  // No running node has the setting.
  bool may_end() const { return with_.empty(); }
  bool any_governed() const { return governed_ != 0; }
  QuorumState state() const;
  // What keeps the state from becoming kOn or kOff, or "".
  std::string WaitingFor() const;

 private:
  uint32_t governed_ = 0;  // owners of slots
  // The name of one such node each, or "".
  std::string with_, without_, governed_owner_, other_owner_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_CENSUS_H_
