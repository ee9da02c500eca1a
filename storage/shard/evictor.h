// Chooses keys to evict from random samples and a pool of earlier candidates. This approximates the policy's order
// without a list of all keys.
#ifndef SKEIN_STORAGE_SHARD_EVICTOR_H_
#define SKEIN_STORAGE_SHARD_EVICTOR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/keyspace/access.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

class Keyspace;

// Used only by the shard's thread.
class Evictor {
 public:
  struct Candidate {
    uint32_t db;
    Key key;  // valid until the next call of Next
  };

  // Returns whether a key is exempt from eviction.
  using Exempt = absl::FunctionRef<bool(uint32_t db, std::string_view key)>;

  struct Choice {
    std::optional<Candidate> candidate;  // the key exists when Next returns
    bool spared = false;                 // there are keys, but those that were found score below the floor
  };
  // The next key to evict, which has a score of at least `floor`. A lane gets none while it cannot see a large part of
  // the keys, because the best candidates may all be there.
  Choice Next(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
              uint64_t floor, Exempt exempt);
  // Whether other threads held the slots of a large part of the keys that this thread's last Next tried to sample.
  static bool MissedManyKeys();
  // Summarizes the last sample of keys.
  const EvictionSurvey& survey();
  // Lanes need different seeds, or they would all sample the same keys.
  void Seed(uint64_t seed) { random_state_ ^= seed; }

 private:
  struct Scored {
    uint64_t score;      // the highest is evicted first
    const Entry* entry;  // may have been freed; check with Database::Holds
    uint64_t hash;
    uint32_t db;
    uint16_t slot;
  };
  static constexpr size_t kKept = 32;
  // One sampling pass serves this many evictions.
  static constexpr uint32_t kBatch = 8;

  Choice Choose(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
                uint64_t floor, Exempt exempt);
  void Gather(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
              Exempt exempt);
  void Consider(uint64_t score, uint32_t db, const Entry& entry);
  uint64_t Random();

  std::vector<Scored> kept_;      // by score, ascending
  std::vector<uint64_t> sample_;  // the scores of the last Gather, until survey() has read them
  EvictionSurvey survey_;
  uint32_t sampled_for_ = 0;  // evictions left until the next Gather
  std::string key_;           // of the last candidate
  EvictionRule kept_for_;
  uint64_t random_state_ = 0x9e3779b97f4a7c15u;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EVICTOR_H_
