#include "node/config/default_maxmemory.h"

#include <algorithm>

#include "node/config/text.h"

namespace skein::node {

void SetContainerMemory(uint64_t limit, Config* config) {
  config->container_memory = limit;
  if (config->maxmemory_given) return;
  // Resident memory is at most 1.15 × maxmemory + 96 MiB (docs/operating.md). A large container also leaves room for
  // clients, and a very small one must still be able to store something.
  constexpr uint64_t kOverhead = uint64_t{96} << 20;
  const uint64_t within_bound = (limit - std::min(limit, kOverhead)) / 115 * 100;
  config->maxmemory = std::clamp(within_bound, limit / 4, limit / 4 * 3);
  // During a rewrite, the old and the new files together can be three times as large as the data.
  if (config->files_in_memory) config->maxmemory /= 4;
}

std::string DescribeDefaultMaxmemory(const Config& config) {
  std::string text =
      Cat("maxmemory is not set, so writes are refused above ", config.maxmemory >> 20,
          " MiB of data, to stay within the container's limit of ", config.container_memory >> 20, " MiB");
  if (config.maxmemory_policy == "noeviction") return text;
  return Cat(text, ". maxmemory-policy ", config.maxmemory_policy, " evicts keys only if you set maxmemory");
}

}  // namespace skein::node
