// Whether each database is whole or sharded, and how far a change of that has come. Every member has these entries in
// its record, so a node learns them together with the slot owners. node/databases/README.md describes the protocol.
#ifndef SKEIN_BUS_API_DATABASE_PLACEMENT_H_
#define SKEIN_BUS_API_DATABASE_PLACEMENT_H_

#include <compare>
#include <cstdint>
#include <span>
#include <vector>

namespace skein::bus {

// Of two entries for one database, the greater one is newer.
struct DatabasePlacement {
  static constexpr uint32_t kMaxDatabases = 1024;

  // These numbers are stored and sent. Those between kAgreed and kDone are refusals.
  enum class Stage : uint8_t {
    kProposed = 0,
    kAgreed = 1,  // The member whose record says this has closed the database, and has no keys in it.
    kNodeFailed = 2,
    kSlotOpen = 3,
    kOutOfRange = 5,
    kHasKeys = 6,
    kDone = 15,
  };

  uint32_t database = 0;
  uint32_t change = 0;  // counts the attempts to change this database's placement
  Stage stage = Stage::kDone;
  bool whole = false;  // It changes only with kDone.

  bool changing() const { return stage <= Stage::kAgreed; }
  bool refused() const { return !changing() && stage != Stage::kDone; }
  DatabasePlacement NextChange() const { return {database, change + 1, Stage::kProposed, whole}; }
  DatabasePlacement At(Stage next) const { return {database, change, next, next == Stage::kDone ? !whole : whole}; }
  auto operator<=>(const DatabasePlacement&) const = default;
};

class DatabasePlacements {
 public:
  // The form of NodeRecord::database_placements. Every value is valid.
  static DatabasePlacements Decode(std::span<const uint64_t> encoded);
  std::vector<uint64_t> Encode() const;

  // The databases that were ever changed, in ascending order. The others are sharded.
  const std::vector<DatabasePlacement>& all() const { return entries_; }
  DatabasePlacement Of(uint32_t database) const;

  // Stores the entry if it is newer than the one known for its database. Returns whether it was stored.
  bool Merge(const DatabasePlacement& entry);
  void Merge(const DatabasePlacements& other);
  // Takes a member's own vote, unless it has already voted on that change. Others may have counted its agreement.
  bool Vote(const DatabasePlacement& vote);

  bool operator==(const DatabasePlacements&) const = default;

 private:
  std::vector<DatabasePlacement> entries_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_DATABASE_PLACEMENT_H_
