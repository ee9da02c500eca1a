// Decides for which slots of a request this node answers. The caller holds the locks of all storage shards.
#ifndef SKEIN_NODE_SEARCH_SERVED_SLOTS_H_
#define SKEIN_NODE_SEARCH_SERVED_SLOTS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/search/shard_request.h"
#include "storage/search/index/types.h"

namespace skein::node {

class ShardHost;
class ShardSet;

class ServedSlots {
 public:
  // If `writes` is set, slots that are migrating key by key are not served, because a key may be in transit.
  ServedSlots(const ShardSet& shards, const ShardRequest& request, bool writes);

  const storage::search::SlotMask& served() const { return served_; }
  const storage::search::SlotMask& migrating() const { return migrating_; }  // a subset of served()
  const std::vector<SlotRedirection>& redirections() const { return redirections_; }
  // Whether the node has had all keys of the served slots since this object was made.
  bool StillHolds(const ShardSet& shards, const ShardRequest& request) const;
  // Whether this is a standby cluster that has no complete copy of one of the served slots.
  bool AwaitsCopy(const ShardSet& shards) const;

 private:
  void Classify(ShardHost& host, uint16_t slot, const ShardRequest& request, bool writes);
  void Redirect(uint16_t slot, bool migrating, std::string_view node);

  storage::search::SlotMask served_, migrating_;
  std::vector<SlotRedirection> redirections_;
  uint64_t gate_changes_, epoch_;
};

// The ends of a primary's logs, or an empty string if it has none.
std::string LogPositionOf(const ShardSet& shards);
// Whether this replica has applied everything up to `position`, a result of LogPositionOf on the primary, and has the
// same history.
bool HasReachedPosition(const ShardSet& shards, std::string_view position);
// See ShardReply::term.
std::string ServingTermOf(const ShardSet& shards);

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_SERVED_SLOTS_H_
