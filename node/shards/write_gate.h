// The topology and the node's role, as admission sees them. Every loop has a gate, and gives each of its home
// shards a copy. A command must pass both the gate of its own loop and the gate of its storage shard.
#ifndef SKEIN_NODE_SHARDS_WRITE_GATE_H_
#define SKEIN_NODE_SHARDS_WRITE_GATE_H_

#include <cstdint>
#include <memory>

#include "node/api/call.h"
#include "node/api/command.h"
#include "node/api/standby_gate.h"
#include "node/config/config.h"
#include "node/resp/reply.h"
#include "node/shards/refusal.h"
#include "node/shards/role_guard.h"
#include "node/shards/routing.h"

namespace skein::node {

struct WriteGate {
  std::shared_ptr<const Routing> routing = std::make_shared<const Routing>();
  RoleGuard guard;
  StandbyGate standby;
  bool starting = true;  // the node is reading its data set
  // Counts the topologies and guards that have been applied, except refreshes. All loops receive the same updates.
  uint64_t changes = 0;
  // Counts only those topologies. A topology and a guard can reach two loops in different orders.
  uint64_t topologies = 0;

  // Whether the node has started, and its role restricts no command.
  bool Open() const { return !starting && !guard.any() && !standby.read_only(); }
  bool is_primary() const { return routing->is_primary() && !guard.replica; }
  // A standby waits for the deletions of its source, as a replica does.
  bool expires_keys() const { return is_primary() && !standby.read_only(); }

  // Whether this is a standby that has no complete copy of the slot. `slot` is kNoSlot for a command without keys.
  bool AwaitsCopy(const storage::Shard& shard, uint16_t slot) const;
  // Does not check which keys exist, so a migrating slot passes.
  RefusalKind CheckRouting(uint16_t slot, const CommandSpec& spec, const Caller& caller, const Config& config,
                           ReplyWriter* reply) const;
  // Writes the error for `verdict`, which must not be kServe.
  RefusalKind Refuse(Verdict verdict, uint16_t slot, const Caller& caller, const Config& config,
                     ReplyWriter* reply) const;
  // Whether this node serves the slot's shard channels. If it does not, this writes an error of type kReroute.
  bool ServesChannels(uint16_t slot, const Caller& caller, const Config& config, ReplyWriter* reply) const;

  // Whether a standalone or unsharded replica sends a command with these flags to its primary (CLIENT CAPA redirect).
  // If so, this writes the error.
  bool Redirects(uint32_t flags, const Caller& caller, const Config& config, ReplyWriter* reply) const;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WRITE_GATE_H_
