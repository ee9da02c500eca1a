// What this node tells publishers about its subscriptions, and how much of it they are known to have. Thread-safe.
#ifndef SKEIN_BUS_PUBSUB_OWN_INTEREST_H_
#define SKEIN_BUS_PUBSUB_OWN_INTEREST_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "bus/pubsub/channel_counts.h"
#include "bus/pubsub/interest.h"
#include "storage/base/mutex.h"

namespace skein::bus {

// How long a publisher may filter by the interest that it was sent.
inline constexpr int64_t kInterestLeaseMs = 1000;

// Limits the rate at which new topics are announced individually. Each costs two frames per publisher, which is more
// than filtering saves on a short-lived channel.
class TopicBudget {
 public:
  static constexpr int64_t kBurst = 64, kCostMs = 125, kBriefCostMs = 2000;

  // Returns false if the topic must be widened instead.
  bool Spend(const Topic& topic, const ChannelCounts& subscribed, int64_t now_ms);

 private:
  int64_t spent_until_ms_ = 0;
  std::string sample_;  // a recent channel, which shows whether channels are brief
  std::optional<int64_t> sampled_ms_;
  bool brief_ = false;
};

class OwnInterest {
 public:
  // Beyond this number, new topics are widened to prefixes.
  static constexpr size_t kMaxExact = 16384;

  ChannelCounts& subscribed() { return subscribed_; }

  // ---- The loops
  // Assumes that leases granted by an earlier process of this node may still be valid.
  void AssumeLeases(int64_t now_ms);
  // Adds the topic if necessary. Returns true once no publisher can filter out the topic's messages.
  bool Announce(const Topic& topic, int64_t now_ms);
  // Keeps only the topics of these subscriptions (at most kMaxExact), and those announced since the last call.
  void Shrink(std::span<const TopicHash> subscribed);

  // ---- The bus thread
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // Returns the changes since version `known`, or the whole interest if `known` is 0. The publisher may filter by the
  // result until `lease_until_ms`.
  InterestUpdate Since(uint64_t known, int64_t lease_until_ms = 0);
  // Records that every publisher that may filter has `version`. Returns whether a subscription may be waiting for this
  // confirmation.
  bool Confirm(uint64_t version);
  // Whether some publisher has a watch. Set it before the call of Since that starts one. The loops read it.
  void SetWatched(bool watched) { watched_.store(watched); }
  bool watched() const { return watched_.load(); }
  // Returns false only if no present subscription to the channel existed at that time.
  bool IncludedAt(std::string_view channel, int64_t at_ms);

 private:
  struct Entry {
    uint64_t version;  // the version that added this entry
    uint64_t length_bit;
    int64_t since_ms;  // no subscription that this entry covers is older than this
  };
  using Entries = std::unordered_map<uint32_t, Entry>;  // by hash

  Entries::iterator Find(const Topic& topic) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Entries::iterator Add(Topic topic, int64_t now_ms) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ChannelCounts subscribed_;
  std::atomic<uint64_t> version_{1};  // modified only while `mutex_` is held
  std::atomic<bool> watched_{false};
  storage::Mutex mutex_;
  Entries entries_ ABSL_GUARDED_BY(mutex_);
  Entries recent_ ABSL_GUARDED_BY(mutex_);  // covers every topic that was announced since the last Shrink
  uint64_t prefix_lengths_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<uint32_t> order_ ABSL_GUARDED_BY(mutex_);  // the hashes; each version since shrunk_ has added one
  uint64_t shrunk_ ABSL_GUARDED_BY(mutex_) = 1;          // the version at the last Shrink
  uint64_t confirmed_ ABSL_GUARDED_BY(mutex_) = 1;
  bool awaited_ ABSL_GUARDED_BY(mutex_) = false;
  int64_t leased_until_ms_ ABSL_GUARDED_BY(mutex_) = 0, assumed_until_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  TopicBudget budget_ ABSL_GUARDED_BY(mutex_);
  std::string last_added_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_OWN_INTEREST_H_
