#include "bus/domains/primaries.h"

#include <algorithm>

namespace skein::bus {

std::vector<size_t> ChooseSpread(std::span<const Location> nodes, size_t count, std::span<const Location> present) {
  struct Option {
    size_t index;
    Neighbors neighbors;
  };
  std::vector<Option> options;
  options.reserve(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) options.push_back({i, Neighbors::Of(nodes[i], present)});
  const auto cost = [total = present.size() + count](const Option& option) {
    return option.neighbors.VoterCost(total);
  };
  std::vector<size_t> chosen;
  while (chosen.size() < count && !options.empty()) {
    const auto best = std::ranges::min_element(options, {}, cost);
    chosen.push_back(best->index);
    options.erase(best);
    for (Option& option : options) option.neighbors.Count(nodes[option.index], nodes[chosen.back()]);
  }
  return chosen;
}

}  // namespace skein::bus
