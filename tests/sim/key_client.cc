#include "tests/sim/key_client.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::sim {

void KeyClient::Step() {
  if (!command_.has_value()) {
    // Most commands read, so that few wrong values are overwritten unseen.
    const int64_t kind = Below(12);
    command_ = {kind > 1 ? std::nullopt : std::optional<Value>(kind == 0 ? 0 : ++last_value_), openings_};
    // Some commands follow an earlier ASK, as one does that has been delayed.
    command_->asking = last_asking_.has_value() && last_asking_->openings == openings_ && Below(8) == 0;
    const int n = command_->asking ? last_asking_->target : static_cast<int>(Below(world_.size()));
    if (Execute(n, &*command_)) command_.reset();
  } else if (command_->at.has_value()) {
    if (AwaitReply(&*command_)) command_.reset();
  } else if (command_->openings != openings_ || Execute(command_->target, &*command_)) {
    command_.reset();
  }
}

bool KeyClient::Execute(int n, Command* command) {
  if (!mover_.Leads(n) || !world_.applied(n)->ok) return true;
  const bus::Topology& t = *world_.applied(n);
  const bool owns = t.Owns(FirstSlot(part_));
  const bus::SlotMove* const move = FindMove(owns ? t.migrating : t.importing, part_);
  if (owns ? mover_.Holds(n, part_, command->write.has_value())
           : !command->asking || move == nullptr || move->phase != bus::SlotMove::Phase::kOpen) {
    return true;
  }
  command->found = plane_.Read(n, part_);
  const bool redirects = owns && move != nullptr && command->found == 0;
  command->target = redirects ? world_.Find(move->peer_id) : -1;
  if (redirects && command->target < 0) return true;
  const bool writes = command->write.has_value() && !redirects;
  if (writes) {
    plane_.Write(n, part_, *command->write);
    possible_.push_back(*command->write);
    world_.Log(absl::StrCat("node ", n, " writes ", *command->write, " to part ", part_));
  }
  command->at = mover_.TenureOf(n);
  command->lsn = plane_.Needed(n, part_);
  command->probe = writes || plane_.CheckLease(n) ? 0 : plane_.RequestProbe(n);
  command->due_ms = world_.now() + world_.node_timeout_ms();
  return false;
}

bool KeyClient::AwaitReply(Command* command) {
  const int n = command->at->node;
  if (command->at != mover_.TenureOf(n) || plane_.following(n) || world_.now() > command->due_ms) return true;
  if (!world_.Runs(n) || plane_.Committed(n, ShardOf(part_)) < command->lsn || !plane_.Probed(n, command->probe)) {
    return false;
  }
  if (command->target >= 0) {
    command->at.reset();
    command->asking = true;
    last_asking_ = *command;
    return false;
  }
  if (command->write.has_value()) {
    possible_.assign(1, *command->write);
  } else {
    CheckRead(n, command->found);
  }
  return true;
}

void KeyClient::CheckRead(int n, Value value) {
  ++reads_;
  const auto match = std::ranges::find(possible_, value);
  if (match != possible_.end()) return void(possible_.erase(possible_.begin(), match));
  world_.Broken(absl::StrCat(kUnsafe, "a read returns a wrong value: ", value, " instead of ", possible_.front(),
                             " at node ", n, ", part ", part_));
}

}  // namespace skein::sim
