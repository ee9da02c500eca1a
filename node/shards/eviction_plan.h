// Decides which storage shards evict how much, so that the policy holds for the node as a whole.
//
// Each shard can only rank its own keys. From their surveys the plan estimates which keys are in the worst part of the
// node, and divides the work in proportion to the number of those keys that each shard has. The size of keys plays no
// part, as in Redis: a shard with one large value that is in use gets no share.
#ifndef SKEIN_NODE_SHARDS_EVICTION_PLAN_H_
#define SKEIN_NODE_SHARDS_EVICTION_PLAN_H_

#include <cstdint>
#include <span>
#include <vector>

#include "storage/keyspace/access.h"

namespace skein::node {

class EvictionPlan {
 public:
  // Divides `bytes` among the shards, of which at least one has keys. A share consists of whole units of about
  // `key_bytes`, because a shard cannot evict less than a key. `chance`, in [0, 1), decides how shares are rounded.
  void Make(std::span<const storage::EvictionSurvey> shards, uint64_t bytes, uint64_t key_bytes, double chance);

  // Keys with a lower score must stay.
  uint64_t floor() const { return floor_; }
  // Bytes for the shard at this position.
  uint64_t share(size_t shard) const { return shares_[shard]; }

 private:
  // Keys of one shard with about the same score.
  struct Part {
    uint64_t score;
    double keys;
    size_t shard;
  };

  // Fills parts_, worst first. Returns the number of keys.
  double Rank(std::span<const storage::EvictionSurvey> shards);
  // The score of the key that has this rank from the worst.
  uint64_t ScoreAt(double rank) const;
  // Adds to worst_ how many of the node's worst `keys` each shard has.
  void CountWorst(double keys);

  uint64_t floor_ = 0;
  std::vector<uint64_t> shares_;
  std::vector<double> worst_;
  std::vector<Part> parts_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_EVICTION_PLAN_H_
