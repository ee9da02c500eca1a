#include "bus/ownership/primary_watch.h"

#include <algorithm>

namespace skein::bus {
namespace {

// The shortest wait for an answer after which voters give a primary up is about one tick.
constexpr int64_t kOverdueAnswerMs = 80;
// A primary that takes part in its own failover answers sooner than this.
constexpr int64_t kSilentPrimaryMs = 200;
// An election can still complete this long after the fault that caused it has ended.
constexpr int64_t kFaultRememberedMs = 1000;

// For how long the node has owed an answer without sending anything, beyond its usual delay. The probes of quorum mode
// set only OutLink::asked_ms, and a lost link sets only Node::unanswered_ms.
int64_t AnswerOverdueMs(const Node& node, int64_t now_ms) {
  const int64_t asked_ms = node.out.state == OutLink::kBound ? node.out.asked_ms : node.unanswered_ms;
  return asked_ms == 0 ? 0 : now_ms - std::max(asked_ms, node.direct_ms) - 2 * int64_t{node.out.round_trip_ms};
}

}  // namespace

void PrimaryWatch::OnDataAge(int64_t age_ms, int64_t now_ms) {
  if (age_ms < 0) return;
  data_ms_ = std::max(data_ms_.value_or(INT64_MIN), now_ms - age_ms);
  if (data_ms_ > refused_ms_) refused_ms_.reset();
}

std::optional<PrimaryWatch::Fault> PrimaryWatch::PresentFault(const Node& primary, int64_t now_ms) const {
  const int64_t heard_ms = std::max(primary.direct_ms, data_ms_.value_or(INT64_MIN));
  if (primary.link() == 0) {
    // A process that ends closes its links at once, whereas silence may have begun right after the last message.
    const int64_t closed_ms = std::max(heard_ms, primary.unanswered_ms);
    if (primary.out.refused) return Fault{FailoverCause::kRefused, closed_ms};
    return Fault{primary.no_address ? FailoverCause::kOtherNode : FailoverCause::kSilent, closed_ms};
  }
  const auto stalled_ms = static_cast<int64_t>(std::min<uint64_t>(primary.stalled_ms, INT32_MAX));
  // One late answer does not explain the failover of a primary that has been stalled for longer.
  if (AnswerOverdueMs(primary, now_ms) >= std::max(kOverdueAnswerMs, stalled_ms)) {
    return Fault{FailoverCause::kSilent, heard_ms};
  }
  // Such a primary overstates its stall in order to be replaced at once.
  if (primary.stop_cause.has_value() && primary.stop_cause != FailoverCause::kDisk) {
    return Fault{*primary.stop_cause, primary.direct_ms};
  }
  if (primary.stop_cause.has_value() || primary.has_disk_fault(kPreventsWrites)) {
    const int64_t hung_ms = primary.has_disk_fault(kLogHangs) ? kLogHangMs : 0;
    return Fault{FailoverCause::kDisk, primary.direct_ms - std::max(stalled_ms, hung_ms)};
  }
  if (refused_ms_.has_value()) return Fault{FailoverCause::kRestarted, *refused_ms_};
  if (stalled_ms == 0) return std::nullopt;
  // A stuck loop stops replicating before the primary notices the stall.
  return Fault{FailoverCause::kStalled, std::min(primary.direct_ms - stalled_ms, data_ms_.value_or(INT64_MAX))};
}

void PrimaryWatch::Observe(const Node* primary, int64_t now_ms) {
  if (primary == nullptr) return;
  if (primary->id() != primary_) {
    *this = PrimaryWatch();
    primary_ = primary->id();
    followed_ms_ = now_ms;
  }
  if (primary->self) return;
  std::optional<Fault> fault = PresentFault(*primary, now_ms);
  if (!fault.has_value()) {
    if (!recovered_ms_.has_value()) recovered_ms_ = now_ms;
    if (!primary->fail && now_ms - *recovered_ms_ > kFaultRememberedMs) fault_.reset();
    return;
  }
  if (fault->cause == FailoverCause::kRefused) refused_ms_ = now_ms;
  // A restarted primary looks well between its greeting and its first heartbeat.
  const bool restarted = fault->cause == FailoverCause::kRestarted || fault->cause == FailoverCause::kLostData;
  if (fault_.has_value() && (!recovered_ms_.has_value() || restarted)) {
    fault->since_ms = std::min(fault->since_ms, fault_->since_ms);
  }
  fault_ = fault;
  recovered_ms_.reset();
}

PrimaryWatch::Fault PrimaryWatch::Explain(const Node& primary, int64_t now_ms) const {
  if (primary.self) return fault_.value_or(Fault{FailoverCause::kForgotten, now_ms});
  if (cut_off_) {
    // Every other fault stops replication too, so the port is the cause only if the primary has kept answering.
    const int64_t since_ms = data_ms_.value_or(followed_ms_);
    const bool brief =
        !fault_.has_value() || (fault_->cause == FailoverCause::kSilent &&
                                4 * (recovered_ms_.value_or(now_ms) - fault_->since_ms) < now_ms - since_ms);
    if (brief) return {FailoverCause::kPortUnreachable, since_ms};
  }
  if (fault_.has_value()) return *fault_;
  // Other nodes may have lost contact with a primary that this one still hears.
  int64_t reported_ms = primary.fail ? primary.trouble().fail_ms : now_ms;
  for (const auto& [voter, at_ms] : primary.trouble().reports) reported_ms = std::min<int64_t>(reported_ms, at_ms);
  const bool reported = primary.fail || !primary.trouble().reports.empty();
  return {reported ? FailoverCause::kNoMajority : FailoverCause::kUnusable, reported_ms};
}

Fact PrimaryWatch::Conclude(const Node& primary, int64_t now_ms) {
  if (!primary.self) Observe(&primary, now_ms);
  const Fault fault = Explain(primary, now_ms);
  *this = PrimaryWatch();
  return {.type = Fact::Type::kElected,
          .cause = fault.cause,
          .node = primary.id().Hex(),
          .since_ms = fault.since_ms,
          .responsive = primary.link() != 0 && AnswerOverdueMs(primary, now_ms) < kSilentPrimaryMs};
}

}  // namespace skein::bus
