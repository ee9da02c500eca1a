#include "node/pubsub/followers.h"

namespace skein::node {

Followers::Registration Followers::Register(Follower* follower) {
  const auto remove = [this](Follower* leaving) {
    const storage::MutexLock lock(&mutex_);
    std::erase(followers_, leaving);
    any_.store(!followers_.empty());
  };
  const storage::MutexLock lock(&mutex_);
  followers_.push_back(follower);
  any_.store(true);
  if (unsent_.exchange(false)) ++next_;
  follower->SkipTo(next_);
  return {follower, remove};
}

LoopSet Followers::Add(const ListedMessage& message, uint64_t lsn) {
  LoopSet wake = 0;
  const storage::MutexLock lock(&mutex_);
  for (Follower* follower : followers_) wake |= follower->Add(message, next_, lsn);
  ++next_;
  return wake;
}

void Followers::NoteLoss() {
  const storage::MutexLock lock(&mutex_);
  ++next_;
  for (Follower* follower : followers_) follower->SkipTo(next_);
}

}  // namespace skein::node
