// Counts this node's subscribed channels by hash, so that the bus thread wakes no loop for a message that matches an
// announced prefix but no subscription. Thread-safe.
#ifndef SKEIN_BUS_PUBSUB_CHANNEL_COUNTS_H_
#define SKEIN_BUS_PUBSUB_CHANNEL_COUNTS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "bus/pubsub/batch.h"

namespace skein::bus {

class ChannelCounts {
 public:
  // `change` is 1 or -1.
  void Count(std::string_view channel, int32_t change) { channels_[BucketOf(channel)] += change; }
  void CountPattern(int32_t change) { patterns_ += change; }

  bool MayHave(std::string_view channel) const { return channels_[BucketOf(channel)] != 0; }
  bool MayMatch(const Batch& batch) const {
    if (patterns_ != 0) return true;
    std::string_view rest = batch.bytes();
    while (const std::optional<PublishedMessage> message = TakeMessage(&rest)) {
      if (MayHave(message->channel)) return true;
    }
    return false;
  }

 private:
  static constexpr size_t kBuckets = 4096;
  static size_t BucketOf(std::string_view channel) { return std::hash<std::string_view>()(channel) % kBuckets; }

  std::atomic<int32_t> patterns_{0};
  std::array<std::atomic<int32_t>, kBuckets> channels_{};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_CHANNEL_COUNTS_H_
