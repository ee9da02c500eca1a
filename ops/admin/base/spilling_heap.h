// Lets code that needs a complete value in memory work on values of any size.
#ifndef SKEIN_OPS_ADMIN_BASE_SPILLING_HEAP_H_
#define SKEIN_OPS_ADMIN_BASE_SPILLING_HEAP_H_

#include <cstddef>

#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::admin {

// While this object lives, its thread allocates from a heap of which only the first 24 MiB are ordinary memory. The
// rest is a mapped temporary file, which the kernel can write out and evict, even without swap. A second thread keeps
// few of its pages mapped. Allocations may outlive the object; the file is reused, and stays until the process ends.
//
// Ordinary memory is used instead without jemalloc, if TMPDIR is a tmpfs or not writable, and where the file would
// take more than half of the free disk space.
class SpillingHeap {
 public:
  // A DUMP payload of up to this size takes little memory to decode, even if it is compressed.
  static constexpr size_t kSmallPayloadBytes = size_t{64} << 10;

  explicit SpillingHeap(bool enabled = true);
  ~SpillingHeap();
  SpillingHeap(const SpillingHeap&) = delete;
  SpillingHeap& operator=(const SpillingHeap&) = delete;

 private:
  void LimitMappedPages();

  bool active_ = false;
  unsigned previous_arena_ = 0;
  storage::Mutex mutex_;
  storage::CondVar wake_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread limiter_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_SPILLING_HEAP_H_
