// The commands that one node runs for an operation that spans shards, in the forms that the Executor needs. Loop thread
// only.
#ifndef SKEIN_NODE_DISPATCH_PART_H_
#define SKEIN_NODE_DISPATCH_PART_H_

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/dispatch/part_request.h"
#include "node/dispatch/transactions.h"

namespace skein::node {

class Part {
 public:
  Part() { plan.several_slots = true; }
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;

  // Copies the pieces in `words`. `original`: they have the names of the command table, as in a prepared part. Returns
  // the error, or null.
  const char* Load(ClientSession& s, Args words, uint32_t db, bool original, CommandInfos& infos, const Config& config);
  void Skip(std::string_view conditions);
  // Adds the keys that the transaction's `watch_id` watches. Call it with the plan's locks.
  void AddWatchedKeys(const CommandSpec& watch);
  // Returns the work of each slot. It is valid while this object is.
  std::span<const ShardWork> DivideBySlot(const ShardWork& work);

  // Whether it is one command on all keys, such as FLUSHDB.
  bool covers_all() const {
    return pieces.size() == 1 && transaction.queued.commands().front().spec->scope == Scope::kAllShards;
  }
  // Whether it has only commands that can run later and on another node.
  bool MayBePrepared() const;
  // Visits the keys of the conditions.
  void ForEachTestedKey(absl::FunctionRef<void(uint32_t db, std::string_view name, uint16_t slot)> fn) const;
  // Returns the transaction note for one of the plan's storage shards, or "" if that has none of the keys. `head` lacks
  // the keys and the commands.
  std::string PrepareNote(storage::PendingTransactions::Part head, const ShardSet& shards, const ShardHost& host) const;
  std::string SkippedText() const;

  Transaction transaction;
  Transactions::Plan plan;
  struct Piece {
    uint32_t condition;
    bool independent;
  };
  std::vector<Piece> pieces;  // for each command; see PartRequest::Piece
  std::set<uint32_t> skipped;

 private:
  struct WatchedKey {
    std::string name;
    uint16_t slot;
    const CommandSpec* spec;
    std::string_view argv[2] = {};
  };

  std::deque<WatchedKey> watched_;
  std::vector<QueuedCall> calls_by_slot_;
  std::vector<ShardWork> by_slot_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_PART_H_
