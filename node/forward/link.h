// One end of a link: collects the frames of a batch, and gives channels with much to send equal turns.
//
// A link to another node is a session of its loop, and so shares its system calls with the clients'. The link of a loop
// to its own node is a pair of ends without a socket. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_LINK_H_
#define SKEIN_NODE_FORWARD_LINK_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "bus/trust/trust.h"
#include "node/dispatch/forward_handler.h"
#include "node/forward/agenda.h"
#include "node/forward/forward_context.h"
#include "node/forward/link_frame.h"
#include "node/util/fifo.h"

namespace skein::node {

inline constexpr std::string_view kLinkVersion = "1";

// The handshake data that both ends authenticate with cluster-secret or their member keys.
bus::Introduction AboutLink(std::string dialler_id, std::string acceptor_id);

class Link : public ScheduledRelay {
 public:
  // Call one of these once.
  void SetSession(ClientSession* session) { session_ = session; }
  void SetOtherEnd(Link* other) {
    other_end_ = other;
    proven_ = true;
  }

  // Whether the other end has authenticated as a cluster member.
  bool proven() const { return proven_; }
  bool local() const { return other_end_ != nullptr; }

  void Put(LinkFrameType type, uint64_t channel, std::string_view payload = {});
  void PutData(uint64_t channel, std::string_view bytes);
  // Requires local(). The channel's session takes over this buffer, which holds one command. If it refuses the command
  // for a temporary reason, it puts the buffer back.
  void Lend(uint64_t channel, std::shared_ptr<Buffer> command);
  // Whether the link takes more than small amounts of data.
  bool has_room() const;
  // How many of these bytes a channel may send now. Small amounts are always allowed.
  size_t Allowance(size_t bytes) const;
  // Continue will be called when it is the channel's turn.
  void AwaitTurn(uint64_t channel);
  // For the Agenda.
  void Transmit();

  // ---- Relay
  bool hidden() const override { return proven_; }
  size_t memory() const override { return sealed_bytes_ + pending_.size(); }
  // A link that is closing first sends the frames that have not fitted into its session's output.
  bool owes_replies() const override;
  size_t OnInput(std::string_view input) override;
  void OnSent() override;
  void OnClose() override;

 protected:
  explicit Link(const ForwardContext* context) : ScheduledRelay(Kind::kLink), context_(context) {}

  // False: the frame violates the protocol.
  virtual bool OnFrame(const LinkFrame& frame) = 0;
  virtual void Continue(uint64_t channel) = 0;
  // On the owner's end: the bytes of replies that the channel has not sent yet.
  virtual size_t UnsentBy(uint64_t /*channel*/) const { return 0; }
  // The same for the other end of this link. It is only known if the link is local.
  size_t UnsentByOtherEnd(uint64_t channel) const { return local() ? other_end_->UnsentBy(channel) : 0; }
  // Returns the command of the kLoan frame that has just arrived.
  std::shared_ptr<Buffer> TakeLoan();

  bool CheckProof(const LinkFrame& frame, bus::TrustRole role, const bus::Introduction& about, size_t* secret) const;
  void PutProof(bus::TrustRole role, const bus::Introduction& about, size_t secret);
  // Advances and returns the time since the last input, excluding stalls of this loop.
  int64_t CountSilence(int64_t elapsed_ms);

  const ForwardContext* context_;
  ClientSession* session_ = nullptr;
  bool proven_ = false;
  int64_t silent_ms_ = 0;

 private:
  // Returns the secrets that the two ends have in common, or null.
  bus::SecretsPtr SecretsFor(const bus::Introduction& about) const;
  void List();
  Buffer TakeSealed();
  void TransmitLocally();
  // Whether the session's output buffer can take the oldest frames.
  bool session_has_room() const;

  Link* other_end_ = nullptr;
  // The frames to be sent. All channels depend on these buffers, so none may need more than 1 MiB, whose allocation
  // could fail. When `pending_` is full, it moves to the end of `sealed_`.
  Fifo<Buffer> sealed_;
  size_t sealed_bytes_ = 0;
  Buffer pending_;
  Fifo<std::shared_ptr<Buffer>> loans_;  // one for each kLoan frame that is on its way to this end
  // If the last frame of pending_ is data: its channel, and where it begins.
  std::optional<uint64_t> last_data_channel_;
  size_t last_data_at_ = 0;
  Fifo<uint64_t> turns_;
  bool listed_ = false, closed_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_LINK_H_
