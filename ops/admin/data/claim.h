// What a node says about its own slots. Unlike gossip about other nodes, this is never out of date.
#ifndef SKEIN_OPS_ADMIN_DATA_CLAIM_H_
#define SKEIN_OPS_ADMIN_DATA_CLAIM_H_

#include <cstdint>
#include <string_view>

#include "ops/admin/base/cluster_map.h"

namespace skein::admin {

struct Claim {
  Slots owned;  // none for a replica
  Slots open;   // being imported or migrated key by key
  uint64_t epoch = 0;

  // Parses the reply of the node at `asked` to CLUSTER NODES.
  static absl::StatusOr<Claim> Parse(std::string_view nodes, const Address& asked);
  // The slots of which the node has every key.
  Slots whole() const { return owned & ~open; }
};

// The non-empty parts of `text` between separators.
std::vector<std::string_view> Fields(std::string_view text, std::string_view separators);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_CLAIM_H_
