// Applies disable-thp to the process. The main thread.
//
// Where transparent huge pages are always on, the kernel fills the gaps that the allocator has given back. Resident
// memory would then stay at its peak, whatever maxmemory says.
#ifndef SKEIN_NODE_SERVICE_HUGE_PAGES_H_
#define SKEIN_NODE_SERVICE_HUGE_PAGES_H_

#include "node/config/config.h"

namespace skein::node {

class HugePages {
 public:
  // Does nothing unless the directive has changed. Huge pages that exist stay until they are freed.
  void Update(const Config& config);

 private:
  bool disabled_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_HUGE_PAGES_H_
