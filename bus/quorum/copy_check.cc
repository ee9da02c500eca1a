#include "bus/quorum/copy_check.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "bus/copies/log_version.h"

namespace skein::bus::quorum {
namespace {

constexpr int kMaxLogs = 1024;
constexpr int64_t kQueryEveryMs = 90;
// A node that is not a member has often been down for long, and must not delay every restart by a node timeout.
constexpr int64_t kAwaitOutsiderMs = 1000;

copies::LogVersion VersionOf(const LogTip& log) { return copies::VersionOfTip(log.reign, log.epoch, log.end); }

bool Includes(const LogTip& log, const LogTip& other) {
  return Compare(VersionOf(other), VersionOf(log)) == copies::Relation::kIncluded;
}

using EncodedLogs = google::protobuf::RepeatedPtrField<proto::CopyState::Log>;

void EncodeLogs(const std::vector<LogTip>& logs, EncodedLogs* out) {
  for (const LogTip& log : logs) {
    proto::CopyState::Log* const added = out->Add();
    added->set_epoch(log.epoch);
    added->set_reign(log.reign);
    added->set_end(log.end);
  }
}

std::vector<LogTip> DecodeLogs(const EncodedLogs& in) {
  std::vector<LogTip> logs;
  for (const proto::CopyState::Log& log : in) logs.push_back({log.epoch(), log.reign(), log.end()});
  return logs;
}

}  // namespace

uint64_t OffsetOf(const std::vector<LogTip>& logs) {
  uint64_t offset = 0;
  for (const LogTip& log : logs) offset += log.end;
  return offset;
}

void Encode(const CopyState& state, proto::CopyState* out) {
  out->set_copy(state.copy);
  out->set_leads_term(state.leads_term);
  out->set_shortened(state.shortened);
  EncodeLogs(state.logs, out->mutable_logs());
  EncodeLogs(state.replaced, out->mutable_replaced());
  out->set_consent_term(state.consent.term);
  out->set_consent_copy(state.consent.copy);
  out->set_restored(state.restored);
}

std::optional<CopyState> Decode(const proto::CopyState& in) {
  if (in.logs_size() > kMaxLogs || in.replaced_size() > kMaxLogs) return std::nullopt;
  return CopyState{.copy = in.copy(),
                   .leads_term = in.leads_term(),
                   .shortened = in.shortened(),
                   .logs = DecodeLogs(in.logs()),
                   .replaced = DecodeLogs(in.replaced()),
                   .consent = {in.consent_term(), in.consent_copy()},
                   .restored = in.restored()};
}

void CopyCheck::OnReport(const CopyReport& report) {
  if (started_ms_ < 0) started_ms_ = cluster_->now_ms();
  if (report.logs.empty() || OffsetOf(report.logs) != OffsetOf(logs_)) progress_ms_ = cluster_->now_ms();
  if (!report.logs.empty()) logs_ = report.logs;
  lost_synced_ = report.shortened;
}

void CopyCheck::OnAnswer(const NodeId& from, CopyState state) {
  if (std::ranges::count(peers_, from) == 0) return;
  // A goal in an earlier reign of the primary could never be reached.
  if (state.leads_term == term_ && !std::ranges::equal(goal_, state.logs, {}, &LogTip::reign, &LogTip::reign)) {
    goal_ = state.logs;
  }
  answers_[from] = {std::move(state), cluster_->now_ms()};
}

void CopyCheck::Verify(uint64_t term) {
  term_ = term;
  verdict_ = Verdict::kVerified;
  verified_in_ = group_;
  stranded_ = false;
  peers_.clear();
  answers_.clear();
  sources_.clear();
}

bool CopyCheck::shortened() const {
  return verdict_ != Verdict::kVerified &&
         (lost_synced_ || (!logs_.empty() && OffsetOf(logs_) < groups_->Committed(group_)));
}

const CopyState* CopyCheck::AnswerOf(const NodeId& peer) const {
  const auto found = answers_.find(peer);
  return found != answers_.end() ? &found->second.state : nullptr;
}

bool CopyCheck::IsIntact(const Member& member) const {
  const CopyState* const theirs = AnswerOf(member.node);
  return theirs != nullptr && theirs->copy == member.copy && !theirs->shortened && !theirs->logs.empty() &&
         OffsetOf(theirs->logs) >= groups_->Committed(group_);
}

bool CopyCheck::HasAllOf(const Member& member) const {
  return IsIntact(member) && std::ranges::equal(logs_, AnswerOf(member.node)->logs, Includes);
}

std::vector<NodeId> CopyCheck::Tend(const Configuration& newest, const NodeId& self, bool cut_off) {
  const int64_t now = cluster_->now_ms();
  group_ = newest.group;
  // A node that was rolled back may have caught up with a primary that had already been replaced.
  if (std::exchange(term_, newest.term) != newest.term) {
    verdict_ = Verdict::kComparing;
    goal_.clear();
    term_ms_ = next_query_ms_ = now;
  }
  if (!goal_.empty() && std::ranges::equal(logs_, goal_, Includes)) Verify(term_);
  if (verdict_ == Verdict::kVerified) return {};

  const bool unreachable = (cut_off && now - term_ms_ > cluster_->timeout_ms() / 2) ||
                           cluster_->ResponseOf(newest.primary) == Response::kNone ||
                           cluster_->SeeksSuccessor(newest.primary);
  stranded_ = unreachable && verified_in_ == group_ && newest.primary != self;
  const bool queries = now >= next_query_ms_;
  if (queries) {
    next_query_ms_ = now + kQueryEveryMs;
    peers_ = cluster_->NodesOf(group_);
    std::erase(peers_, self);
  }
  std::erase_if(answers_, [&](const auto& entry) {
    return now - entry.second.at_ms > cluster_->timeout_ms() || !cluster_->InGroup(entry.first, group_);
  });
  sources_.clear();
  const auto primary = answers_.find(newest.primary);
  const bool led = primary != answers_.end() && primary->second.state.leads_term == term_ &&
                   !HasFailed(newest.primary) && !cluster_->SeeksSuccessor(newest.primary);
  if (led) {
    progress_ms_ = now;
  } else {
    ChooseSources(newest);
  }
  if (led || !sources_.empty() ||
      std::ranges::any_of(peers_, [&](const NodeId& peer) { return Awaits(newest, peer); })) {
    verdict_ = Verdict::kComparing;
  } else {
    verdict_ = shortened() ? Verdict::kShortened : Verdict::kBest;
  }
  return queries ? peers_ : std::vector<NodeId>();
}

// An unfit node may be unable to send what it has. It gets a node timeout for that, like a node that is down.
bool CopyCheck::IsPassedOver(const NodeId& peer) const {
  const bool unfit = cluster_->HandicapsOf(peer) != 0;
  if (stranded_) return unfit || cluster_->ResponseOf(peer) == Response::kNone;
  return unfit && !shortened() && cluster_->now_ms() - progress_ms_ >= cluster_->timeout_ms();
}

bool CopyCheck::Awaits(const Configuration& newest, const NodeId& peer) const {
  const int64_t running_ms = cluster_->now_ms() - started_ms_;
  const bool early = running_ms < cluster_->timeout_ms();
  if (IsPassedOver(peer)) return false;
  if (const auto found = answers_.find(peer); found != answers_.end()) {
    return early && found->second.state.logs.empty() && newest.HasMember({peer, found->second.state.copy});
  }
  if (std::ranges::count(newest.members, peer, &Member::node) == 0) return early && running_ms < kAwaitOutsiderMs;
  return early || !cluster_->Suspected(peer);
}

void CopyCheck::ChooseSources(const Configuration& newest) {
  source_ends_.assign(logs_.size(), 0);
  std::vector<NodeId> nodes;
  std::vector<std::vector<copies::Offer>> offers(logs_.size());  // by storage shard, then like `nodes`
  for (const auto& [node, answer] : answers_) {
    const CopyState& theirs = answer.state;
    // A failed primary is usually ahead by records that it could not send.
    if (theirs.logs.size() != logs_.size() || (theirs.leads_term != 0 && HasFailed(node)) || IsPassedOver(node))
      continue;
    // Only a member's later reign is known to be this group's. A divergent log cannot fetch it, and then that member
    // stands instead, so it must be intact and must not wait for this node in turn.
    const bool successor =
        newest.HasMember({node, theirs.copy}) && IsIntact({node, theirs.copy}) &&
        std::ranges::equal(theirs.logs, logs_, std::greater_equal<>(), &LogTip::epoch, &LogTip::epoch);
    nodes.push_back(node);
    for (size_t i = 0; i < logs_.size(); ++i) {
      // A member's log supersedes an empty one, even if its reign is the group's first and has epoch 0.
      LogTip tip = theirs.logs[i];
      if (logs_[i].end == 0 && tip.end != 0) tip.epoch = std::max<uint64_t>(tip.epoch, 1);
      offers[i].push_back({VersionOf(tip), successor});
    }
  }
  for (size_t i = 0; i < logs_.size(); ++i) {
    if (const std::optional<size_t> best = ChooseSource(VersionOf(logs_[i]), offers[i])) {
      sources_.resize(logs_.size());
      sources_[i] = nodes[*best];
      source_ends_[i] = answers_.at(nodes[*best]).state.logs[i].end;
    }
  }
}

}  // namespace skein::bus::quorum
