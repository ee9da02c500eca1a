// What the folders that do not depend on bus/quorum may ask about write-commit quorum.
#ifndef SKEIN_BUS_STATE_CONFIGURATIONS_H_
#define SKEIN_BUS_STATE_CONFIGURATIONS_H_

#include "bus/state/configuration.h"
#include "bus/state/ids.h"

namespace skein::bus {

class Configurations {
 public:
  // Null if none is known.
  virtual quorum::ConfigurationPtr Newest(const NodeId& group) const = 0;

 protected:
  ~Configurations() = default;
};

// Whether the newest known configuration of `group` is in force.
inline bool Governed(const Configurations& groups, const NodeId& group) {
  const quorum::ConfigurationPtr newest = groups.Newest(group);
  return newest != nullptr && !newest->ended;
}

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_CONFIGURATIONS_H_
