// Lets a loop divide work among other loops that have time for it.
#ifndef SKEIN_NODE_RUNTIME_PARALLEL_FOR_H_
#define SKEIN_NODE_RUNTIME_PARALLEL_FOR_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/runtime/loops.h"

namespace skein::node {

class ParallelFor {
 public:
  ParallelFor(const Loops* loops, const std::vector<uint32_t>& helpers);

  // Calls `run` once for each task, and returns when all calls have. The caller is worker 0, and `helpers[i]` is worker
  // i + 1. The caller runs every task that no helper has begun, so it never waits for a loop that is busy.
  void operator()(size_t tasks, absl::FunctionRef<void(size_t task, size_t worker)> run) const;

 private:
  struct Board;
  const Loops* loops_;
  std::vector<uint32_t> helpers_;
  std::shared_ptr<Board> board_;  // A helper may arrive after this object is gone.
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_PARALLEL_FOR_H_
