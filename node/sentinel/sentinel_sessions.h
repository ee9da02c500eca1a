// The clients of sentinel-port on one loop: their commands, subscriptions and events. Loop thread only.
#ifndef SKEIN_NODE_SENTINEL_SENTINEL_SESSIONS_H_
#define SKEIN_NODE_SENTINEL_SENTINEL_SESSIONS_H_

#include <optional>
#include <string>
#include <string_view>

#include "bus/api/topology.h"
#include "node/api/command.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/dispatch/sentinel_handler.h"
#include "node/net/connections.h"
#include "node/pubsub/registry.h"
#include "node/sentinel/primary_role.h"
#include "node/sentinel/sentinel_view.h"

namespace skein::node {

class SentinelSessions final : public SentinelHandler {
 public:
  // `lookup` finds the connection commands that both ports share, such as AUTH.
  SentinelSessions(Node* node, Loop* loop, Connections* connections, const PrimaryRole* role, CommandLookup lookup)
      : node_(node), loop_(loop), connections_(connections), role_(role), lookup_(lookup) {}

  void Execute(ClientSession& s, Args argv) override;
  void Forget(ClientSession& s) override;
  // Tells subscribers what has changed since the last call. Disconnects them if this node would miss an election.
  void PublishEvents();

 private:
  struct Snapshot {
    bus::TopologyPtr topology;
    bool serving = false;

    bool operator==(const Snapshot&) const = default;
    SentinelView View(const AddressChoice& choice) const { return MakeSentinelView(topology.get(), serving, choice); }
  };

  Snapshot Observe() const;
  AddressChoice ChoiceOf(const ClientSession& s) const;
  // Null if the port has no such command.
  const CommandSpec* Find(Args argv) const;
  // Returns the error, if the command is refused.
  std::optional<std::string> Authorize(ClientSession& s, const CommandSpec& spec, Args argv) const;
  void Run(ClientSession& s, Args argv, const SentinelView& view, ReplyWriter& reply);
  void ChangeSubscriptions(ClientSession& s, std::string_view command, Args names, ReplyWriter* reply);
  void CloseSubscribers();
  void Deliver(const SentinelEvent& event, const AddressChoice& choice);

  Node* const node_;
  Loop* const loop_;
  Connections* const connections_;
  const PrimaryRole* const role_;
  const CommandLookup lookup_;
  Registry registry_;
  Snapshot published_;  // kept current only while there are subscribers
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SENTINEL_SENTINEL_SESSIONS_H_
