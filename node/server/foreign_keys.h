// Counts the keys that a node holds in slots of other shards, outside any migration. No client can reach them.
#ifndef SKEIN_NODE_SERVER_FOREIGN_KEYS_H_
#define SKEIN_NODE_SERVER_FOREIGN_KEYS_H_

#include <algorithm>
#include <cstdint>

#include "node/shards/home_shards.h"

namespace skein::node {

struct ForeignKeys {
  uint64_t keys = 0;
  uint16_t first_slot = UINT16_MAX, last_slot = 0;  // that have such keys

  void Add(const ForeignKeys& other) {
    keys += other.keys;
    first_slot = std::min(first_slot, other.first_slot);
    last_slot = std::max(last_slot, other.last_slot);
  }
};

// On the loop of `home`, without its locks. Skips storage shards that are loading or busy.
ForeignKeys CountForeignKeys(HomeShards& home);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_FOREIGN_KEYS_H_
