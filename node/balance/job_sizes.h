// How many slots the balancer offers a target at once. After a refusal for lack of memory it offers fewer, so that the
// remaining capacity of every target is used.
#ifndef SKEIN_NODE_BALANCE_JOB_SIZES_H_
#define SKEIN_NODE_BALANCE_JOB_SIZES_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace skein::node {

class JobSizes {
 public:
  explicit JobSizes(uint32_t most) : most_(most) {}

  uint32_t For(const std::string& target_id) const {
    const auto found = reduced_.find(target_id);
    return found == reduced_.end() ? most_ : found->second;
  }
  // The targets that have refused even a job of one slot.
  const std::set<std::string>& full() const { return full_; }

  void OnSuccess(const std::string& target_id) {
    reduced_[target_id] = std::min(most_, 2 * For(target_id));
    full_.erase(target_id);
  }
  // Returns whether a smaller job is worth a try.
  bool OnNoRoom(const std::string& target_id, uint32_t slots) {
    reduced_[target_id] = std::max(1U, slots / 4);
    if (slots == 1) full_.insert(target_id);
    return slots > 1;
  }
  void RetryFullTargets() { full_.clear(); }
  void Reset() { *this = JobSizes(most_); }

 private:
  uint32_t most_;
  std::map<std::string, uint32_t> reduced_;
  std::set<std::string> full_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_JOB_SIZES_H_
