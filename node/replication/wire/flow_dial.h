// The beginning of a flow, at the end that dials: resolves, connects, TLS, AUTH, a check of the node ID, LOGSYNC and
// the line that answers it. A name's addresses are tried in turn, until one of them answers. On a loop's thread.
#ifndef SKEIN_NODE_REPLICATION_WIRE_FLOW_DIAL_H_
#define SKEIN_NODE_REPLICATION_WIRE_FLOW_DIAL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bus/util/resolver.h"
#include "node/replication/replication.h"
#include "node/replication/wire/dialer.h"
#include "node/replication/wire/flow_channel.h"
#include "node/replication/wire/flow_proof.h"
#include "node/replication/wire/logsync.h"
#include "node/resp/client.h"
#include "node/util/buffer.h"

namespace skein::node {

class LoopReplication;
class ReplicationHost;

// What every flow says about this node. The position of the storage shard is left out.
LogsyncRequest NewRequest(ReplicationHost& node, uint32_t shard);

class FlowDial {
 public:
  // What stands when LOGSYNC has been answered; it is watched by nobody.
  struct Answered {
    LogsyncAnswer answer;
    std::unique_ptr<FlowChannel> channel;
    std::string rest;  // what has come behind the answer
  };
  // Why there is no answer.
  enum class Reason : uint8_t {
    kOther,     // it cannot be reached, or the handshake has failed
    kRefused,   // it has answered the request with an error
    kNotReady,  // it is there, and could answer soon
  };
  // One of `failed`, `answered` and `redis` is called, once, as the last thing that the dial does: it may be destroyed
  // in them.
  struct Callbacks {
    // What is to be asked, once the connection stands.
    std::function<LogsyncRequest()> request;
    std::function<void(FlowState)> state;
    std::function<void(Reason, const std::string& why)> failed;
    std::function<void(Answered)> answered;
    // The server does not know LOGSYNC, so it is Redis or Valkey. Null: that is a refusal.
    std::function<void(std::unique_ptr<FlowChannel>)> redis = nullptr;
  };

  FlowDial(LoopReplication* loop, Upstream upstream, Callbacks callbacks);
  ~FlowDial();
  FlowDial(const FlowDial&) = delete;
  FlowDial& operator=(const FlowDial&) = delete;

  // Once. May call back, and be destroyed by that, before it returns.
  void Start();
  // Ten times a second: an address that is silent gives way to the next. May end the dial, as Start.
  void Tick();
  void OnResolved(const bus::Resolved& found);

 private:
  enum class Step : uint8_t { kResolve, kConnect, kAuth, kIdentity, kAnswer, kEnded };

  // To the next address.
  void Connect();
  void OnReady(int events);
  void AdvanceDialer();
  void Greet();
  void Authenticate();
  // In a cluster, another node may have taken over the address.
  void Identify();
  void Ask();
  void Say(const std::string& words);
  void Flush();
  void Read();
  void OnLine(std::string_view line);
  void OnRefused(std::string_view line);
  void OnRedis();
  void Watch();
  // Goes on with the next address, or ends the dial.
  void Fail(const std::string& why, Reason reason = Reason::kOther);

  LoopReplication* const loop_;
  const Upstream upstream_;
  Callbacks callbacks_;
  // For what outlives it: a name that is being resolved.
  std::shared_ptr<FlowDial*> self_;
  Step step_ = Step::kResolve;
  std::vector<std::string> addresses_;
  size_t next_ = 0;       // of them
  int64_t tried_ms_ = 0;  // when the one before it was dialled
  std::string errors_;    // of each of several
  std::optional<Dialer> dialer_;
  std::unique_ptr<FlowChannel> channel_;
  FlowWatch watch_;
  std::string out_, in_;
  AuthHandshake auth_;
  bus::SecretsPtr member_secrets_;      // of the member login, if that was tried
  std::unique_ptr<FlowProver> prover_;  // of the LOGSYNC that has been said
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_FLOW_DIAL_H_
