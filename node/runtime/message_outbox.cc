#include "node/runtime/message_outbox.h"

#include <utility>

#include "glog/logging.h"
#include "node/acl/access_control.h"
#include "node/runtime/loops.h"

namespace skein::node {

size_t MessageOutbox::Publish(ListedMessage::Kind kind, std::string_view channel, std::string_view text, bool for_peers,
                              bool for_replicas) {
  const Broker::Receivers receivers = broker_->Find(kind == ListedMessage::Kind::kShardChannel, channel);
  const bool for_followers = for_replicas && broker_->followers().WantMessage();
  if (receivers.count != 0 || for_peers || for_followers)
    Add({kind, channel, text, receivers.loops, for_peers, for_followers});
  for_peers_ |= for_peers;
  return receivers.count;
}

void MessageOutbox::InvalidateForReaders(std::string_view key, std::span<const uint64_t> readers, uint64_t author) {
  broker_->trackers().FindReaders(readers, author, &recipients_);
  AddInvalidation(ListedMessage::Kind::kInvalidateKey, key);
}

void MessageOutbox::InvalidateForPrefixes(uint32_t db, std::string_view key, uint64_t author) {
  broker_->trackers().FindByPrefix(key, &groups_);
  for (const auto& group : groups_) {
    if (!group->user->needs_no_check()) {
      UserPtr user = group->user;
      loop_->loops().acl().Refresh(&user);
      if (user != group->user) broker_->trackers().ReplaceUser(group->user.get(), user);
      if (!user->AllowsReading(db, key)) continue;
    }
    const ListedMessage::Broadcast broadcast{group.get(), author};
    const std::string_view text(reinterpret_cast<const char*>(&broadcast), sizeof(broadcast));
    Add({ListedMessage::Kind::kBroadcast, key, text, group->recipients.loops});
  }
}

void MessageOutbox::InvalidateAll() {
  const Trackers& trackers = broker_->trackers();
  const uint64_t version = trackers.version();
  if (trackers.count() == 0 || invalidated_all_ == version) return;
  trackers.FindAll(&recipients_);
  AddInvalidation(ListedMessage::Kind::kInvalidateAll, "");
  if (!recipients_.list.empty()) invalidated_all_ = version;
}

void MessageOutbox::AddInvalidation(ListedMessage::Kind kind, std::string_view key) {
  const auto bytes = std::as_bytes(std::span(recipients_.list));
  if (!bytes.empty()) Add({kind, key, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}, recipients_.loops});
}

void MessageOutbox::Swap(MessageOutbox* other) {
  std::swap(messages_, other->messages_);
  std::swap(author_, other->author_);
  std::swap(for_peers_, other->for_peers_);
  std::swap(invalidated_all_, other->invalidated_all_);
}

void MessageOutbox::Add(const ListedMessage& message) {
  constexpr size_t kMaxBytes = size_t{32} << 20;
  if (messages_.bytes() <= kMaxBytes && messages_.TryReserve(message)) return messages_.Add(message);
  PassToBroker(nullptr);
  ++spills_;
  // An inbox that has no memory for the message disconnects its receivers.
  messages_.TryReserve(message) ? messages_.Add(message)
                                : loop_->WakeLater(broker_->Commit(message, LsnForFollowers()));
}

void MessageOutbox::Commit(Broker::Inbox* earlier) {
  DCHECK(has_staged_ == nullptr || !has_staged_()) << "slot lock rule 3: messages are committed before staged records";
  PassToBroker(earlier);
}

void MessageOutbox::PassToBroker(Broker::Inbox* earlier) {
  const LoopSet wake = broker_->Commit(messages_, loop_->index(), earlier, LsnForFollowers());
  messages_.Clear();
  invalidated_all_ = 0;
  // This loop looks at its inbox in every turn. Its bit may stand for other loops too.
  loop_->WakeLater(loop_->loops().count() <= 64 ? wake & ~LoopBit(loop_->index()) : wake);
}

void MessageOutbox::CommitPublished() {
  MessageList lines;
  std::exchange(messages_, {}).ForEach([&](const ListedMessage& message) {
    message.kind == ListedMessage::Kind::kMonitorLine&& lines.TryReserve(message) ? lines.Add(message) : Add(message);
  });
  Commit();
  messages_ = std::move(lines);
}

void MessageOutbox::Retract() {
  std::exchange(messages_, {}).ForEach([this](const ListedMessage& message) {
    if (message.kind == ListedMessage::Kind::kKeyspaceEvent || message.invalidates()) Add(message);
  });
}

}  // namespace skein::node
