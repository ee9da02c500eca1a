// What slot ownership and roles need from the folders above them. Each call takes effect before it returns.
#ifndef SKEIN_BUS_OWNERSHIP_OWNERSHIP_HOST_H_
#define SKEIN_BUS_OWNERSHIP_OWNERSHIP_HOST_H_

#include "bus/api/engine.h"
#include "bus/state/node.h"

namespace skein::bus {

class OwnershipHost {
 public:
  // The slot map has been rebuilt.
  virtual void OnOwnersChanged() = 0;
  // This node becomes a replica, or changes its primary.
  virtual void OnFollow() = 0;
  virtual bool FailoverInProgress() const = 0;
  // Whether its group can do without this replica.
  virtual bool MayLeaveGroup() const = 0;
  virtual bool MayCopyFrom(const Node& primary) = 0;
  // Runs a command, such as one that had to wait.
  virtual void OnOperator(const OperatorEvent& event) = 0;

 protected:
  ~OwnershipHost() = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_OWNERSHIP_HOST_H_
