// The condition that transactions across shards place on the handover of slots, in both kinds of migration.
#ifndef SKEIN_NODE_MIGRATION_TRANSACTION_CHECK_H_
#define SKEIN_NODE_MIGRATION_TRANSACTION_CHECK_H_

#include <algorithm>
#include <string_view>

#include "absl/status/status.h"
#include "storage/base/slot.h"
#include "storage/shard/pending_transactions.h"
#include "storage/shard/pinned_slots.h"

namespace skein::node {

// A prepared part must run where it has locked its keys. A shard that loses its `last` slots may leave the cluster, so
// it must have no decision about a write either. A part that locks all keys matters only if the slots move `with_keys`.
// The error is Unavailable.
inline absl::Status CheckTransactionsAllowHandOver(const storage::PendingTransactions& transactions,
                                                   const storage::SlotSet& slots, bool with_keys, bool last) {
  bool busy = false;
  transactions.ForEachDecision([&](const storage::PendingTransactions::Decision& decision) {
    busy = busy || (last && storage::PendingTransactions::CountParts(decision.id) != 0);
  });
  transactions.ForEachPart([&](const storage::PendingTransactions::Part& part) {
    const auto moves = [&](std::string_view key) { return slots[storage::KeySlot(part.db, key)]; };
    busy = busy || (with_keys && part.locks_all()) || std::ranges::any_of(part.written, moves) ||
           std::ranges::any_of(part.read, moves);
  });
  return busy ? absl::UnavailableError("a transaction waits for another shard") : absl::OkStatus();
}

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_TRANSACTION_CHECK_H_
