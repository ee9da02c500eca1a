#include "node/runtime/message_outbox.h"

#include <utility>

#include "node/runtime/loops.h"

namespace skein::node {

size_t MessageOutbox::Publish(ListedMessage::Kind kind, std::string_view channel, std::string_view text,
                              bool for_peers) {
  const Broker::Receivers receivers = broker_->Find(kind == ListedMessage::Kind::kShardChannel, channel);
  if (receivers.count != 0 || for_peers) Add({kind, channel, text, receivers.loops, for_peers});
  return receivers.count;
}

void MessageOutbox::Add(const ListedMessage& message) {
  constexpr size_t kMaxBytes = size_t{32} << 20;
  if (messages_.bytes() > kMaxBytes) {
    Commit();
    ++spills_;
  }
  messages_.Add(message);
}

void MessageOutbox::Commit(Broker::Inbox* earlier) {
  const LoopSet wake = broker_->Commit(messages_, loop_->index(), earlier);
  messages_.Clear();
  // This loop looks at its inbox in every turn. Its bit may stand for other loops too.
  loop_->WakeLater(loop_->loops().count() <= 64 ? wake & ~LoopBit(loop_->index()) : wake);
}

void MessageOutbox::CommitPublished() {
  MessageList lines;
  std::exchange(messages_, {}).ForEach([&](const ListedMessage& message) {
    (message.kind == ListedMessage::Kind::kMonitorLine ? lines : messages_).Add(message);
  });
  Commit();
  messages_ = std::move(lines);
}

void MessageOutbox::Retract() {
  std::exchange(messages_, {}).ForEach([this](const ListedMessage& message) {
    if (message.kind == ListedMessage::Kind::kKeyspaceEvent) messages_.Add(message);
  });
}

}  // namespace skein::node
