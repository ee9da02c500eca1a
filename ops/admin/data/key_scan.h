// Lists the selected keys whose names hash to some slots, in all databases.
#ifndef SKEIN_OPS_ADMIN_DATA_KEY_SCAN_H_
#define SKEIN_OPS_ADMIN_DATA_KEY_SCAN_H_

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "ops/admin/data/primaries.h"

namespace skein::admin {

// As with SCAN, every key that exists throughout is listed, provided that its slot stays on its node. The scan fails
// if the user's key rules could hide a selected key.
class KeyScan {
 public:
  // `servers` outlives the scan.
  static absl::StatusOr<KeyScan> Begin(Primaries* servers, const Slots& slots);

  bool done() const { return cursors_.empty(); }
  // Returns the next batch of keys, which may be empty. The call can be repeated after a failure.
  absl::StatusOr<std::vector<Key>> Next();
  // Stops listing these slots.
  void Drop(const Slots& slots);

  // For progress bars: how many keys have been looked at, and how many there were at the start.
  uint64_t seen() const { return seen_; }
  uint64_t total() const { return total_; }

 private:
  struct Cursor {
    Address node;
    uint32_t db = 0;
    Slots slots;
    std::string position = "0";
  };

  explicit KeyScan(Primaries* servers) : servers_(servers) {}

  absl::Status CheckKeyRules(const Cursor& cursor);

  Primaries* servers_;
  std::deque<Cursor> cursors_;  // advanced in turn, to spread the load
  uint64_t seen_ = 0;
  uint64_t total_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_KEY_SCAN_H_
