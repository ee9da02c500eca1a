#include "node/runtime/parallel_for.h"

#include "storage/base/latch.h"

namespace skein::node {

struct ParallelFor::Board {
  explicit Board(size_t helpers) : invited(helpers) {}

  void Work(size_t worker) {
    for (size_t left = unclaimed.load(); left != 0;) {
      if (!unclaimed.compare_exchange_weak(left, left - 1)) continue;
      (*run)(left - 1, worker);
      --unfinished;
    }
  }

  const absl::FunctionRef<void(size_t, size_t)>* run = nullptr;  // valid while a task is unfinished
  std::atomic<size_t> unclaimed{0}, unfinished{0};
  std::vector<std::atomic<bool>> invited;  // A loop that is stalled gets only one message.
};

ParallelFor::ParallelFor(const Loops* loops, const std::vector<uint32_t>& helpers)
    : loops_(loops), helpers_(helpers), board_(std::make_shared<Board>(helpers.size())) {}

void ParallelFor::operator()(size_t tasks, absl::FunctionRef<void(size_t task, size_t worker)> run) const {
  board_->run = &run;
  board_->unfinished = tasks;
  board_->unclaimed = tasks;
  for (size_t i = 0; i < helpers_.size() && i + 1 < tasks; ++i) {
    if (board_->invited[i].exchange(true)) continue;
    const auto help = [board = board_, i] {
      board->invited[i] = false;
      board->Work(i + 1);
    };
    loops_->Post(helpers_[i], help, MessageKind::kImmediate);
  }
  board_->Work(0);
  for (uint64_t tries = 0; board_->unfinished != 0; ++tries) storage::SpinOrYield(tries);
  board_->run = nullptr;
}

}  // namespace skein::node
