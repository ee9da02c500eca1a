// The effects of the present step, in the order in which they are to be carried out.
#ifndef SKEIN_BUS_STATE_OUTBOX_H_
#define SKEIN_BUS_STATE_OUTBOX_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/engine.h"
#include "bus/state/node.h"

namespace skein::bus {

class Outbox {
 public:
  // Effects may be added only between Open and Close, which enclose a step.
  void Open(Effects* effects) { effects_ = effects; }
  void Close() { effects_ = nullptr; }

  void Add(Effect effect) { effects_->push_back(std::move(effect)); }
  void Note(EventKind kind, std::string text) { Add(NoteEffect{kind, std::move(text)}); }
  void Send(LinkId link, MessagePtr message) { Add(SendEffect{link, std::move(message)}); }
  // Dropped if there is no link to it.
  void SendTo(const Node& node, MessagePtr message) {
    if (const LinkId link = node.link(); link != 0) Send(link, std::move(message));
  }

  // Replies are buffered until SendReplies, so that they follow the topology that shows their result.
  void Reply(uint64_t request, std::string text = "OK") {
    replies_.push_back({request, {OperatorReply::Kind::kStatus, std::move(text), 0}});
  }
  void ReplyInteger(uint64_t request, int64_t value) {
    replies_.push_back({request, {OperatorReply::Kind::kInteger, "", value}});
  }
  void Fail(uint64_t request, std::string text) {
    replies_.push_back({request, {OperatorReply::Kind::kError, std::move(text), 0}});
  }
  bool has_replies() const { return !replies_.empty(); }
  void SendReplies() {
    for (ReplyEffect& reply : replies_) Add(std::move(reply));
    replies_.clear();
  }

 private:
  Effects* effects_ = nullptr;
  std::vector<ReplyEffect> replies_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_OUTBOX_H_
