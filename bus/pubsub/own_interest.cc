#include "bus/pubsub/own_interest.h"

#include <algorithm>
#include <utility>

namespace skein::bus {

bool TopicBudget::Spend(const Topic& topic, const ChannelCounts& subscribed, int64_t now_ms) {
  // By the first age, the sample's subscription has stopped waiting. By the second, it tells nothing any more.
  constexpr int64_t kLeastAgeMs = kInterestLeaseMs + 200, kMostAgeMs = 15'000;
  constexpr size_t kMaxSampleBytes = 1024;
  const int64_t age_ms = sampled_ms_.has_value() ? now_ms - *sampled_ms_ : kMostAgeMs;
  if (age_ms >= kLeastAgeMs) {
    brief_ = age_ms < kMostAgeMs && !subscribed.MayHave(sample_);
    if (!topic.is_prefix && topic.name.size() <= kMaxSampleBytes) {
      sample_ = topic.name;
      sampled_ms_ = now_ms;
    }
  }
  if (spent_until_ms_ - now_ms >= kBurst * kCostMs) return false;
  spent_until_ms_ = std::max(spent_until_ms_, now_ms) + (brief_ ? kBriefCostMs : kCostMs);
  return true;
}

void OwnInterest::AssumeLeases(int64_t now_ms) {
  const storage::MutexLock lock(&mutex_);
  assumed_until_ms_ = now_ms + kInterestLeaseMs;
}

bool OwnInterest::Announce(const Topic& topic, int64_t now_ms) {
  const storage::MutexLock lock(&mutex_);
  auto found = Find(topic);
  if (found == entries_.end()) found = Add(topic, now_ms);
  const auto& [hash, entry] = *found;
  // A wide entry outlasts the next Shrink only if topics keep arriving fast.
  const TopicHash exact(topic);
  const bool few = recent_.size() < 2 * TopicBudget::kBurst || recent_.contains(exact.value());
  Entry& kept = recent_.try_emplace(few ? exact.value() : hash, Entry{entry.version, 0, 0}).first->second;
  kept.length_bit |= few ? exact.length_bit() : entry.length_bit;

  if (now_ms >= leased_until_ms_) confirmed_ = version();
  awaited_ |= entry.version > confirmed_;
  return entry.version <= confirmed_ && now_ms >= assumed_until_ms_;
}

// Of the entries that include the topic, the oldest, because a confirmed one needs no wait.
OwnInterest::Entries::iterator OwnInterest::Find(const Topic& topic) {
  auto oldest = entries_.end();
  const auto consider = [&](uint32_t hash) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const auto found = entries_.find(hash);
    if (found == entries_.end()) return false;
    if (oldest == entries_.end() || found->second.version < oldest->second.version) oldest = found;
    return oldest->second.version <= confirmed_;
  };
  if (topic.is_prefix || !consider(TopicHash(topic).value())) {
    TopicHash::AnyPrefix(topic.name, prefix_lengths_, consider);
  }
  return oldest;
}

OwnInterest::Entries::iterator OwnInterest::Add(Topic topic, int64_t now_ms) {
  const std::string previous = std::exchange(last_added_, topic.name.substr(0, TopicHash::kMaxPrefix));
  const bool too_often = (now_ms < leased_until_ms_ || watched()) && !budget_.Spend(topic, subscribed_, now_ms);
  if (order_.size() + 1 >= kMaxInterests) {
    topic = {"", /*is_prefix=*/true};
  } else if (too_often || order_.size() >= kMaxExact) {
    // Names that arrive this fast come from one template, such as "reply:" and an ID.
    const auto differs = std::ranges::mismatch(topic.name, previous).in1;
    topic = {{topic.name.begin(), differs}, /*is_prefix=*/true};
  }
  const TopicHash hash(topic);
  // The hash can be that of another topic, and then only its length is new.
  Entry& entry = entries_.try_emplace(hash.value(), Entry{0, 0, now_ms}).first->second;
  entry.version = version() + 1;
  entry.length_bit |= hash.length_bit();
  prefix_lengths_ |= hash.length_bit();
  order_.push_back(hash.value());
  version_.store(entry.version, std::memory_order_release);
  return entries_.find(hash.value());
}

void OwnInterest::Shrink(std::span<const TopicHash> subscribed) {
  // Publishers send the messages of existing subscriptions with any version.
  Entries kept;
  for (const TopicHash& hash : subscribed) kept[hash.value()].length_bit |= hash.length_bit();

  const storage::MutexLock lock(&mutex_);
  for (const auto& [hash, entry] : std::exchange(recent_, {})) {
    kept.try_emplace(hash, entry).first->second.length_bit |= entry.length_bit;
  }
  const auto known = [this](const auto& one) ABSL_NO_THREAD_SAFETY_ANALYSIS { return entries_.contains(one.first); };
  if (kept.size() >= kMaxInterests || (kept.size() == entries_.size() && std::ranges::all_of(kept, known))) return;
  // A new entry takes over the subscriptions of some prefix, but a hash does not tell of which.
  int64_t oldest_prefix_ms = INT64_MAX;
  for (const auto& [hash, entry] : entries_) {
    if (entry.length_bit != 0) oldest_prefix_ms = std::min(oldest_prefix_ms, entry.since_ms);
  }
  if (oldest_prefix_ms == INT64_MAX) oldest_prefix_ms = 0;
  for (auto& [hash, entry] : kept) {
    const auto before = entries_.find(hash);
    entry.since_ms = before != entries_.end() ? before->second.since_ms : oldest_prefix_ms;
  }
  entries_.swap(kept);
  order_.clear();
  prefix_lengths_ = 0;
  for (const auto& [hash, entry] : entries_) {
    order_.push_back(hash);
    prefix_lengths_ |= entry.length_bit;
  }
  shrunk_ = version() + 1;
  version_.store(shrunk_, std::memory_order_release);
}

InterestUpdate OwnInterest::Since(uint64_t known, int64_t lease_until_ms) {
  const storage::MutexLock lock(&mutex_);
  leased_until_ms_ = std::max(leased_until_ms_, lease_until_ms);
  const bool replaces = known < shrunk_;
  const auto first = replaces ? order_.begin() : order_.end() - static_cast<ptrdiff_t>(version() - known);
  return {version(), replaces, {first, order_.end()}, prefix_lengths_};
}

bool OwnInterest::IncludedAt(std::string_view channel, int64_t at_ms) {
  const TopicHash exact({channel});
  const storage::MutexLock lock(&mutex_);
  const auto existed = [&](uint32_t hash) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const auto found = entries_.find(hash);
    return found != entries_.end() && found->second.since_ms <= at_ms;
  };
  return existed(exact.value()) || TopicHash::AnyPrefix(channel, prefix_lengths_, existed);
}

bool OwnInterest::Confirm(uint64_t version) {
  const storage::MutexLock lock(&mutex_);
  if (version <= confirmed_) return false;
  confirmed_ = version;
  return std::exchange(awaited_, false);
}

}  // namespace skein::bus
