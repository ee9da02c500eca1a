// The link lease, which limits how late an owner can run a forwarded command. README.md describes the protocol.
//
// Each end passes the time of its own monotonic clock, in milliseconds, and no time crosses the link. Pure.
#ifndef SKEIN_NODE_FORWARD_LINK_LEASE_H_
#define SKEIN_NODE_FORWARD_LINK_LEASE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

namespace skein::node {

inline constexpr int64_t kShortestLinkLeaseMs = 600, kLongestLinkLeaseMs = 10'000;

// The owner's side. A lease counts from the request, so a delayed grant cannot extend it.
class HeldLinkLease {
 public:
  bool Covers(int64_t now) const { return now < expiry_->load(std::memory_order_relaxed); }
  // Other loops read this time before they serve a blocked command.
  std::shared_ptr<const std::atomic<int64_t>> expiry() const { return expiry_; }

  // Returns the length to ask for, if a request is due. The caller calls this at least every `interval` milliseconds.
  std::optional<int64_t> Renew(int64_t now, int64_t interval) {
    if (asked_at_.has_value() || Covers(now + std::max(length_ / 2, 2 * interval))) return std::nullopt;
    asked_at_ = now;
    length_ = std::clamp(std::max(length_, 4 * interval), kShortestLinkLeaseMs, kLongestLinkLeaseMs);
    return length_;
  }
  // Returns false if no request was pending.
  bool OnGrant(int64_t now) {
    if (!asked_at_.has_value()) return false;
    expiry_->store(std::max(expiry_->load(), *asked_at_ + length_));
    // A slow link needs longer leases, or they would expire before they arrive.
    const int64_t round_trip = now - *asked_at_;
    if (round_trip > length_ / 3) {
      length_ *= 2;
    } else if (round_trip < length_ / 8) {
      length_ = std::max(length_ / 2, kShortestLinkLeaseMs);
    }
    asked_at_.reset();
    return true;
  }

 private:
  const std::shared_ptr<std::atomic<int64_t>> expiry_ = std::make_shared<std::atomic<int64_t>>(0);
  int64_t length_ = kShortestLinkLeaseMs;
  std::optional<int64_t> asked_at_;
};

// The entry's side. A lease counts from the grant, so it ends later here than on the owner.
class GrantedLinkLease {
 public:
  // The margin allows for an owner whose clock runs 5% slower, and for rounding.
  void Grant(int64_t now, int64_t length) { expiry_ = std::max(expiry_, now + length + length / 16 + 2); }
  // Without another grant, the owner starts no command from this time on. It is 0 before the first grant.
  int64_t expiry() const { return expiry_; }

 private:
  int64_t expiry_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_LINK_LEASE_H_
