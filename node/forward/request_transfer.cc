// How the RequestQueue moves requests and replies through a channel, with as few copies as possible.
#include <utility>

#include "node/forward/request_queue.h"
#include "storage/base/copy_once.h"

namespace skein::node {
namespace {

// A smaller reply is assembled first, so that its command can still be retried if the link breaks.
constexpr size_t kLeastPassedOn = size_t{1} << 20;

}  // namespace

// ---- Requests

bool RequestQueue::IsLent(const Lane& lane, const RequestPart& part) const {
  // Reads and blocking commands can be refused after they have started, and then need their text again.
  return part.text_size >= storage::kLeastReleased && lane.channel->link()->local() && part.write &&
         part.kind == RequestPart::Kind::kSlot && part.preamble == 0 && !s_.st.blocked;
}

void RequestQueue::Transmit(Lane& lane) {
  while (lane.transmitted < lane.sent.size() && !lane.paused) {
    const RequestPart& part = at(lane.sent[lane.transmitted]);
    if (IsLent(lane, part)) [[unlikely]] {
      if (lane.transmitted != 0) return;  // the owner's query buffer must be empty
      lane.channel->Lend(part.own_text);
      lane.paused = true;
    } else {
      const std::string_view rest = texts_.Of(part).substr(lane.offset);
      const size_t taken = lane.channel->Send(rest, /*bulky=*/texts_.size() > 4 * RequestTexts::kLarge);
      lane.offset += taken;
      if (taken < rest.size()) return;
    }
    lane.offset = 0;
    ++lane.transmitted;
  }
}

uint64_t RequestQueue::TakeAnswered(Lane& lane) {
  const uint64_t number = lane.sent.front();
  lane.sent.Pop();
  // An owner that answers a command before it has all of it is closing the channel.
  lane.paused = lane.transmitted == 0;
  if (!lane.paused && --lane.transmitted == 0) Transmit(lane);
  --in_flight_;
  if (at(number).publishes) order_.OnAnswered();
  if (waiting_ != 0 && in_flight_ == 0) context_->agenda->Schedule(s_);
  return number;
}

// ---- Replies

void RequestQueue::OnReplyBytes(Lane& lane, std::string_view bytes, bool last) {
  if (s_.dropped) return;
  if (tracking_ != nullptr) [[unlikely]] {
    if (tracking_->TakePush(*lane.channel, lane.sent.empty() ? 0 : lane.sent.front(), bytes, last)) return;
  }
  if (lane.passed != 0) return PassOn(lane, bytes, last);
  if (last && lane.reply.empty()) [[likely]]
    return OnReply(lane, bytes, nullptr);
  if (!s_.Append(&lane.reply, bytes) || !(last || MayPassOn(lane))) return;
  Buffer reply = std::move(lane.reply);
  last ? OnReply(lane, reply.view(), &reply) : PassOn(lane, reply.view(), /*last=*/false);
}

bool RequestQueue::MayPassOn(const Lane& lane) const {
  if (lane.reply.size() + lane.channel->announced() < kLeastPassedOn) return false;
  if (lane.sent.empty() || lane.sent.front() != first_ || on_reply_ != nullptr) return false;
  const RequestPart& part = parts_.front();
  const char type = lane.reply.view().front();
  return part.plan == nullptr && part.skipped == part.preamble && type != '-' && type != kRefusalMark;
}

void RequestQueue::PassOn(Lane& lane, std::string_view bytes, bool last) {
  lane.passed += bytes.size();
  if (!muted_) {
    if (!context_->connections->limits().CheckReply(s_, lane.passed + lane.channel->announced())) return;
    if (!s_.Append(&s_.out, bytes)) return;
    s_.reply_open = !last;
    s_.TakePushes();
    context_->connections->io().Touch(s_);
  }
  if (!last) return;
  lane.passed = 0;
  NoteSuccess(lane, at(TakeAnswered(lane)));
  PopRequest();
  Deliver();
}

size_t RequestQueue::held_replies() const {
  size_t bytes = held_;
  for (const auto& lane : lanes_) bytes += lane->reply.size();
  return bytes;
}

size_t RequestQueue::awaited_output() const {
  if (muted_) return 0;
  size_t bytes = held_replies();
  for (const auto& lane : lanes_) bytes += lane->channel->awaited();
  return bytes;
}

}  // namespace skein::node
