// The channels for which a node may have a subscriber, as hashes of names and of prefixes.
#ifndef SKEIN_BUS_PUBSUB_INTEREST_H_
#define SKEIN_BUS_PUBSUB_INTEREST_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace skein::bus {

// The most hashes that describe one node.
inline constexpr size_t kMaxInterests = 17 * size_t{1024};

// A channel, or all channels that start with a prefix.
struct Topic {
  std::string_view name;
  bool is_prefix = false;
};

// The hashes are part of the protocol: 64-bit FNV-1a, folded to 32 bits. That of a whole name has one more step.
class TopicHash {
 public:
  // Longer prefixes are shortened, so that the lengths in use fit in 64 bits.
  static constexpr size_t kMaxPrefix = 63;

  explicit TopicHash(const Topic& topic) {
    const std::string_view text = topic.is_prefix ? topic.name.substr(0, kMaxPrefix) : topic.name;
    uint64_t state = kBasis;
    for (const char c : text) state = Step(state, static_cast<uint8_t>(c));
    value_ = Fold(topic.is_prefix ? state : Step(state, 0x100));
    length_bit_ = topic.is_prefix ? uint64_t{1} << text.size() : 0;
  }
  uint32_t value() const { return value_; }
  // Of a prefix, the bit whose number is its length; otherwise 0.
  uint64_t length_bit() const { return length_bit_; }

  // Whether `test` holds for the hash of a prefix of `name` with one of the `lengths`.
  template <typename F>
  static bool AnyPrefix(std::string_view name, uint64_t lengths, F&& test) {
    uint64_t state = kBasis;
    for (size_t length = 0; lengths != 0; ++length, lengths >>= 1) {
      if ((lengths & 1) != 0 && test(Fold(state))) return true;
      if (length == name.size()) break;
      state = Step(state, static_cast<uint8_t>(name[length]));
    }
    return false;
  }

 private:
  static constexpr uint64_t kBasis = 0xcbf29ce484222325, kPrime = 0x100000001b3;
  static uint64_t Step(uint64_t state, uint64_t byte) { return (state ^ byte) * kPrime; }
  static uint32_t Fold(uint64_t state) { return static_cast<uint32_t>(state ^ state >> 32); }

  uint32_t value_;
  uint64_t length_bit_;
};

// See proto::PublishReply.
struct InterestUpdate {
  uint64_t version = 0;
  bool replaces = false;
  std::vector<uint32_t> hashes = {};
  uint64_t prefix_lengths = 0;
};

// A publisher's copy of another node's interest.
class PeerInterest {
 public:
  // Returns false if it would exceed kMaxInterests.
  bool Apply(InterestUpdate update) {
    if (update.replaces) hashes_ = std::vector<uint32_t>();
    if (hashes_.size() + update.hashes.size() > kMaxInterests) return false;
    std::ranges::sort(update.hashes);
    const auto added = hashes_.insert(hashes_.end(), update.hashes.begin(), update.hashes.end());
    std::inplace_merge(hashes_.begin(), added, hashes_.end());
    prefix_lengths_ = update.prefix_lengths;
    return true;
  }
  bool empty() const { return hashes_.empty(); }
  bool Includes(std::string_view channel) const {
    const auto has = [this](uint32_t hash) { return std::ranges::binary_search(hashes_, hash); };
    return TopicHash::AnyPrefix(channel, prefix_lengths_, has) || has(TopicHash({channel}).value());
  }

 private:
  std::vector<uint32_t> hashes_;  // sorted
  uint64_t prefix_lengths_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_INTEREST_H_
