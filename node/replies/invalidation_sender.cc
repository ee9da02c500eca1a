#include "node/replies/invalidation_sender.h"

#include <algorithm>
#include <cstring>
#include <set>
#include <utility>

namespace skein::node {
namespace {

// The entry of a proxy-port client tells invalidations from replies by their RESP3 type, whatever the client speaks.
int InvalidationProtocol(const ClientSession& s) { return s.st.forwarded ? 3 : s.st.resp; }

void EncodeInvalidation(const ClientSession& s, Args keys, ReplyWriter& push) {
  const int resp = InvalidationProtocol(s);
  push.set_resp(resp);
  push.Push(resp == 3 ? 2 : 3);
  if (resp == 2) push.Bulk("message");
  push.Bulk(resp == 3 ? "invalidate" : "__redis__:invalidate");
  keys.empty() ? push.Null() : push.Array(keys.size());
  for (const std::string_view key : keys) push.Bulk(key);
}

}  // namespace

ClientSession* InvalidationSender::Resolve(const Trackers::Recipient& recipient) {
  ClientSession* const s = connections_->Find(recipient.client);
  if (s == nullptr || (!recipient.redirected && !s->st.tracking.on())) return nullptr;
  if (recipient.broken_redirect == 0) {
    if (s->st.sentinel || (s->st.forwarded && recipient.redirected)) return nullptr;
    // With RESP2, only a subscriber can tell a message from a reply.
    return InvalidationProtocol(*s) == 3 || (recipient.redirected && s->st.subscribed()) ? s : nullptr;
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
  if (s.Write(&text, [&](ReplyWriter& push) { EncodeInvalidation(s, keys, push); })) connections_->Push(s, text.view());
}

void InvalidationSender::Send(const ListedMessage& message) {
  if (message.kind == ListedMessage::Kind::kBroadcast) {
    const auto [group, author] = message.broadcast();
    return broadcasts_[group].push_back({message.channel, author});
  }
  const bool all = message.kind == ListedMessage::Kind::kInvalidateAll;
  Trackers::Recipient recipient{};
  for (size_t at = 0; at < message.text.size(); at += sizeof(recipient)) {
    std::memcpy(&recipient, message.text.data() + at, sizeof(recipient));
    if (ClientSession* const s = Resolve(recipient)) Write(*s, all ? Args() : Args(&message.channel, 1));
  }
}

std::vector<std::string_view> InvalidationSender::KeysOf(const Sources& sources) const {
  std::vector<std::string_view> keys;
  for (const auto& [group, ignored] : sources) {
    for (const Change& change : broadcasts_.at(group)) {
      if (ignored == 0 || change.author != ignored) keys.push_back(change.key);
    }
  }
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

void InvalidationSender::Finish() {
  if (broadcasts_.empty()) return;
  std::map<ClientSession*, Sources> by_receiver;
  for (const auto& [group, changes] : broadcasts_) {
    std::set<uint64_t> authors;
    for (const Change& change : changes) authors.insert(change.author);
    for (size_t i = 0; i < group->ignored_authors.size(); ++i) {
      const uint64_t ignored = authors.contains(group->ignored_authors[i]) ? group->ignored_authors[i] : 0;
      if (ignored != 0 && authors.size() == 1) continue;
      ClientSession* const s = Resolve(group->recipients.list[i]);
      if (s == nullptr) continue;
      // The connections of a pool often redirect to one receiver.
      Sources& sources = by_receiver[s];
      if (sources.empty() || sources.back() != std::pair(group, ignored)) sources.emplace_back(group, ignored);
    }
  }
  // Receivers of the same keys share one encoding.
  std::map<Sources, std::vector<ClientSession*>> by_sources;
  for (auto& [s, sources] : by_receiver) by_sources[std::move(sources)].push_back(s);
  for (const auto& [sources, receivers] : by_sources) {
    const std::vector<std::string_view> keys = KeysOf(sources);
    Buffer encoded[2];  // RESP2, RESP3
    for (ClientSession* s : receivers) {
      Buffer& text = encoded[InvalidationProtocol(*s) == 3 ? 1 : 0];
      if (text.empty()) s->Write(&text, [&](ReplyWriter& push) { EncodeInvalidation(*s, keys, push); });
      connections_->Push(*s, text.view());
    }
  }
  broadcasts_.clear();
}

void InvalidationSender::SendFlush(const Trackers& trackers) {
  Trackers::Recipients all;
  trackers.FindAll(&all);
  for (const Trackers::Recipient& recipient : all.list) {
    if (ClientSession* const s = Resolve(recipient)) Write(*s, {});
  }
}

}  // namespace skein::node
