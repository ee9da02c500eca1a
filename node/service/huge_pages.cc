#include "node/service/huge_pages.h"

#include <glog/logging.h>
#include <sys/prctl.h>

#include <utility>

namespace skein::node {

void HugePages::Update(const Config& config) {
  if (std::exchange(disabled_, config.disable_thp) == config.disable_thp) return;
  if (prctl(PR_SET_THP_DISABLE, disabled_ ? 1UL : 0UL, 0UL, 0UL, 0UL) != 0)
    PLOG(WARNING) << "disable-thp: cannot change the use of transparent huge pages";
}

}  // namespace skein::node
