// Deletes the keys that an Evictor chooses, and counts them. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_EVICTION_H_
#define SKEIN_STORAGE_SHARD_EVICTION_H_

#include <cstdint>

#include "storage/keyspace/access.h"
#include "storage/shard/evictor.h"

namespace skein::storage {

class Expiration;
class WriteContext;

struct Evicted {
  uint64_t keys = 0, bytes = 0;
  bool more = true;     // false: no evictable key is left
  bool spared = false;  // the remaining candidates score below the floor
};

class Eviction {
 public:
  // Both outlive this.
  Eviction(WriteContext* context, Expiration* expiration) : context_(*context), expiration_(*expiration) {}

  // Evicts until `bytes` are freed or `limit` keys are deleted. Large values count at once, but are freed later. Keys
  // that score below `floor` stay (see EvictionSurvey). Needs an open record, and expiration must be enabled.
  Evicted EvictSome(const EvictionRule& rule, uint64_t bytes, uint64_t limit, uint64_t floor = 0);
  // Summarizes the last sample of keys.
  const EvictionSurvey& survey() { return evictor_.survey(); }

  void Seed(uint64_t seed) { evictor_.Seed(seed); }
  uint64_t evicted_keys() const { return evicted_keys_; }
  void AddStats(const Eviction& other) { evicted_keys_ += other.evicted_keys_; }
  void ResetStats() { evicted_keys_ = 0; }

 private:
  WriteContext& context_;
  Expiration& expiration_;
  Evictor evictor_;
  uint64_t evicted_keys_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EVICTION_H_
