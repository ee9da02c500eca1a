// The rows of the transaction commands. What they do is the loop's business: node/dispatch/transaction.cc.
#include "node/api/loop.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kFlags = kFlagNoscript | kFlagLoading | kFlagStale;
constexpr uint32_t kFastFlags = kFlags | kFlagFast | kFlagAllowBusy;

// The loop takes the words of a client before they are run; EXEC alone comes here, with what a shard is to run.
void Run(Call& call) {
  if (call.shard == nullptr || call.loop == nullptr) {
    return call.reply->Error("ERR transactions are a matter of clients' connections");
  }
  call.loop->RunTransaction(call);
}

constexpr CommandSpec kTransactionCommands[] = {
    OnSession("discard", 1, kFastFlags, kAclTransaction, Run),
    OnSession("exec", 1, kFlags | kFlagSkipSlowlog, kAclTransaction, Run),
    OnSession("multi", 1, kFastFlags, kAclTransaction, Run),
    OnSession("unwatch", 1, kFastFlags, kAclTransaction, Run),
    OnSession("watch", -2, kFastFlags, kAclTransaction, Run, kKeysRo),
};

}  // namespace

std::span<const CommandSpec> TransactionCommands() { return kTransactionCommands; }

}  // namespace skein::node
