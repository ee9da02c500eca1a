// The LRU and LFU data of keys, and the eviction policies of maxmemory-policy.
//
// Each key has 24 bits of access data.
//
// For LRU, they hold the second of the last access (LruClock). For LFU, they hold the minute of the last access in 16
// bits, and an 8-bit probabilistic logarithmic counter that decays over time.
#ifndef SKEIN_STORAGE_KEYSPACE_ACCESS_H_
#define SKEIN_STORAGE_KEYSPACE_ACCESS_H_

#include <algorithm>
#include <array>
#include <cstdint>

#include "storage/base/types.h"

namespace skein::storage {

struct AccessRule {
  bool counts = false;         // LFU instead of LRU
  uint32_t log_factor = 10;    // lfu-log-factor
  uint32_t decay_minutes = 1;  // lfu-decay-time: minutes per decrement; 0: no decay
  bool evicts_by_use = false;  // an LRU or LFU policy: key use is saved, replicated and migrated
  bool operator==(const AccessRule&) const = default;
};

// The counter of a new key, which protects it from immediate eviction.
inline constexpr uint32_t kFirstFrequency = 5;

// Clocks of loops and nodes differ, and a snapshot sees reads from after its start. A last use up to this far in the
// future counts as now, and has not wrapped around.
inline constexpr uint32_t kMaxSkewMinutes = 24 * 60;
inline constexpr uint32_t kMaxIdleSeconds = kAccessMask - kMaxSkewMinutes * 60;

inline uint32_t MinuteOf(UnixMillis now) { return static_cast<uint32_t>(now / 60'000) & 0xffff; }

// The LFU counter after decay.
inline uint32_t FrequencyOf(uint32_t access, UnixMillis now, const AccessRule& rule) {
  const uint32_t counter = access & 0xff;
  if (rule.decay_minutes == 0) return counter;
  const uint32_t elapsed = (MinuteOf(now) - (access >> 8)) & 0xffff;
  if (elapsed > 0xffff - kMaxSkewMinutes) return counter;
  return counter - std::min(counter, elapsed / rule.decay_minutes);
}

// Seconds since its last use.
inline uint32_t IdleSecondsOf(uint32_t access, UnixMillis now) {
  const uint32_t idle = (LruClock(now) - access) & kAccessMask;
  return idle > kMaxIdleSeconds ? 0 : idle;
}

inline uint32_t FirstAccess(UnixMillis now, const AccessRule& rule) {
  return rule.counts ? MinuteOf(now) << 8 | kFirstFrequency : LruClock(now);
}

// The access data after another access. `random`: 32 random bits.
inline uint32_t NextAccess(uint32_t access, UnixMillis now, const AccessRule& rule, uint32_t random) {
  if (!rule.counts) return LruClock(now);
  uint32_t counter = FrequencyOf(access, now, rule);
  const uint64_t above = counter - std::min(counter, kFirstFrequency);
  // The counter is incremented with probability 1 / one_in.
  const uint64_t one_in = above * rule.log_factor + 1;
  if (counter < 255 && uint64_t{random} * one_in < (uint64_t{1} << 32)) ++counter;
  return MinuteOf(now) << 8 | counter;
}

// The use of a key independent of any clock, as RDB files and RESTORE state it.
struct KeyUse {
  enum class Kind : uint8_t { kUnknown, kIdleSeconds, kFrequency };

  static KeyUse Idle(uint64_t seconds) {
    return {Kind::kIdleSeconds, static_cast<uint32_t>(std::min<uint64_t>(seconds, kMaxIdleSeconds))};
  }
  static KeyUse Frequency(uint8_t counter) { return {Kind::kFrequency, counter}; }
  // Unknown unless the policy evicts by use.
  static KeyUse Of(uint32_t access, UnixMillis now, const AccessRule& rule) {
    if (!rule.evicts_by_use) return {};
    return rule.counts ? KeyUse{Kind::kFrequency, FrequencyOf(access, now, rule)} : Idle(IdleSecondsOf(access, now));
  }

  // Access data for an entry; that of a new key if the rule tracks something else.
  uint32_t ToAccess(UnixMillis now, const AccessRule& rule) const {
    if (kind != (rule.counts ? Kind::kFrequency : Kind::kIdleSeconds)) return FirstAccess(now, rule);
    return rule.counts ? MinuteOf(now) << 8 | value : (LruClock(now) - value) & kAccessMask;
  }
  bool operator==(const KeyUse&) const = default;

  Kind kind = Kind::kUnknown;
  uint32_t value = 0;
};

// A maxmemory-policy.
struct EvictionRule {
  enum class First : uint8_t {
    kNone,         // noeviction
    kLeastRecent,  // lru
    kLeastUsed,    // lfu
    kSoonestGone,  // ttl
    kAny,          // random
  };
  First first = First::kNone;
  bool only_expiring = false;  // volatile-*: only keys with a time to live
  uint32_t samples = 5;        // maxmemory-samples
  bool operator==(const EvictionRule&) const = default;
};

// A summary of the keys that a shard may evict. A key with a higher score goes first. Scores of different shards are
// comparable under the same rule.
struct EvictionSurvey {
  static constexpr size_t kParts = 8;
  uint64_t keys = 0;
  std::array<uint64_t, kParts> scores = {};  // the highest of each equal part of a sample, in descending order
};

// No key has this score.
inline constexpr uint64_t kAboveEveryScore = UINT64_MAX;

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_ACCESS_H_
