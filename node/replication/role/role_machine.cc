#include "node/replication/role/role_machine.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"

namespace skein::node::role {
namespace {

using Cause = Promote::Cause;

// After a failed promotion, for example on a full disk.
constexpr int64_t kRetryMs = 1000;

}  // namespace

std::optional<std::string> Role::FollowedId(bool governed) const {
  if (primary.has_value()) return primary->id;
  if (following() && !predecessor.empty()) return predecessor;
  // A governed node waits for an election, and another copy may need its history in order to be repaired from it.
  return !following() || restarted || governed ? std::optional<std::string>("") : std::nullopt;
}

RoleMachine::RoleMachine(bool following, bool restarted)
    : role_{.phase = following ? Phase::kReplica : Phase::kPrimary, .restarted = restarted} {}

void RoleMachine::Handle(const Event& event, Step& step) {
  std::visit([&](const auto& specific) { On(specific, step); }, event);
  if (recovery_.has_value() && detached_ && recovery_->Advance(*topology_, step)) {
    had_live_source_ = recovery_->had_live_source();
    OpenReigns(step);
  }
  role_.fetching = recovery_.has_value() && recovery_->fetching();
  CheckInvariants();
}

void RoleMachine::CheckInvariants() const {
  const Phase phase = role_.phase;
  CHECK(phase == Phase::kReplica || !role_.primary.has_value());
  CHECK_EQ(phase == Phase::kRecovering, recovery_.has_value());
  CHECK_EQ(phase == Phase::kRepairing, !repair_sources_.empty());
  // A primary that is elected again stays in kPrimary while it begins new reigns.
  CHECK(phase == Phase::kPrimary ||
        promotion_.has_value() == (phase == Phase::kRecovering || phase == Phase::kPromoting));
  CHECK(!promotion_.has_value() || !retry_.has_value());
  CHECK(role_.following() || (!role_.restarted && !role_.reshaping));
}

void RoleMachine::Enter(Phase phase) {
  role_.phase = phase;
  role_.primary.reset();
  recovery_.reset();
  repair_sources_.clear();
  detached_ = reigns_begun_ = false;
  ++turn_;
}

// ---- The topology

void RoleMachine::On(const TopologyChanged& event, Step& step) {
  const bool reconnects = topology_ != nullptr && topology_->quorum.reconnects != event.topology->quorum.reconnects;
  if (reconnects && role_.primary.has_value()) On(Follow{*role_.primary, /*restart=*/true}, step);
  // An election that was won before a restart has waited for the addresses of the other replicas.
  if (std::exchange(topology_, event.topology) == nullptr && retry_.has_value()) On(Promote(*retry_), step);
  ObeyTopology(step);
}

const bus::TopologyNode* RoleMachine::PrimaryInTopology() const {
  if (topology_ == nullptr || topology_->me().primary) return nullptr;
  const bus::NodeIndex index = topology_->me().primary_index;
  return index != 0 && index < topology_->nodes.size() ? &topology_->nodes[index] : nullptr;
}

void RoleMachine::ObeyTopology(Step& step) {
  if (topology_ == nullptr) return;
  const bus::QuorumStatus& quorum = topology_->quorum;
  const bus::TopologyNode* const primary = PrimaryInTopology();
  const bool leads = topology_->me().primary && (role_.restarted || !quorum.governed || quorum.leading);
  if (retry_.has_value() &&
      (retry_->cause == Cause::kTopology ? !leads : primary != nullptr && primary->config_epoch >= retry_->epoch)) {
    retry_.reset();
  }
  if (Repair(step)) return;
  if (topology_->me().primary) role_.predecessor.clear();
  if (leads && role_.following() && !promotion_.has_value() && !retry_.has_value()) {
    return On(
        Promote{role_.restarted ? 0 : topology_->current_epoch, Cause::kTopology, role_.restarted || !quorum.governed},
        step);
  }
  // The topology shows a victory only some time after the promotion.
  if (primary == nullptr || (promotion_.has_value() && promotion_->cause != Cause::kTopology) ||
      (primary->id() == role_.predecessor && primary->config_epoch <= epoch_)) {
    return;
  }
  if (std::optional<Upstream> upstream = UpstreamOf(*primary, step.settings.tls_replication)) {
    upstream->term = quorum.term;
    upstream->copy = quorum.copy;
    On(Follow{*std::move(upstream)}, step);
  }
}

bool RoleMachine::Repair(Step& step) {
  if (!role_.following() || promotion_.has_value() || role_.restarted || role_.reshaping) return false;
  Sources sources;
  for (const auto& [id, end] : topology_->quorum.repair_from) {
    const bus::TopologyNode* const node = topology_->Find(id);
    const auto peer = node == nullptr ? std::nullopt : UpstreamOf(*node, step.settings.tls_replication);
    sources.push_back(peer.has_value() ? std::optional(Source{.peer = *peer, .end = end}) : std::nullopt);
  }
  if (!sources.empty() && sources.size() != step.copy->Logs().size()) sources.clear();
  if (sources != repair_sources_) {
    Enter(sources.empty() ? Phase::kReplica : Phase::kRepairing);
    repair_sources_ = std::move(sources);
    step.effects.emplace_back(Detach{turn_});
  }
  return !repair_sources_.empty();
}

// ---- Following

void RoleMachine::On(const Follow& event, Step& step) {
  const Upstream& primary = event.primary;
  if (role_.primary == primary && !event.restart) return;
  step.Log(Note::Level::kInfo, absl::StrCat("replica of ", primary.host, ":", primary.port,
                                            primary.id.empty() ? "" : " (" + primary.id + ")"));
  const bool same_node = role_.primary.has_value() && !primary.id.empty() && role_.primary->id == primary.id;
  role_.demoted |= !role_.following();
  role_.restarted = false;
  role_.predecessor.clear();
  Enter(Phase::kReplica);
  role_.primary = primary;
  step.effects.emplace_back(Detach{.turn = turn_, .new_primary = !same_node});
  EndPromotion(absl::AbortedError("it follows another node instead"), step);
}

void RoleMachine::On(const Detached& event, Step& step) {
  if (event.turn != turn_ || role_.reshaping) return;
  detached_ = true;
  if (role_.primary.has_value()) step.effects.emplace_back(Connect{*role_.primary});
  if (recovery_.has_value()) recovery_->Start(*topology_, step);
  if (repair_sources_.empty()) return;
  step.Log(Note::Level::kInfo, "fetching missing records from the other copies");
  step.effects.emplace_back(Fetch{repair_sources_});
}

bool RoleMachine::AdoptsShapeOf(const Upstream& peer, const CopyView& copy) const {
  if (!role_.restarted) return role_.primary == peer;
  const auto empty = [](const LocalLog& log) { return log.version.empty(); };
  return recovery_.has_value() && !role_.fetching && std::ranges::all_of(copy.Logs(), empty);
}

void RoleMachine::On(const Reshaping& event, Step& step) {
  role_.reshaping = event.active;
  detached_ = false;
  On(Detached{++turn_}, step);
  ObeyTopology(step);
}

// ---- Becoming a primary

void RoleMachine::On(const Promote& event, Step& step) {
  if (!role_.following() && !promotion_.has_value() && epoch_ == event.epoch) {
    step.effects.emplace_back(PromotionEnded{event, absl::OkStatus()});
    return;
  }
  // The agreement of a primary that has lost its data says nothing about the other replicas.
  const bool elected = event.cause == Cause::kElection;
  const bool may_lack_writes = event.recover || (elected && step.copy->holds_last_copy());
  const bool recover =
      role_.following() && (may_lack_writes || (elected && topology_ != nullptr && topology_->quorum.governed));
  const bool repeated = promotion_.has_value() && promotion_->epoch == event.epoch;
  const bool continues = recovery_.has_value() ? recover : repeated;
  if (!continues) {
    absl::Status ready = step.copy->CheckComplete();
    if (recover && topology_ == nullptr) ready.Update(absl::UnavailableError("it has not joined the cluster yet"));
    if (!ready.ok()) return FailPromotion(event, ready, step);
  }
  if (!repeated) EndPromotion(absl::AbortedError("another epoch was asked for"), step);
  if (!promotion_.has_value() || promotion_->cause != Cause::kElection) promotion_ = event;
  retry_.reset();
  if (continues) return;

  if (const bus::TopologyNode* const primary = PrimaryInTopology()) role_.predecessor = primary->id();
  if (!recover) return OpenReigns(step);
  Enter(Phase::kRecovering);
  using Occasion = LogRecovery::Occasion;
  const Occasion occasion = role_.restarted ? Occasion::kRestart : Occasion::kFailover;
  recovery_.emplace(may_lack_writes ? occasion : Occasion::kQuorumElection, role_.predecessor, &turn_, step);
  if (!recovery_->HasPeers(*topology_, step)) return OpenReigns(step);
  step.effects.emplace_back(Detach{.turn = turn_, .drain = true});
}

void RoleMachine::On(const Answered& event, Step& step) {
  if (event.turn == turn_ && recovery_.has_value()) recovery_->OnAnswer(event, *topology_, step);
}

void RoleMachine::OpenReigns(Step& step) {
  CHECK(promotion_.has_value());
  const uint64_t epoch = promotion_->epoch;
  step.Log(Note::Level::kInfo,
           epoch == 0 ? "becoming a primary" : absl::StrCat("becoming a primary, with epoch ", epoch));
  Enter(role_.following() ? Phase::kPromoting : Phase::kPrimary);
  uint64_t first_epoch = role_.restarted && topology_ != nullptr ? topology_->current_epoch + 1 : 0;
  // A shard that starts again without data must outrank the snapshots of the history that it abandons.
  if (topology_ != nullptr && topology_->quorum.governed && topology_->quorum.copy_kind != bus::CopyKind::kDisk)
    first_epoch = std::max(first_epoch, epoch);
  step.effects.emplace_back(BeginReigns{turn_, epoch, first_epoch, role_.restarted && !had_live_source_});
}

void RoleMachine::On(const ReignsBegun& event, Step& step) {
  if (event.turn != turn_ || !promotion_.has_value()) return;
  if (event.status.ok()) return BeginToServe(step);
  const Promote failed{promotion_->epoch, promotion_->cause, /*recover=*/false};
  promotion_.reset();
  role_.predecessor.clear();
  Enter(role_.following() ? Phase::kReplica : Phase::kPrimary);
  FailPromotion(failed, event.status, step);
  ObeyTopology(step);
}

// The flows are closed and the bus knows of the election, so this node gives no further promise to its predecessor.
void RoleMachine::BeginToServe(Step& step) {
  CHECK(promotion_.has_value());
  reigns_begun_ = true;
  if (step.now_ms < step.promised_until_ms) {
    step.effects.emplace_back(Wake{step.promised_until_ms});
    return;
  }
  epoch_ = promotion_->epoch;
  role_.restarted = false;
  Enter(Phase::kPrimary);
  EndPromotion(absl::OkStatus(), step);
  ObeyTopology(step);
}

void RoleMachine::FailPromotion(const Promote& promotion, const absl::Status& why, Step& step) {
  const bool retries = promotion.cause != Cause::kCommand;
  step.Log(Note::Level::kError,
           absl::StrCat("this node cannot become a primary", retries ? " yet: " : ": ", why.message()));
  step.effects.emplace_back(PromotionEnded{promotion, why});
  if (!retries) return;
  if (promotion_.has_value()) {
    EndPromotion(absl::AbortedError("another epoch was asked for"), step);
    Enter(role_.following() ? Phase::kReplica : Phase::kPrimary);
  }
  retry_ = promotion;
  retry_ms_ = step.now_ms + kRetryMs;
}

void RoleMachine::On(const Tick&, Step& step) {
  if (reigns_begun_) BeginToServe(step);
  if (retry_.has_value() && step.now_ms >= retry_ms_) On(*std::exchange(retry_, std::nullopt), step);
}

void RoleMachine::EndPromotion(const absl::Status& status, Step& step) {
  if (promotion_.has_value()) step.effects.emplace_back(PromotionEnded{*promotion_, status});
  promotion_.reset();
}

}  // namespace skein::node::role
