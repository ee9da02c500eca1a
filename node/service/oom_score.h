// oom-score-adj: tells the kernel's OOM killer to prefer a replica to a primary.
#ifndef SKEIN_NODE_SERVICE_OOM_SCORE_H_
#define SKEIN_NODE_SERVICE_OOM_SCORE_H_

#include <optional>

#include "node/config/config.h"

namespace skein::node {

class OomScore {
 public:
  // Sets the score if a change of configuration or role requires it. `oom-score-adj no` restores the initial score. A
  // failure is logged once.
  void Update(const Config& config, bool primary);

 private:
  std::optional<int> initial_;  // read when the directive is first enabled
  int requested_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_OOM_SCORE_H_
