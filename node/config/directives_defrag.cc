// The directives of active defragmentation.
#include <vector>

#include "node/config/directives.h"

namespace skein::node::internal {

std::vector<Directive> DefragDirectives() {
  using Type = Directive::Type;
  const auto integer = [](std::string_view name, uint32_t Config::*field, int64_t min, int64_t max,
                          std::string_view help) {
    return Directive{.name = name, .type = Type::kInteger, .field = field, .min = min, .max = max, .help = help};
  };
  return {
      {.name = "activedefrag",
       .type = Type::kBool,
       .field = &Config::activedefrag,
       .help = "Move data out of sparsely used memory pages, so that they can be released."},
      {.name = "active-defrag-ignore-bytes",
       .type = Type::kMemory,
       .field = &Config::active_defrag_ignore_bytes,
       .min = 1,
       .help =
           "Fragmented bytes below which defragmentation does not start, unless they push memory use above maxmemory."},
      integer("active-defrag-threshold-lower", &Config::active_defrag_threshold_lower, 0, 1000,
              "Fragmentation, in percent, at which defragmentation starts."),
      integer("active-defrag-threshold-upper", &Config::active_defrag_threshold_upper, 0, 1000,
              "Fragmentation, in percent, at which defragmentation uses the most CPU time."),
      integer("active-defrag-cycle-min", &Config::active_defrag_cycle_min, 1, 99,
              "Percentage of each loop's time spent on defragmentation at the lower threshold."),
      integer("active-defrag-cycle-max", &Config::active_defrag_cycle_max, 1, 99,
              "Percentage of each loop's time spent on defragmentation at the upper threshold."),
      integer("active-defrag-cycle-us", &Config::active_defrag_cycle_us, 0, 100000,
              "Microseconds that defragmentation runs before clients are served again."),
  };
}

}  // namespace skein::node::internal
