#include "bus/quorum/snapshot_restore.h"

#include <algorithm>
#include <utility>

namespace skein::bus::quorum {

void SnapshotRestore::OnReport(const CopyReport& report, bool may_lead) {
  loaded_ = report.loaded;
  may_lead_ = may_lead && saved_term_ != 0;
  as_loaded_ = loaded_ != nullptr && !report.logs.empty() && OffsetOf(report.logs) == loaded_->offset;
}

void SnapshotRestore::OnAnswer(const CopyState& state) {
  if (state.leads_term == 0) return;
  resumed_ = true;
  primary_restored_ = state.restored;
}

void SnapshotRestore::Tend(const Configuration& newest, const Member& self, const CopyCheck& check,
                           uint64_t committed) {
  outranked_ = as_loaded_ && std::ranges::any_of(check.peers(), [&](const NodeId& node) {
                 return check.AnswerOf(node) != nullptr && OffsetOf(check.AnswerOf(node)->logs) > loaded_->offset;
               });
  consent_ = {};
  if (newest.primary == self.node) {
    if (offers()) JudgeOwnFile(newest, self, check, committed);
    if (newest.HasMember(self)) consent_ = {newest.term, ChooseRestorer(check)};
    defers_ = consent_.copy != 0;
    return;
  }
  const CopyState* const primary = check.AnswerOf(newest.primary);
  const bool consents = primary != nullptr && primary->consent.term == newest.term && primary->consent.copy != 0;
  due_ = consents && primary->consent.copy == self.copy;
  defers_ = consents || (primary != nullptr && !primary->replaced.empty());
}

void SnapshotRestore::JudgeOwnFile(const Configuration& newest, const Member& self, const CopyCheck& check,
                                   uint64_t committed) {
  const uint64_t replaced = OffsetOf(loaded_->replaced);
  // A later term usually means that the directory has been rolled back. But the voters may also have completed an
  // election that this node began while it was stopping. An intact member then has nothing beyond the replaced AOF.
  const auto has_nothing_more = [&](const Member& member) {
    return check.IsIntact(member) && OffsetOf(check.AnswerOf(member.node)->logs) <= replaced;
  };
  const auto has_answered = [&](const Member& member) {
    return member.node == self.node || check.AnswerOf(member.node) != nullptr;
  };
  due_ = newest.term == saved_term_ || std::ranges::any_of(newest.members, has_nothing_more);
  const bool decided =
      check.verdict() != CopyCheck::Verdict::kComparing || std::ranges::all_of(newest.members, has_answered);
  if (replaced < committed || (!due_ && decided)) resumed_ = true;
}

uint64_t SnapshotRestore::ChooseRestorer(const CopyCheck& check) const {
  if (!as_loaded_ || resumed_ || check.verdict() != CopyCheck::Verdict::kBest) return 0;
  const auto is_own = [this](const LogTip& write) { return write.end != 0 && write.epoch >= *elected_epoch_; };
  if (elected_epoch_.has_value() && std::ranges::any_of(loaded_->last_writes, is_own)) return 0;
  const auto reaches = [](const LogTip& log, const LogTip& write) {
    return std::pair(log.epoch, log.end) >= std::pair(write.epoch, write.end);
  };
  for (const NodeId& node : check.peers()) {
    const CopyState* const theirs = check.AnswerOf(node);
    if (theirs == nullptr || theirs->replaced.empty()) continue;
    if (std::ranges::equal(theirs->replaced, loaded_->last_writes, reaches)) return theirs->copy;
  }
  return 0;
}

bool SnapshotRestore::Conclude(Role role) {
  resumed_ = true;
  defers_ = false;
  consent_ = {};
  if (std::exchange(concluded_, true) || saved_term_ == 0 || loaded_ == nullptr || !loaded_->placed) return false;
  // An operator may have put the file on every node of the shard.
  if (role == Role::kReplica && primary_restored_) return false;
  const bool keeps = role == Role::kPrimary || (role == Role::kRecoveringPrimary && !outranked_);
  outcome_ = keeps && as_loaded_ ? PlacedSnapshot::kRestored : PlacedSnapshot::kIgnored;
  return true;
}

void SnapshotRestore::Describe(CopyState* state) const {
  if (offers()) state->replaced = loaded_->replaced;
  state->consent = consent_;
  state->restored = outcome_ == PlacedSnapshot::kRestored;
}

}  // namespace skein::bus::quorum
