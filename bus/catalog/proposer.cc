#include "bus/catalog/proposer.h"

#include <algorithm>
#include <utility>

#include "storage/base/backoff.h"

namespace skein::bus::catalog {
namespace {
// How long another node's round is left undisturbed.
constexpr int64_t kYieldMs = 200;
// The wait for a turn ends at a random time, so that few nodes go ahead together.
constexpr int64_t kLeastTurnWaitMs = kLongestTurnMs + kResendMs, kTurnWaitJitterMs = 1000;
static_assert(kSpreadMs < kLongestTurnMs && kLeastTurnWaitMs + kTurnWaitJitterMs < kRequestTimeoutMs);
constexpr storage::Backoff<uint64_t> kProposalBackoffMs{4, 256};
}  // namespace

void Proposer::Submit(Request request) {
  if (requests_.size() >= kMaxRequests) return request.done(absl::UnavailableError("too many changes are waiting"));
  requests_.push_back({std::move(request), random_->Next(), host_->NowMs(), std::nullopt, ++submitted_});
}

void Proposer::OnStatus(const std::string& from, const Peer& peer) {
  if (!peer.durable || peer.promised != ballot_) return;
  if (phase_ == Phase::kPrepare) promises_[from] = {peer.token, peer.version};
  if (phase_ == Phase::kAccept && peer.version == ballot_) votes_[from] = peer.token;
}

void Proposer::FinishUnchanging() {
  const Ballot chosen = turns_->TakeChosen();
  if (phase_ != Phase::kIdle || chosen.empty() || chosen != acceptor_->state().version) return;
  while (!requests_.empty()) {
    const Pending& pending = requests_.front();
    if (pending.number > ticket_covers_ || pending.proposed_after.has_value()) return;
    const absl::StatusOr<Changes> changes = Evaluate(pending.request);
    if (changes.ok() && !changes->empty()) return;
    Finish(changes.status());
  }
}

void Proposer::Advance(bool tick) {
  WatchAcceptor();
  // A node that is alone finishes a request in one pass.
  for (size_t before = SIZE_MAX; requests_.size() < before;) {
    before = requests_.size();
    if (phase_ == Phase::kIdle) Begin(tick);
    if (phase_ == Phase::kPrepare) Prepare();
    if (phase_ == Phase::kAccept) AwaitVotes();
    if (phase_ == Phase::kSpread) Spread();
  }
  Expire();
}

int64_t Proposer::RoundMs() const { return std::max(kSavesPerRound * turns_->SaveMs(), 2 * lost_round_ms_); }

void Proposer::WatchAcceptor() {
  const Ballot promised = acceptor_->promised(), version = acceptor_->state().version;
  const bool new_promise = std::exchange(seen_promise_, promised) != promised;
  const bool new_version = std::exchange(seen_version_, version) != version;
  if (new_version) progress_ms_ = host_->NowMs();
  if (promised == ballot_ || !(new_promise || new_version)) return;
  not_before_ms_ = host_->NowMs() + (version < promised ? kYieldMs + RoundMs() : 0);
}

void Proposer::Expire() {
  const int64_t now = host_->NowMs(), timeout_ms = kRequestTimeoutMs + 2 * RoundMs();
  if (phase_ != Phase::kIdle && !for_request_ && now - began_ms_ >= timeout_ms) BackOff();
  while (!requests_.empty() && phase_ != Phase::kSpread) {
    const int64_t since = requests_.front().submitted_ms;
    const auto within = [&](int64_t ms) {
      return now < std::min(std::max(since, progress_ms_) + ms, since + kLongestRequestMs);
    };
    if (within(kRequestTimeoutMs)) return;
    const std::string obstacle = electorate_->Obstacle();
    if (obstacle.empty() && within(timeout_ms)) return;
    Fail(obstacle.empty() ? "too few nodes have answered and saved the change" : obstacle);
  }
}

// The search visits every member, so an idle node does not repeat it.
bool Proposer::FindsMaintenance() {
  const std::pair inputs(peers_->revision(), acceptor_->state().version);
  if (!acceptor_->state().empty() && inputs == without_maintenance_) return false;
  if (electorate_->HasMaintenance()) return true;
  without_maintenance_ = inputs;
  return false;
}

void Proposer::Begin(bool tick) {
  for_request_ = !requests_.empty() && !acceptor_->state().empty();
  if (!for_request_ && !(tick && FindsMaintenance())) return;
  if (!electorate_->Obstacle().empty()) return turns_->Release();
  if ((for_request_ && !AwaitTurn()) || host_->NowMs() < not_before_ms_) return;
  turn_ = turns_->turn();
  // Of nodes that begin together, the one that has lost most often wins.
  ballot_ = {std::max(acceptor_->promised(), peers_->highest_promise()).round + 1 + failures_, random_->Next()};
  acceptor_->Promise(ballot_);
  if (!acceptor_->durable().ok()) return;
  phase_ = Phase::kPrepare;
  began_ms_ = host_->NowMs();
  promises_ = {{peers_->own_id(), {acceptor_->saved().token, {}}}};
  SendPrepare({});
}

// Returns whether a round may begin. Turns only avoid collisions, so a request goes ahead without one before it
// expires.
bool Proposer::AwaitTurn() {
  if (!turns_->has_ticket()) {
    ticket_covers_ = submitted_;
    patience_ms_ = kLeastTurnWaitMs + static_cast<int64_t>(random_->Below(kTurnWaitJitterMs));
    turns_->Ask();
  }
  return turns_->turn() != 0 ||
         host_->NowMs() >= std::max(requests_.front().submitted_ms, progress_ms_) + patience_ms_ + RoundMs();
}

void Proposer::SendPrepare(const Voters& promised) {
  next_ms_ = host_->NowMs() + kResendMs;
  proto::CatalogMessage message;
  message.set_prepare(true);
  message.set_wants_status(true);
  peers_->SendToAll(message, [&](const std::string& id, const Peer& peer) {
    const auto found = promised.find(id);
    return found == promised.end() || found->second != peer.token;
  });
}

void Proposer::Prepare() {
  if (std::max(acceptor_->promised(), peers_->highest_promise()) > ballot_) return BackOff();
  const bool every_member = electorate_->NeedsEveryMember();
  Voters promised;
  for (const auto& [id, promise] : promises_) {
    // Members that know exactly each other are the whole cluster.
    const Peer* const peer = peers_->Find(id);
    if (every_member && peer != nullptr && peer->members != peers_->members()) continue;
    // A newer state has to be fetched first.
    if (promise.version <= acceptor_->state().version) promised[id] = promise.token;
  }
  if (electorate_->IsQuorum(promised, every_member)) return Propose(every_member);
  if (host_->NowMs() >= next_ms_) SendPrepare(promised);
}

void Proposer::Propose(bool every_member) {
  const State& state = acceptor_->state();
  proto::CatalogUpdate update;
  std::optional<proto::CatalogCompactUpdate> compact;
  ballot_.Write(update.mutable_version());
  const Electorate::Next next = electorate_->NextVoters(every_member, chosen_ == state.version);
  WriteVoters(next.voters, next.former_voters, &update);
  if (state.empty()) {
    peers_->RefreshContents();
    if (!peers_->Difference().empty() || peers_->contents().libraries == 0) return BackOff();
    WriteChanges(host_->OwnEntries(), &update);
  } else {
    state.version.Write(update.mutable_base());
    update.set_serial(state.serial);
    if (for_request_) AddRequest(&update);
    compact = state.Compact(update);
  }
  if (!acceptor_->Accept(update).ok()) return BackOff();
  phase_ = Phase::kAccept;
  every_member_ = every_member;
  votes_.clear();
  if (acceptor_->durable().ok()) votes_[peers_->own_id()] = acceptor_->saved().token;
  SendUpdate(std::move(update), std::move(compact));
  peers_->ExpectVersion(kResendMs);
}

// If the update is too large, the members get only the status, and fetch the state.
void Proposer::SendUpdate(proto::CatalogUpdate update, std::optional<proto::CatalogCompactUpdate> compact) {
  proto::CatalogMessage message;
  message.set_wants_status(true);
  if (compact.has_value() && compact->ByteSizeLong() <= kMaxPartBytes) {
    *message.mutable_compact_update() = *std::move(compact);
  } else if (update.ByteSizeLong() <= kMaxPartBytes) {
    *message.mutable_update() = std::move(update);
  }
  peers_->SendToAll(message);
}

absl::StatusOr<Changes> Proposer::Evaluate(const Request& request) const {
  const State& state = acceptor_->state();
  const bool repeated = std::ranges::count(state.receipts, request.fingerprint, &Receipt::fingerprint) != 0;
  const absl::StatusOr<Changes> changes = request.change(state.entries, repeated);
  if (!changes.ok()) return changes.status();
  // Repeating a large request that is in doubt then sends next to nothing.
  return WithoutUnchanged(*changes, state.entries);
}

// Even a request that fails or changes nothing writes a new version, which supersedes every round that is in doubt.
void Proposer::AddRequest(proto::CatalogUpdate* update) {
  const State& state = acceptor_->state();
  Pending& pending = requests_.front();
  result_ = absl::OkStatus();
  if (std::ranges::count(state.receipts, pending.id, &Receipt::request) != 0) return;
  if (pending.proposed_after.has_value() && state.serial > *pending.proposed_after + kMaxReceipts) {
    result_ = absl::DeadlineExceededError("too many other changes have overtaken it");
    return;
  }
  const absl::StatusOr<Changes> changes = Evaluate(pending.request);
  if (changes.ok()) WriteChanges(*changes, update);
  result_ = changes.ok() ? state.Check(*update) : changes.status();
  if (!result_.ok()) return update->clear_entries();
  pending.proposed_after = std::min(pending.proposed_after.value_or(state.serial), state.serial);
  update->set_serial(state.serial + 1);
  proto::CatalogUpdate::Receipt* const receipt = update->add_receipts();
  receipt->set_request(pending.id);
  receipt->set_fingerprint(pending.request.fingerprint);
}

void Proposer::AwaitVotes() {
  // A newer state may have other voters.
  if (acceptor_->state().version == ballot_ && electorate_->IsQuorum(votes_, every_member_)) {
    chosen_ = ballot_;
    failures_ = 0;
    phase_ = for_request_ ? Phase::kSpread : Phase::kIdle;
    next_ms_ = host_->NowMs() + kSpreadMs;
  } else if (std::max(acceptor_->promised(), peers_->highest_promise()) > ballot_) {
    BackOff();
  }
}

void Proposer::Spread() {
  const auto behind = [this](const auto& member) {
    const Peer& peer = member.second;
    const bool takes_part = peer.heard ? !peer.off() : acceptor_->state().voters.contains(member.first);
    return peer.reachable && takes_part && peer.version < ballot_;
  };
  if (host_->NowMs() >= next_ms_ || std::ranges::none_of(peers_->all(), behind)) Finish(result_);
}

void Proposer::BackOff() {
  if (for_request_) lost_round_ms_ = std::clamp(host_->NowMs() - began_ms_, lost_round_ms_, kLongestTurnMs);
  phase_ = Phase::kIdle;
  const uint64_t window = kProposalBackoffMs.Delay(failures_) + static_cast<uint64_t>(RoundMs());
  failures_ = std::min<uint32_t>(failures_ + 1, 1000);
  not_before_ms_ = std::max(not_before_ms_, host_->NowMs() + 1 + static_cast<int64_t>(random_->Below(window)));
}

void Proposer::Finish(const absl::Status& status) {
  if (phase_ == Phase::kSpread) {
    peers_->NoteAcknowledged(ballot_);
    turns_->Release(turn_, ballot_);
  } else {
    turns_->Release();
  }
  if (for_request_) phase_ = Phase::kIdle;
  lost_round_ms_ = 0;
  const Request request = std::move(requests_.front().request);
  requests_.pop_front();
  request.done(status);
}

void Proposer::Fail(const std::string& why) {
  Finish(requests_.front().proposed_after.has_value() ? absl::DeadlineExceededError(why) : absl::UnavailableError(why));
}

void Proposer::FailAll(const std::string& why) {
  if (phase_ == Phase::kSpread) Finish(result_);
  while (!requests_.empty()) Fail(why);
}

}  // namespace skein::bus::catalog
