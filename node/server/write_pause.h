// Pauses writes on all loops for a shutdown, as CLIENT PAUSE WRITE does. Not on a loop's thread.
#ifndef SKEIN_NODE_SERVER_WRITE_PAUSE_H_
#define SKEIN_NODE_SERVER_WRITE_PAUSE_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "node/runtime/event_loop.h"
#include "node/runtime/loops.h"

namespace skein::node {

// Without End, the pause lasts until the process exits.
class WritePause {
 public:
  explicit WritePause(Loops* loops) : loops_(loops) {}

  void Begin() {
    before_.resize(loops_->count());
    loops_->RunOnAll([this](uint32_t i) {
      PauseState& pause = loops_->at(i).pause();
      if (pause.until_ms != kForever) before_[i] = pause;
      pause = {kForever, /*writes_only=*/true};
    });
  }
  // Restores what CLIENT PAUSE had set.
  void End() {
    if (before_.empty()) return;
    loops_->RunOnAll([this](uint32_t i) {
      if (PauseState& pause = loops_->at(i).pause(); pause.until_ms == kForever) pause = before_[i];
    });
    before_.clear();
  }

 private:
  static constexpr int64_t kForever = std::numeric_limits<int64_t>::max() / 2;

  Loops* const loops_;
  std::vector<PauseState> before_;  // by loop; empty: not paused
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_WRITE_PAUSE_H_
