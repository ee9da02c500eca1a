// The rows of the transaction commands. What they do is in node/dispatch/transactions.h.
#include "node/api/loop.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kFlags = kFlagNoscript | kFlagLoading | kFlagStale;
constexpr uint32_t kFastFlags = kFlags | kFlagFast | kFlagAllowBusy;

// The dispatcher handles them itself. Only an UNWATCH inside a transaction comes here, and EXEC forgets the keys
// anyway.
void Run(Call& call) {
  call.caller.queued ? call.reply->Ok() : call.reply->Error("ERR transactions are a matter of clients' connections");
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
