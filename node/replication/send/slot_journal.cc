#include "node/replication/send/slot_journal.h"

#include <utility>

#include "fmt/format.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

void AddRangeText(uint32_t first, uint32_t last, std::string* text) {
  *text += fmt::format("{}{}-{}", text->empty() ? "" : ",", first, last);
}

}  // namespace

void SlotJournal::Note(const HomeShards& home) {
  constexpr size_t kMaxEntries = 1024, kMaxTextBytes = size_t{1} << 20;
  const WriteGate& gate = home.gate();
  if (gate.starting || !gate.is_primary() || gate.guard.catching_up || home.hosts().empty()) return entries_.clear();
  const bus::Topology* const topology = home.topology();
  const uint64_t version = topology == nullptr ? 0 : topology->version;
  if (std::exchange(topology_version_, version) == version && !entries_.empty()) return;
  Entry entry;
  if (topology == nullptr) {
    AddRangeText(0, bus::kSlots - 1, &entry.owned);
  } else {
    for (const bus::SlotRange range : topology->me().slots) AddRangeText(range.first, range.last, &entry.owned);
    for (const bus::SlotMove& move : topology->importing) AddRangeText(move.slot, move.slot, &entry.open);
    for (const bus::SlotMove& move : topology->migrating) AddRangeText(move.slot, move.slot, &entry.open);
  }
  if (!entries_.empty() && entries_.back().owned == entry.owned && entries_.back().open == entry.open) return;
  entry.number = ++last_number_;
  entry.time = storage::WallClock();
  for (const ShardHost* host : home.hosts()) entry.ends[host->index] = host->end();
  const size_t bytes = entry.owned.size() + entry.open.size();
  while (entries_.size() >= kMaxEntries || entries_.size() * bytes > kMaxTextBytes) entries_.pop_front();
  entries_.push_back(std::move(entry));
}

}  // namespace skein::node
