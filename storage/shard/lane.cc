#include "storage/shard/lane.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/shard/eviction.h"

namespace skein::storage {

Lane::Lane(Shard* owner, HeldSlots* slots)
    : owner_(*owner), keyspace_(&owner->keyspace(), slots), view_(*owner, keyspace_) {
  view_.eviction().Seed(reinterpret_cast<uint64_t>(this));
}

void Lane::CopySettings() {
  outdated_ = false;
  view_.context().set_limits(owner_.context().limits());
  view_.migration().pinned_slots() = owner_.migration().pinned_slots();
  view_.notifier().set_reports_new_keys(owner_.notifier().reports_new_keys());
  view_.effect_log().Follow(owner_.effect_log(), &staged_);
  view_.access().Follow(owner_.access());
  view_.expiration().Follow(owner_.expiration());
}

void Lane::Merge() {
  DCHECK_EQ(staged_.bytes(), 0u);
  if (std::exchange(outdated_, true)) return;
  keyspace_.Merge();
  owner_.context().clock().now = std::max(owner_.now(), std::exchange(view_.context().clock().now, 0));
  owner_.effect_log().Merge(&view_.effect_log());
  owner_.access().Merge(&view_.access());
  owner_.expiration().AddStats(view_.expiration().stats());
  view_.expiration().ResetStats();
  owner_.eviction().AddStats(view_.eviction());
  view_.eviction().ResetStats();
}

}  // namespace skein::storage
