// proxy-port on one loop: the entry for its own clients, and the owner for the links that it has accepted. Start with
// README.md. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_FORWARDER_H_
#define SKEIN_NODE_FORWARD_FORWARDER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "node/dispatch/forward_handler.h"
#include "node/forward/abandoned_transactions.h"
#include "node/forward/agenda.h"
#include "node/forward/audience_feed.h"
#include "node/forward/forward_context.h"
#include "node/forward/inquiry.h"
#include "node/forward/peer_calls.h"
#include "node/forward/receipts.h"
#include "node/forward/remote_audience.h"
#include "node/forward/transaction_recovery.h"

namespace skein::node {

class InboundLink;

class Forwarder final : public ForwardHandler {
 public:
  explicit Forwarder(const ForwardContext& context);
  ~Forwarder();

  std::optional<Outcome> Forward(ClientSession& s, const Prepared& p, Args argv, std::string_view input) override;
  bool AcceptLink(ClientSession& s, Args argv) override;
  void OnArrive(ClientSession& s) override;
  // See Loop.
  void AwaitOwners(uint64_t client_id, const Loop::ReplyHold& hold);
  const PeerCalls& peer_calls();
  int64_t CountRemoteReceivers(std::string_view channel);
  // Whether that count would still miss a node. The loop is notified of progress.
  bool AwaitsRemoteReceivers();

  bool has_work() const { return agenda_.has_work() || feed_.has_work() || abandoned_.has_work(); }
  // Sends the pending frames and replies.
  void Flush() {
    if (has_work()) [[unlikely]]
      Transmit();
  }
  // Like Flush, but also runs the commands that this unblocks.
  void Advance() {
    if (has_work()) [[unlikely]]
      TransmitAndResume();
  }
  void OnTopology();
  void Tick();
  // A long script suspends the ticks, so the script calls this whenever it yields to other clients.
  void NoteAlive();
  // While the loop drains: closes the links once no client needs them.
  void Drain();
  void Stop();

 private:
  bool is_entry() const { return context_.loop->config().proxy_port != 0 || has_called_peers_; }
  void Transmit();
  void TransmitAndResume();
  void CloseDepartedClients();
  template <typename Fn>
  void ForEachClient(Fn fn);
  // Returns the links that this loop has accepted.
  std::vector<InboundLink*> Accepted();

  ForwardContext context_;
  Agenda agenda_;
  Receipts receipts_;
  std::unique_ptr<Peers> peers_;
  Inquiries inquiries_{&context_};
  PeerCalls peer_calls_{&context_};
  TransactionRecovery recovery_{&context_};
  AbandonedTransactions abandoned_{&context_};
  AudienceFeed feed_{&context_};
  RemoteAudience audience_{&context_};
  bool has_called_peers_ = false;
  std::vector<uint64_t> accepted_;  // the session IDs of accepted links; some sessions may have ended or moved
  int64_t ticked_ms_ = 0, swept_ms_ = 0;
  uint64_t config_version_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_FORWARDER_H_
