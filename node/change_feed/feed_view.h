// Which keys a client of CHANGEFEED READABLE sees: those that it has selected and that its user may read. Pure.
#ifndef SKEIN_NODE_CHANGE_FEED_FEED_VIEW_H_
#define SKEIN_NODE_CHANGE_FEED_FEED_VIEW_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/acl/selector.h"
#include "node/change_feed/feed_selection.h"

namespace skein::node {

// Databases are given by their IDs.
class FeedView {
 public:
  // `selectors` are those of the user that allow the command.
  FeedView(FeedSelection selection, std::vector<Selector> selectors);

  const FeedSelection& selection() const { return selection_; }
  bool everything() const { return reads_all_ && selection_.everything(); }
  bool Shows(uint32_t db, std::string_view key) const;
  bool ShowsDatabase(uint32_t db) const;
  // Whether a key name that is visible in one of the databases is certain to be visible in the other.
  bool TreatsAlike(uint32_t db, uint32_t other) const;
  // Returns 16 hex digits. Views with the same digest show the same keys, also on different nodes.
  std::string Digest() const;

 private:
  bool Selects(uint32_t db) const;

  FeedSelection selection_;
  std::vector<Selector> selectors_;
  bool reads_all_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_FEED_VIEW_H_
