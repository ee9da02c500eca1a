// Records when this primary gains and loses slots: in the logs of a loop's home shards, and in memory for change feeds,
// which also need the slots at the position where they start. Runs on the loop's thread.
#ifndef SKEIN_NODE_SHARDS_SLOT_JOURNAL_H_
#define SKEIN_NODE_SHARDS_SLOT_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "node/shards/shard_host.h"
#include "node/shards/slot_claims.h"
#include "node/shards/write_gate.h"

namespace skein::node {

// Whether another node of this shard now owns the shard's slots. A former primary must log nothing from then on: its
// successor would lack the record, so a change feed that had read the record could not resume on the successor.
bool HasSuccessorInShard(const bus::Topology* topology);

class SlotJournal {
 public:
  struct Entry {
    uint64_t number = 0;  // ascends from 1
    storage::UnixMillis time = 0;
    storage::SlotMark mark;
    std::map<uint32_t, storage::Lsn> ends;  // by storage shard, including the ownership record
  };

  // Adds an entry if the slots have changed, or clears the journal unless the node serves as a primary. Call it with
  // the locks of `hosts` whenever their gate changes, so that no write comes between a change and its record. While the
  // logs are `frozen`, a change is left to the next call.
  void Note(const WriteGate& gate, const std::vector<ShardHost*>& hosts, uint32_t storage_shards, bool frozen);
  void Clear();

  // Returns the entries, oldest first. The first only records the slots at its time; each later entry marks a change.
  const std::deque<Entry>& entries() const { return entries_; }

 private:
  std::deque<Entry> entries_;
  std::optional<SlotClaims> claims_;  // set if there are entries
  uint64_t last_number_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SLOT_JOURNAL_H_
