#include "node/replies/invalidation_sender.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace skein::node {

ClientSession* InvalidationSender::Resolve(const Trackers::Recipient& recipient) {
  ClientSession* const s = connections_->Find(recipient.client);
  if (s == nullptr || (!recipient.redirected && !s->st.tracking.on())) return nullptr;
  if (recipient.broken_redirect == 0) {
    if (s->st.sentinel) return nullptr;
    // With RESP2, only a subscriber can tell a message from a reply.
    return s->st.resp == 3 || (recipient.redirected && s->st.subscribed()) ? s : nullptr;
  }
  if (s->st.tracking.redirect == recipient.broken_redirect) s->st.tracking.broken = true;
  if (s->st.resp == 3) {
    Buffer text;
    ReplyWriter push(&text, 3);
    push.Push(2);
    push.Bulk("tracking-redir-broken");
    push.Integer(static_cast<int64_t>(recipient.broken_redirect));
    connections_->Push(*s, text.view());
  }
  return nullptr;
}

void InvalidationSender::Write(ClientSession& s, Args keys) {
  Buffer text;
  ReplyWriter push(&text, s.st.resp);
  push.Push(s.st.resp == 3 ? 2 : 3);
  if (s.st.resp == 2) push.Bulk("message");
  push.Bulk(s.st.resp == 3 ? "invalidate" : "__redis__:invalidate");
  keys.empty() ? push.Null() : push.Array(keys.size());
  for (const std::string_view key : keys) push.Bulk(key);
  connections_->Push(s, text.view());
}

void InvalidationSender::Send(const ListedMessage& message) {
  const bool all = message.kind == ListedMessage::Kind::kInvalidateAll;
  Trackers::Recipient recipient{};
  for (size_t at = 0; at < message.text.size(); at += sizeof(recipient)) {
    std::memcpy(&recipient, message.text.data() + at, sizeof(recipient));
    ClientSession* const s = Resolve(recipient);
    if (s == nullptr) continue;
    if (recipient.broadcast && !all) {
      broadcasts_[recipient.client].push_back(message.channel);
    } else {
      Write(*s, all ? Args() : Args(&message.channel, 1));
    }
  }
}

void InvalidationSender::Finish() {
  if (broadcasts_.empty()) return;
  for (auto& [client, keys] : std::exchange(broadcasts_, {})) {
    std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    if (ClientSession* const s = connections_->Find(client)) Write(*s, keys);
  }
}

void InvalidationSender::SendFlush(const Trackers& trackers) {
  Trackers::Recipients all;
  trackers.FindAll(&all);
  for (const Trackers::Recipient& recipient : all.list) {
    if (ClientSession* const s = Resolve(recipient)) Write(*s, {});
  }
}

}  // namespace skein::node
