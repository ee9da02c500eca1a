// Compares the frames that one stream has used with one frame for each message, which is the cost of not filtering.
// The result decides only how messages travel, never whether they arrive.
#ifndef SKEIN_BUS_PUBSUB_FILTER_SAVINGS_H_
#define SKEIN_BUS_PUBSUB_FILTER_SAVINGS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::bus {

class FilterSavings {
 public:
  // The initial balance and its bounds, in frames. The bounds limit how long an earlier load affects the decision.
  static constexpr int64_t kInitial = 32, kMost = 256, kLeast = -8;

  // A publisher is busy if it offers `busy_rate` messages within a second.
  explicit FilterSavings(uint64_t busy_rate) : busy_rate_(busy_rate) {}

  bool positive() const { return balance_ > 0; }
  bool busy(int64_t now_ms) const { return busy_rate_ == 0 || now_ms < busy_until_ms_; }

  void OnOffered(uint64_t messages, size_t bytes, int64_t now_ms) {
    Add(kFrame * static_cast<int64_t>(std::min<uint64_t>(messages, kMost)));
    recent_ += messages + bytes / kBytesPerMessage;
    if (recent_ < busy_rate_) return;
    if (now_ms - recent_since_ms_ <= kPeriodMs || recent_ >= 2 * busy_rate_) busy_until_ms_ = now_ms + kPeriodMs;
    recent_ = 0;
    recent_since_ms_ = now_ms;
  }
  void OnFrames(int64_t frames) { Add(-kFrame * frames); }
  // Adds a fraction of a frame to the balance, so that a stream that has stopped filtering eventually tries again.
  void OnUnwantedSent() { Add(1); }

 private:
  static constexpr int64_t kFrame = 32, kPeriodMs = 1000;
  static constexpr size_t kBytesPerMessage = 4096;  // a long message counts as several towards the rate

  void Add(int64_t amount) { balance_ = std::clamp(balance_ + amount, kLeast * kFrame, kMost * kFrame); }

  const uint64_t busy_rate_;
  int64_t balance_ = kInitial * kFrame;
  uint64_t recent_ = 0;
  int64_t recent_since_ms_ = 0, busy_until_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_FILTER_SAVINGS_H_
