#include "node/service/oom_score.h"

#include <glog/logging.h>

#include <algorithm>
#include <fstream>
#include <utility>

namespace skein::node {

void OomScore::Update(const Config& config, bool primary) {
  constexpr char kPath[] = "/proc/self/oom_score_adj";
  const bool enabled = config.oom_score_adj != "no";
  if (!initial_.has_value()) {
    if (!enabled) return;
    std::ifstream(kPath) >> requested_;
    initial_ = requested_;
  }
  const int base = config.oom_score_adj == "absolute" ? 0 : *initial_;
  const int score = std::clamp(base + (enabled ? config.oom_score_adj_values[primary ? 0 : 1] : 0), -1000, 1000);
  if (std::exchange(requested_, score) == score) return;
  std::ofstream file(kPath);
  if (!(file << score << std::flush)) PLOG(WARNING) << "oom-score-adj: cannot write " << score << " to " << kPath;
}

}  // namespace skein::node
