// The writes of one client whose link has broken. They count as unanswered until their owners can no longer start them,
// so that neither INDOUBT nor a later command of the client can overtake them. Pure.
#ifndef SKEIN_NODE_FORWARD_LOST_WRITES_H_
#define SKEIN_NODE_FORWARD_LOST_WRITES_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace skein::node {

class LostWrites {
 public:
  bool empty() const { return parts_.empty(); }
  // `lease_expiry` is GrantedLinkLease::expiry() of the link that carried the part with this number.
  void Add(uint64_t part, int64_t lease_expiry) {
    parts_.push_back(part);
    settled_at_ = std::max(settled_at_, lease_expiry);
  }
  int64_t settled_at() const { return settled_at_; }
  // Removes and returns the parts once each of them has started or never will.
  std::vector<uint64_t> TakeSettled(int64_t now) {
    return now >= settled_at_ ? std::exchange(parts_, {}) : std::vector<uint64_t>();
  }

 private:
  std::vector<uint64_t> parts_;  // at most the parts of one RequestQueue
  int64_t settled_at_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_LOST_WRITES_H_
