// The newest entries of each section. Sets that exchange their entries become equal.
#ifndef SKEIN_BUS_TIMELINE_ENTRY_SET_H_
#define SKEIN_BUS_TIMELINE_ENTRY_SET_H_

#include <array>
#include <cstdint>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

class EntrySet {
 public:
  // If two versions have the same ID, the set keeps the one with more repetitions, or else the earlier one. Returns
  // false if nothing has changed because the entry is malformed, already known, or too old for a section that is full.
  bool Add(const Entry& entry);

  // Newest first, without those that have the given fingerprints.
  Entries List(const absl::flat_hash_set<uint64_t>& except = {}) const;
  // The newest entry about a condition, or null.
  EntryPtr Latest(uint32_t section, uint64_t condition) const;
  // For each condition, whether its newest entry is a beginning.
  absl::flat_hash_map<uint64_t, bool> Conditions() const;
  // A fingerprint identifies one version of an entry.
  std::vector<uint64_t> Fingerprints() const;
  uint64_t digest() const { return digest_; }

 private:
  struct Stored {
    EntryPtr entry;
    uint64_t id, fingerprint, condition;
  };

  std::array<std::vector<Stored>, kSections> sections_;  // newest first
  uint64_t digest_ = 0;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_ENTRY_SET_H_
