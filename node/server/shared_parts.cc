#include "node/server/shared_parts.h"

#include <bit>

#include "node/commands/connection/client_list.h"
#include "node/commands/table.h"
#include "node/net/connections.h"
#include "node/util/available_memory.h"

namespace skein::node {

SharedParts::SharedParts(uint32_t loop_count, ConfigPtr config)
    : acl(AllCommands(), FindCommand, DescribeClient),
      loops(loop_count, std::move(config), &acl),
      client_memory([] { return AvailableMemory(); },
                    [this](const ClientMemory::Account& account) {
                      const auto drop = [id = account.client](Connections& connections) {
                        if (ClientSession* const s = connections.Find(id))
                          connections.limits().Drop(*s, Overflow::kClientMemory);
                      };
                      placement.connections().Post(account.loop, drop, MessageKind::kImmediate);
                    }),
      broker(loop_count),
      search(&loops, &shards,
             [this](uint32_t loop, uint64_t client) {
               const auto resume = [client](Connections& connections) { connections.Continue(client); };
               placement.connections().Post(loop, resume, MessageKind::kImmediate);
             }),
      shards(
          loop_count, [this](const storage::Libraries& now) { libraries.Set(now); },
          [this] { return scripts.bytes() + libraries.bytes(); }, &search) {
  // Any loop can pass the messages of other nodes on. One that has subscribers is likely to need them itself.
  const auto arrived = [this] {
    const LoopSet subscribed = broker.subscribed();
    loops.Wake(LoopBit(subscribed == 0 ? 0 : static_cast<uint32_t>(std::countr_zero(subscribed))));
  };
  broker.exchange().SetLoopHooks({arrived, [this] { loops.NotifyProgress(); }});
}

}  // namespace skein::node
