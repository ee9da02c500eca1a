// Applies a user's key and database rules to one change feed, for as long as it runs (README.md).
#ifndef SKEIN_NODE_CHANGE_FEED_FEED_ACCESS_H_
#define SKEIN_NODE_CHANGE_FEED_FEED_ACCESS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/acl/access_control.h"
#include "node/change_feed/feed_view.h"
#include "node/change_feed/record_filter.h"
#include "storage/follow/snapshot_stream.h"

namespace skein::node {

// Used by one thread at a time. The message of an error is the reply to the client.
class FeedAccess {
 public:
  // Reads the options of READABLE as FeedSelection::Take does, and checks the user's rules. `acl` and `command`
  // outlive the result.
  static absl::StatusOr<FeedAccess> Open(const AccessControl* acl, UserPtr user, const CommandSpec* command,
                                         Args* argv);

  // Null for a plain feed, which sends everything.
  const FeedView* view() const { return view_ ? &*view_ : nullptr; }
  // Fails if the user has changed so that the feed would be refused now, or would show other keys.
  absl::Status Recheck();

  // Whether a snapshot covers any slot of this storage shard.
  bool Copies(uint32_t shard, uint32_t shards) const;
  // Limits the snapshot of a READABLE feed to the visible keys in the slots of COPY. This object outlives `stream`.
  void Restrict(storage::SnapshotStream* stream) const;
  // For a READABLE feed: takes the next bytes of a log, and passes on the visible ones in pieces of up to 1 MiB.
  absl::Status Filter(uint32_t shard, std::string_view bytes, RecordFilter::Sink sink);

 private:
  FeedAccess(const AccessControl* acl, UserPtr user, const CommandSpec* command, std::string_view first_argument)
      : acl_(acl), user_(std::move(user)), command_(command), first_argument_(first_argument) {}
  // Returns the selectors that allow this form of the command, or an error if their rules do not suffice.
  absl::StatusOr<std::vector<Selector>> Selectors(bool readable) const;

  const AccessControl* acl_;
  UserPtr user_;
  const CommandSpec* command_;
  std::string first_argument_;
  std::optional<FeedView> view_;
  std::map<uint32_t, RecordFilter> filters_;  // by storage shard
  absl::Status revoked_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_FEED_ACCESS_H_
