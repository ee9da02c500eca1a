#include "node/forward/proxy_transaction.h"

#include <algorithm>
#include <utility>

namespace skein::node {

bool ProxyTransaction::Fits(uint16_t slot) const {
  const uint16_t own = watched_slot_ != storage::kNoSlot || groups_.empty() ? watched_slot_ : groups_.front().slot;
  return slot == storage::kNoSlot || own == storage::kNoSlot || own == slot;
}

uint16_t ProxyTransaction::SlotOf(const Group& group) const {
  return watched_slot_ != storage::kNoSlot ? watched_slot_ : group.slot != storage::kNoSlot ? group.slot : 0;
}

uint16_t ProxyTransaction::FirstPublishingSlot() const {
  const auto found = std::ranges::find(groups_, true, &Group::publishes);
  return found != groups_.end() ? SlotOf(*found) : storage::kNoSlot;
}

uint32_t ProxyTransaction::GroupFor(uint16_t slot) {
  if (!groups_.empty()) {
    if (slot == storage::kNoSlot) return last_;
    if (groups_.front().slot == storage::kNoSlot) groups_.front().slot = slot;
    if (groups_.front().slot == slot) return 0;
    const auto [found, added] = by_slot_.emplace(slot, static_cast<uint32_t>(groups_.size()));
    if (!added) return found->second;
  }
  Group& group = groups_.emplace_back();
  group.slot = slot;
  group.text.Append(multi_);
  return static_cast<uint32_t>(groups_.size() - 1);
}

uint32_t ProxyTransaction::Append(uint16_t slot, std::string_view text, bool write) {
  last_ = GroupFor(slot);
  Group& group = groups_[last_];
  s_.Append(&group.text, text);
  ++group.commands;
  group.write |= write;
  plan_.write |= write;
  memory_ += text.size() + sizeof(ReplyPlan::Command);
  return last_;
}

void ProxyTransaction::Add(uint16_t slot, std::string_view text, bool write, std::shared_ptr<Script> script) {
  plan_.commands.emplace_back().parts.push_back(Append(slot, text, write));
  std::vector<std::shared_ptr<Script>>& scripts = groups_[last_].scripts;
  if (script != nullptr && (scripts.empty() || scripts.back() != script)) scripts.push_back(std::move(script));
}

void ProxyTransaction::AddPublishing(uint16_t slot, std::string_view text, std::shared_ptr<Script> script) {
  // A PUBLISH follows both the previous command and the previous message.
  if (slot == storage::kNoSlot && last_ < last_publishing_)
    groups_[std::exchange(last_, last_publishing_)].publishes = true;
  Add(slot, text, /*write=*/true, std::move(script));
  groups_[last_].publishes = true;
  last_publishing_ = std::max(last_publishing_, last_);
}

void ProxyTransaction::AddSplit(Args argv, size_t arguments_per_key, Merge merge, bool write) {
  ReplyPlan::Command& command = plan_.commands.emplace_back();
  command.merge = merge;
  Buffer text;
  const auto add = [&](uint16_t slot, Args words) {
    text.Clear();
    if (s_.Reserve(&text, RoomForCommand(words))) AppendCommand(words, &text);
    return Append(slot, text.view(), write);
  };
  SplitBySlot(argv, arguments_per_key, add, &command);
}

void ProxyTransaction::Submit(std::string_view exec, RequestQueue* queue) {
  GroupFor(storage::kNoSlot);
  for (Group& group : groups_) {
    s_.Append(&group.text, exec);
    RequestPart& part = queue->AddPart(std::move(group.text));
    const bool watched = watched_slot_ != storage::kNoSlot;
    part.kind = watched ? RequestPart::Kind::kWatched : RequestPart::Kind::kSlot;
    part.slot = SlotOf(group);
    part.publishes = group.publishes;
    part.write = group.write;
    part.preamble = group.commands + 1;
    part.scripts = std::move(group.scripts);
  }
  plan_.transaction = true;
  queue->Submit(is_split() ? std::make_unique<ReplyPlan>(std::move(plan_)) : nullptr);
}

}  // namespace skein::node
