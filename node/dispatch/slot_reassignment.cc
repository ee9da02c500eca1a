#include "node/dispatch/slot_reassignment.h"

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <string_view>

#include "node/api/command.h"
#include "node/util/numbers.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

bool IsClusterSubcommand(const QueuedCall& call, std::string_view name) {
  return call.spec->parent != nullptr && std::string_view(call.spec->parent) == "cluster" && call.spec->name == name;
}

// `words` are single slots, or the first and last slots of ranges. No slot may occur twice.
bool NamesOwnSlots(const bus::Topology& topology, Args words, bool ranges) {
  const size_t step = ranges ? 2 : 1;
  if (words.size() % step != 0) return false;
  std::bitset<storage::kSlots> seen;
  for (size_t i = 0; i < words.size(); i += step) {
    int64_t first, last;
    if (!ParseInt64(words[i], &first) || !ParseInt64(words[i + step - 1], &last)) return false;
    if (first < 0 || first > last || last >= storage::kSlots) return false;
    const auto end = static_cast<uint16_t>(last + 1);
    for (auto slot = static_cast<uint16_t>(first); slot < end; ++slot) {
      if (seen[slot] || !topology.Owns(slot)) return false;
      seen[slot] = true;
    }
  }
  return true;
}

}  // namespace

bool ReassignsOwnSlots(const bus::Topology& topology, const QueuedCall& first, const QueuedCall& second) {
  const bool ranges = IsClusterSubcommand(first, "delslotsrange");
  if (!ranges && !IsClusterSubcommand(first, "delslots")) return false;
  if (!IsClusterSubcommand(second, ranges ? "addslotsrange" : "addslots")) return false;
  const Args slots = first.argv.subspan(2);
  return std::ranges::equal(slots, second.argv.subspan(2)) && NamesOwnSlots(topology, slots, ranges);
}

}  // namespace skein::node
