// The owner's side of operations that span shards: answers each PartRequest of a channel
// (node/forward/TRANSACTIONS.md). One per loop, used only on its thread.
#ifndef SKEIN_NODE_DISPATCH_PART_RUNNER_H_
#define SKEIN_NODE_DISPATCH_PART_RUNNER_H_

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "node/dispatch/part.h"
#include "node/dispatch/part_request.h"
#include "node/dispatch/transactions.h"
#include "storage/keyspace/prefetcher.h"

namespace skein::node {

class PartRunner {
 public:
  struct Parts {
    EventLoop* loop;
    Responder* responder;
    Transactions* transactions;
    ShardLocks* locks;
    HomeShards* home;
    Executor* executor;
    CommandMeter* meter;
    Blocking* blocking;
  };

  explicit PartRunner(const Parts& parts) : parts_(parts), shards_(parts.locks->shards()) {}

  Outcome Execute(ClientSession& s, Prepared& p, Args argv);

 private:
  // ---- The requests that bring commands
  Outcome Begin(ClientSession& s, Prepared& p, const PartRequest& request);
  Outcome Admit(ClientSession& s, const PartRequest& request, Part& part);
  // These return why the request must not even wait for admission, or kOk. `omitted` is for kMoving.
  PartStatus CheckCoverage(const PartRequest& request, std::string* omitted);
  PartStatus CheckEarly(const PartRequest& request, std::span<const ShardWork> by_slot);
  // Whether the part's storage shards have locks, and all of them belong to transactions that are still under way.
  bool HasOnlyLiveLocks(const Part& part) const;
  void PrefetchKeys(const Part& part);
  // Writes the reply, except for its stamp. Returns the status in it.
  PartStatus RunAdmitted(ClientSession& s, const PartRequest& request, Part& part, std::span<const ShardWork> by_slot,
                         ReplyWriter* reply);
  // The conditions and watches of a prepared part hold only until one of their keys expires.
  std::optional<int64_t> FirstExpiry(const Part& part);
  // Writes the array of the conditions that fail, each with its reply, and adds them to `part.skipped`.
  void TestConditions(ClientSession& s, Part& part, ReplyWriter* reply);
  // Returns false if it has stopped, because the replies exceed `most_bytes`.
  bool RunPieces(ClientSession& s, const Caller& caller, const Part& part, size_t most_bytes, ReplyWriter* reply);

  // ---- The requests about earlier transactions. They lock all storage shards.
  Outcome Settle(ClientSession& s, const PartRequest& request);
  LogPoints RunPrepared(ClientSession& s, const PartRequest& request, const ShardWork& work, ReplyWriter* reply);
  // Ends the parts and decisions with these IDs.
  void Drop(Args ids);
  void WriteOutcome(std::string_view id, ReplyWriter* reply);
  void WritePending(std::string_view decider, ReplyWriter* reply);
  void WriteList(ReplyWriter* reply);

  // ---- Stamps
  std::string Token() const;
  // Tells how far the node's logs have come.
  std::string Stamp() const;
  bool AreUnchangedSince(std::string_view stamp, std::span<const ShardWork> by_slot) const;

  const CommandSpec& BuiltIn(std::string_view name) const;

  const Parts parts_;
  ShardSet& shards_;
  storage::Prefetcher prefetcher_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_PART_RUNNER_H_
