#include "bus/api/database_placement.h"

#include <algorithm>

namespace skein::bus {
namespace {

constexpr int kWholeBit = 10, kStageBit = 11, kChangeBit = 15;
static_assert(DatabasePlacement::kMaxDatabases == 1 << kWholeBit);

}  // namespace

DatabasePlacements DatabasePlacements::Decode(std::span<const uint64_t> encoded) {
  DatabasePlacements decoded;
  for (const uint64_t value : encoded) {
    decoded.Merge({.database = static_cast<uint32_t>(value % DatabasePlacement::kMaxDatabases),
                   .change = static_cast<uint32_t>(value >> kChangeBit),
                   .stage = static_cast<DatabasePlacement::Stage>(value % (1 << kChangeBit) >> kStageBit),
                   .whole = (value >> kWholeBit & 1) != 0});
  }
  return decoded;
}

std::vector<uint64_t> DatabasePlacements::Encode() const {
  std::vector<uint64_t> encoded;
  encoded.reserve(entries_.size());
  for (const DatabasePlacement& entry : entries_) {
    encoded.push_back(uint64_t{entry.change} << kChangeBit | static_cast<uint64_t>(entry.stage) << kStageBit |
                      static_cast<uint64_t>(entry.whole) << kWholeBit | entry.database);
  }
  return encoded;
}

DatabasePlacement DatabasePlacements::Of(uint32_t database) const {
  const auto found = std::ranges::lower_bound(entries_, database, {}, &DatabasePlacement::database);
  return found != entries_.end() && found->database == database ? *found : DatabasePlacement{.database = database};
}

bool DatabasePlacements::Merge(const DatabasePlacement& entry) {
  if (entry <= Of(entry.database)) return false;
  const auto found = std::ranges::lower_bound(entries_, entry.database, {}, &DatabasePlacement::database);
  if (found != entries_.end() && found->database == entry.database) {
    *found = entry;
  } else {
    entries_.insert(found, entry);
  }
  return true;
}

void DatabasePlacements::Merge(const DatabasePlacements& other) {
  if (entries_ == other.entries_) return;
  for (const DatabasePlacement& entry : other.entries_) Merge(entry);
}

bool DatabasePlacements::Vote(const DatabasePlacement& vote) {
  return Of(vote.database) < vote.At(DatabasePlacement::Stage::kAgreed) && Merge(vote);
}

}  // namespace skein::bus
