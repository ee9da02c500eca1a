#include "node/replies/deferred_replies.h"

#include <utility>

#include "node/net/reply_mode.h"

namespace skein::node {

uint64_t DeferredReplies::Defer(ClientSession& s) {
  s.park = Park::kDeferred;
  return s.deferred_ticket = ++s.tickets;
}

DeferredReply DeferredReplies::DeferAnywhere(ClientSession& s) {
  return DeferredReply([this, client = s.st.id, ticket = Defer(s)](DeferredReply::Write write) {
    Post(client, ticket, std::move(write));
  });
}

void DeferredReplies::Post(uint64_t client, uint64_t ticket, DeferredReply::Write write, LogPoints points) {
  const auto arrive = [this, client, ticket, write = std::move(write), points = std::move(points)] {
    const auto complete = [this, client, ticket, write, points] { Complete(client, ticket, write, points); };
    const ClientSession* const s = connections_->Find(client);
    s != nullptr && s->executing ? early_.push_back(complete) : complete();
  };
  loop_->Post(arrive, MessageKind::kImmediate);
}

void DeferredReplies::CompleteEarly() {
  if (early_.empty()) return;
  for (const std::function<void()>& complete : std::exchange(early_, {})) complete();
}

ClientSession* DeferredReplies::Complete(uint64_t client, uint64_t ticket, absl::FunctionRef<void(ReplyWriter&)> write,
                                         std::span<const LogPoint> points) {
  ClientSession* const s = connections_->Find(client);
  if (s == nullptr || s->deferred_ticket != ticket) return nullptr;
  if (s->st.receives_pushes()) publisher_->Deliver();
  Buffer& out = *s->replies();
  const size_t start = out.size();
  s->Write(&out, write);
  meter_->CountDeferredReply(s->st, s->deferred_call, out.view().substr(start));
  ApplyReplyMode(*s, s->st.reply_mode, start);
  for (const LogPoint& point : points) {
    // The node may have taken other shards since.
    if (point.shard < commits_->shard_count()) commits_->Hold(*s, start, point);
  }
  connections_->limits().Check(*s);
  s->deferred_ticket = 0;
  s->st.last_active_ms = loop_->now_mono_ms();  // who has waited has not been idle
  connections_->ResumeLater(*s);
  return s;
}

}  // namespace skein::node
