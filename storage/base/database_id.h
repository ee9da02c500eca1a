// How storage identifies a database.
//
// The keys of an ordinary database are spread over the hash slots by their names, and its ID is the number that clients
// select. All keys of a whole database are in one slot, and its ID is that number plus kWholeDatabase. Records and RDB
// files contain IDs, so the slot of a stored key never depends on a setting.
#ifndef SKEIN_STORAGE_BASE_DATABASE_ID_H_
#define SKEIN_STORAGE_BASE_DATABASE_ID_H_

#include <cstdint>
#include <string_view>

#include "storage/base/slot.h"

namespace skein::storage {

inline constexpr uint32_t kWholeDatabase = 0x8000;
// The record level (storage/log/effect.h) that a reader of such IDs needs.
inline constexpr uint8_t kWholeDatabaseLevel = 6;

constexpr bool IsWhole(uint64_t id) { return (id & kWholeDatabase) != 0; }
constexpr uint32_t WholeId(uint32_t number) { return number | kWholeDatabase; }
// The number that clients see.
constexpr uint32_t DatabaseNumber(uint32_t id) { return id & ~kWholeDatabase; }
// Whether `id` is valid in a data set that has `databases` databases.
constexpr bool IsDatabaseId(uint64_t id, uint32_t databases) { return (id & ~uint64_t{kWholeDatabase}) < databases; }

// The slot of a whole database, given by its number or its ID. The step is odd, so no two databases share a slot. It
// divides the slots in the golden ratio, which spreads consecutive numbers evenly over any number of shards.
constexpr uint16_t WholeSlot(uint32_t id) {
  constexpr uint32_t kStep = 10125;
  return static_cast<uint16_t>(id * kStep % kSlots);
}

// The slot of a key in the database `id`. `name_slot` is the hash slot of its name.
constexpr uint16_t SlotIn(uint32_t id, uint16_t name_slot) { return IsWhole(id) ? WholeSlot(id) : name_slot; }
inline uint16_t KeySlot(uint32_t id, std::string_view key) { return IsWhole(id) ? WholeSlot(id) : KeySlot(key); }

// These convert between database IDs and dense indexes, which are used for arrays and for resumable iteration.
constexpr uint32_t DatabaseIndex(uint32_t id) { return DatabaseNumber(id) * 2 + id / kWholeDatabase; }
constexpr uint32_t DatabaseAt(uint32_t index) { return index / 2 + index % 2 * kWholeDatabase; }
// Returns the next ID in the order of DatabaseIndex. After the last ID, the result equals the number of databases.
constexpr uint32_t NextDatabase(uint32_t id) { return DatabaseAt(DatabaseIndex(id) + 1); }

// The range of all IDs in a data set that has `databases` databases.
class DatabaseIds {
 public:
  struct Iterator {
    uint32_t id;
    uint32_t operator*() const { return id; }
    void operator++() { id = NextDatabase(id); }
    bool operator==(const Iterator&) const = default;
  };

  explicit constexpr DatabaseIds(uint32_t databases) : databases_(databases) {}
  Iterator begin() const { return {0}; }
  Iterator end() const { return {databases_}; }
  uint32_t size() const { return 2 * databases_; }

 private:
  uint32_t databases_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_DATABASE_ID_H_
