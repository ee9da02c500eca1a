// Which node has which slots' keys, and how new they are. Slots move in twelve equal parts.
#ifndef SKEIN_TESTS_SIM_KEYS_H_
#define SKEIN_TESTS_SIM_KEYS_H_

#include <array>
#include <bitset>
#include <cstdint>
#include <vector>

#include "bus/api/topology.h"

namespace skein::sim {

inline constexpr int kParts = 12;
using Parts = std::bitset<kParts>;

inline uint16_t FirstSlot(int part) { return static_cast<uint16_t>(bus::kSlots * part / kParts); }

inline std::vector<bus::SlotRange> SlotsOf(Parts parts) {
  std::vector<bus::SlotRange> slots;
  for (int p = 0; p < kParts; ++p) {
    if (parts[p]) slots.push_back({FirstSlot(p), static_cast<uint16_t>(FirstSlot(p + 1) - 1)});
  }
  return slots;
}

inline Parts PartsOf(const std::vector<bus::SlotRange>& slots) {
  Parts parts;
  for (const bus::SlotRange range : slots) {
    for (int p = 0; p < kParts; ++p) parts[p] = parts[p] || (range.first <= FirstSlot(p) && FirstSlot(p) <= range.last);
  }
  return parts;
}

// Node n belongs to group n % groups for all its life.
class Keys {
 public:
  // Of each part, the number of the last write that it has; 0: no keys.
  using Copy = std::array<uint64_t, kParts>;

  Keys(int nodes, int groups) : copies_(nodes), unswept_(nodes), groups_(groups) {}

  int Group(int n) const { return n % groups_; }
  Copy& of(int n) { return copies_[n]; }
  const Copy& of(int n) const { return copies_[n]; }

  // Replication is asynchronous, so a member of the group that wrote last may lack that group's own writes.
  bool Newest(int n, int part) const {
    const History& h = histories_[part];
    return copies_[n][part] >= (Group(n) == h.group ? h.taken_at : h.writes);
  }
  // `primary` has ended a deletion. Members that it did not wait for keep those keys if they are elected.
  void Swept(int primary, Parts parts) {
    for (size_t n = Group(primary); n < copies_.size(); n += groups_) unswept_[n] |= parts;
    unswept_[primary] &= ~parts;
  }
  bool MissedSweep(int n, int part) const { return unswept_[n][part]; }
  void Replicate(int n, int primary) {
    unswept_[n] = unswept_[primary];
    copies_[n] = copies_[primary];
  }
  // What a migration from `n` delivers.
  Copy Export(int n) const {
    Copy copy = copies_[n];
    for (int p = 0; p < kParts; ++p) {
      if (Newest(n, p)) copy[p] = histories_[p].writes;
    }
    return copy;
  }
  void Write(int n, int part) {
    History& h = histories_[part];
    if (h.group != Group(n)) h = {Group(n), h.writes, h.writes};
    copies_[n][part] = ++h.writes;
  }

 private:
  struct History {
    int group = -1;         // that wrote last
    uint64_t taken_at = 1;  // `writes` before it began
    uint64_t writes = 1;
  };

  std::vector<Copy> copies_;
  std::vector<Parts> unswept_;
  std::array<History, kParts> histories_;
  int groups_;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_KEYS_H_
