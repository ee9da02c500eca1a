// A feed stays open across CLUSTER RESET. The records that the node logs in another cluster matter only once it owns
// slots there, so this class checks the node's identity again before a change of its slots is used.
#ifndef SKEIN_OPS_ADMIN_FEED_MEMBERSHIP_WATCH_H_
#define SKEIN_OPS_ADMIN_FEED_MEMBERSHIP_WATCH_H_

#include <utility>

#include "ops/admin/base/cluster.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/feed/change_feed.h"

namespace skein::admin {

class MembershipWatch {
 public:
  explicit MembershipWatch(Cluster* node) : node_(node) {}

  absl::Status Admit(const FeedMessage& message) {
    if (message.kind == FeedMessage::Kind::kSlotChange) due_ = !message.owned.empty() && !node_->id().empty();
    if (message.kind != FeedMessage::Kind::kCheckpoint || !std::exchange(due_, false)) return absl::OkStatus();
    // The last changes of a node that has just failed must still be read.
    const absl::Status status = node_->Verify(node_->entry());
    return IsWrongNode(status) ? status : absl::OkStatus();
  }

 private:
  Cluster* const node_;
  bool due_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_MEMBERSHIP_WATCH_H_
