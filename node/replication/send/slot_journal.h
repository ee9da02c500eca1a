// Records when this primary gained and lost slots, and the LSNs at those times. The logs do not show ownership, because
// both sides of a migration have the keys for a while. Runs on a loop's thread, for its home shards.
#ifndef SKEIN_NODE_REPLICATION_SEND_SLOT_JOURNAL_H_
#define SKEIN_NODE_REPLICATION_SEND_SLOT_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "node/shards/home_shards.h"
#include "storage/base/types.h"

namespace skein::node {

class SlotJournal {
 public:
  struct Entry {
    uint64_t number = 0;  // ascends from 1
    storage::UnixMillis time = 0;
    std::string owned, open;                // "0-99,200-200"; open: being moved in or out key by key
    std::map<uint32_t, storage::Lsn> ends;  // by storage shard
  };

  // Adds an entry if the slots have changed, or clears the journal unless the node serves as a primary. Call it with
  // each new topology, before any key of a lost slot is deleted.
  void Note(const HomeShards& home);

  // Oldest first. The first tells only what the slots were at its time; each later one is the moment of a change.
  const std::deque<Entry>& entries() const { return entries_; }

 private:
  std::deque<Entry> entries_;
  uint64_t topology_version_ = 0;
  uint64_t last_number_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_SLOT_JOURNAL_H_
