// The counts of a database. The database has one ledger with the totals. Each lane (keyspace_lane.h) keeps its changes
// in a ledger of its own, so that writes to different slots share no counter. Negative changes wrap around.
#ifndef SKEIN_STORAGE_KEYSPACE_LEDGER_H_
#define SKEIN_STORAGE_KEYSPACE_LEDGER_H_

#include <array>
#include <cstdint>
#include <vector>

#include "storage/base/types.h"
#include "storage/keyspace/table.h"

namespace skein::storage {

// The tables of so many consecutive slots of a storage shard form a page.
inline constexpr uint32_t kPageSlots = 64;

// What a Keyspace keeps track of for all its databases, so that empty ones cost nothing.
struct KeyspaceTotals {
  uint64_t entry_bytes = 0;
  uint64_t allocated_bytes = 0;
  bool has_unlisted = false;  // Keyspace::used_databases is out of date
};

struct PageCounts {
  uint64_t occupied = 0;  // Bit i says that table i holds keys. In a lane, it says that this has changed.
  uint64_t keys = 0, expiring = 0;
};

struct Ledger {
  PageCounts& ChangePage(uint32_t page) {
    changed_pages[page / 64] |= uint64_t{1} << (page % 64);
    return pages[page];
  }
  uint64_t table_bytes() const { return tables.bytes + index.bytes; }

  uint64_t keys = 0, entry_bytes = 0, expiring = 0;
  KeyspaceTotals* totals = nullptr;
  TableContext tables;
  // The expiry index has a version of its own, which no snapshot saves, because it only repeats the tables.
  TableContext index;
  __int128 expiry_sum = 0;
  std::vector<PageCounts> pages;
  std::array<uint64_t, kSlots / kPageSlots / 64> changed_pages{};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LEDGER_H_
