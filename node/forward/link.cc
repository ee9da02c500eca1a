#include "node/forward/link.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"

namespace skein::node {
namespace {

// A small frame waits behind about this much of large requests or replies.
constexpr size_t kLinkBacklog = size_t{256} << 10;
// The buffer of frames is sealed at this size. The session's buffer takes twice as much, so it can always take one.
constexpr size_t kSealedBytes = size_t{512} << 10;

}  // namespace

bus::Introduction AboutLink(std::string dialler_id, std::string acceptor_id) {
  bus::Introduction about;
  about.purpose = "proxy link";
  about.min_version = about.max_version = about.version = 1;
  about.dialler_id = std::move(dialler_id);
  about.acceptor_id = std::move(acceptor_id);
  return about;
}

// ---- Output

void Link::List() {
  if (!closed_ && !std::exchange(listed_, true)) context_->agenda->Add(this);
}

void Link::Put(LinkFrameType type, uint64_t channel, std::string_view payload) {
  if (pending_.size() + payload.size() > kSealedBytes && !pending_.empty()) [[unlikely]] {
    sealed_bytes_ += pending_.size();
    sealed_.Push(std::exchange(pending_, {}));
  }
  AppendLinkFrameHeader(type, channel, payload.size(), &pending_);
  pending_.Append(payload);
  last_data_channel_.reset();
  List();
}

void Link::PutData(uint64_t channel, std::string_view bytes) {
  // The commands of a pipeline share a frame.
  if (channel == last_data_channel_ && pending_.size() - last_data_at_ + bytes.size() <= kMaxLinkData) {
    pending_.Append(bytes);
    return ExtendLinkFrame(pending_.data() + last_data_at_, bytes.size());
  }
  for (size_t at = 0; at < bytes.size(); at += kMaxLinkData) {
    const std::string_view payload = bytes.substr(at, kMaxLinkData);
    Put(LinkFrameType::kData, channel, payload);
    last_data_at_ = pending_.size() - kLinkFrameHeader - payload.size();
    last_data_channel_ = channel;
  }
}

void Link::Lend(uint64_t channel, std::shared_ptr<Buffer> command) {
  other_end_->loans_.Push(std::move(command));
  Put(LinkFrameType::kLoan, channel);
}

std::shared_ptr<Buffer> Link::TakeLoan() {
  std::shared_ptr<Buffer> command = std::move(loans_.front());
  loans_.Pop();
  return command;
}

bool Link::has_room() const {
  return sealed_bytes_ + pending_.size() + (session_ != nullptr ? session_->unsent_bytes() : 0) < kLinkBacklog;
}

bool Link::session_has_room() const {
  return session_->out.size() + (sealed_.empty() ? pending_ : sealed_.front()).size() <= 2 * kSealedBytes;
}

size_t Link::Allowance(size_t bytes) const {
  return bytes <= kMaxLinkData ? bytes : has_room() ? std::min(bytes, 4 * kMaxLinkData) : 0;
}

void Link::AwaitTurn(uint64_t channel) {
  turns_.Push(channel);
  List();
}

void Link::Transmit() {
  while (!turns_.empty() && has_room()) {
    const uint64_t channel = turns_.front();
    turns_.Pop();
    Continue(channel);
  }
  listed_ = false;
  if (pending_.empty()) return;
  last_data_channel_.reset();
  if (local()) return TransmitLocally();
  // OnSent lists the link again for the frames that do not fit yet.
  if (!session_has_room()) return;
  while (!sealed_.empty() && session_has_room()) session_->out.Append(TakeSealed().view());
  if (session_has_room()) {
    session_->out.Append(pending_.view());
    pending_.Clear();
  }
  context_->connections->io().Touch(*session_);
}

Buffer Link::TakeSealed() {
  Buffer frames = std::move(sealed_.front());
  sealed_.Pop();
  sealed_bytes_ -= frames.size();
  return frames;
}

void Link::TransmitLocally() {
  // What the other end does with the frames may add more, which wait for the next call.
  Buffer frames = std::move(pending_);
  for (size_t left = sealed_.size(); left > 0; --left) other_end_->OnInput(TakeSealed().view());
  other_end_->OnInput(frames.view());
  frames.Clear();
  if (pending_.empty()) pending_ = std::move(frames);
  if (!turns_.empty()) List();
}

bool Link::owes_replies() const { return session_ != nullptr && session_->st.close_after_reply && !pending_.empty(); }

void Link::OnSent() {
  if ((!turns_.empty() && has_room()) || (!pending_.empty() && session_has_room())) List();
}

void Link::OnClose() {
  closed_ = true;
  context_->agenda->Remove(this);
}

// ---- Input

size_t Link::OnInput(std::string_view input) {
  silent_ms_ = 0;
  std::string_view rest = input;
  for (LinkFrame frame{};;) {
    const LinkParse result = TakeLinkFrame(&rest, proven_ ? kMaxLinkPayload : bus::kProofBytes, &frame);
    if (result == LinkParse::kIncomplete) return input.size() - rest.size();
    if (result == LinkParse::kFrame && OnFrame(frame)) continue;
    CHECK(!local());
    LOG(WARNING) << "closing the proxy link with " << session_->st.addr << ": "
                 << (proven_ ? "it has sent an invalid frame" : "it has not proven that it is a member");
    session_->Close(/*after_replies=*/false);
    return input.size();
  }
}

int64_t Link::CountSilence(int64_t elapsed_ms) { return silent_ms_ += std::min(elapsed_ms, 2 * context_->tick_ms()); }

// ---- Proofs

bus::SecretsPtr Link::SecretsFor(const bus::Introduction& about) const {
  const bus::Topology* const topology = context_->api->topology();
  const bool accepts = topology != nullptr && about.acceptor_id == topology->me().id();
  return context_->node->credentials().SecretsWith(topology, accepts ? about.dialler_id : about.acceptor_id);
}

bool Link::CheckProof(const LinkFrame& frame, bus::TrustRole role, const bus::Introduction& about,
                      size_t* secret) const {
  const bus::SecretsPtr secrets = SecretsFor(about);
  bus::Proof proof{};
  if (frame.type != LinkFrameType::kProof || frame.payload.size() != proof.size() || secrets == nullptr) return false;
  std::ranges::copy(frame.payload, proof.begin());
  const int found = secrets->Check(role, about, proof);
  *secret = static_cast<size_t>(found);
  return found >= 0;
}

void Link::PutProof(bus::TrustRole role, const bus::Introduction& about, size_t secret) {
  const bus::SecretsPtr secrets = SecretsFor(about);
  if (secrets == nullptr || secret >= secrets->size()) return session_->Close(/*after_replies=*/false);
  const bus::Proof proof = secrets->Prove(secret, role, about);
  Put(LinkFrameType::kProof, 0, std::string(proof.begin(), proof.end()));
}

}  // namespace skein::node
