#include "bus/ownership/promotion.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus {

namespace {
// Clients wait so long for the first confirmations, if the old primary has agreed.
constexpr int64_t kFirstLeaseMs = 5000;
}  // namespace

Promotion::Promotion(NodeTable* table, Promises* promises, VotingRight* right, const Lease* lease, OwnState* own,
                     Dirty* dirty, Epochs* epochs, EngineStats* stats, Clock clock, Outbox* out)
    : table_(table),
      promises_(promises),
      right_(right),
      lease_(lease),
      own_(own),
      dirty_(dirty),
      epochs_(epochs),
      stats_(stats),
      clock_(clock),
      out_(out) {}

void Promotion::Win(const Victory& victory, const Node& primary, const std::string& why) {
  const uint64_t epoch = victory.epoch;
  ++stats_->elections_won;
  if (!primary.self) right_->Won(primary.id());
  won_ = {epoch, victory.asked_ms, victory.agreed, victory.in_sync};
  // Nobody else's: who voted for us in an election that we have lost may have promised to another since.
  for (const auto& node : table_->all()) table_->confirmed_ms(*node) = 0;
  for (const NodeId& id : victory.confirming) {
    if (const Node* voter = table_->Find(id); voter != nullptr && !voter->self) Confirm(*voter);
  }
  own_->Promote(primary.record(), victory.claims, epoch);
  // With its own vote, half of the electorate that has elected it would be a majority.
  const auto voters = static_cast<size_t>(own_->record().witnesses_size());
  if (victory.asked_ms != 0 && voters > primary.record().witnesses.size() && voters % 2 == 0) right_->JoinElectorate();
  epochs_->Observe(epoch);
  epoch_ = epoch;
  asked_epoch_ = 0;
  out_->Add(watch_.Conclude(primary, clock_.now()));
  out_->Note(EventKind::kElection,
             absl::StrCat("takes the place of ", Name(primary), " with epoch ", epoch, ": ", why));
}

// Who has voted for us promises nothing to another of the group for a timeout from then on, so it has confirmed us as
// well; be its vote one of those that we have won by, or later.
void Promotion::Confirm(const Node& voter) {
  int64_t& confirmed = table_->confirmed_ms(voter);
  confirmed = std::max(confirmed, won_.asked_ms);
  dirty_->lease = true;
}

bool Promotion::HoldRecord(uint64_t epoch, std::shared_ptr<const proto::NodeRecord> record) {
  if (epoch == 0 || epoch != *epoch_) return false;
  held_record_ = std::move(record);
  if (asked_epoch_ != *epoch_) out_->Add(PromoteEffect{*epoch_, won_.in_sync});
  asked_epoch_ = *epoch_;
  return true;
}

void Promotion::OnPromoted(uint64_t epoch, Announce announce) {
  if (epoch == 0 || epoch != *epoch_ || held_record_ == nullptr) {
    ++stats_->late_events;
    return;
  }
  epoch_ = asked_epoch_ = 0;
  announce(std::exchange(held_record_, nullptr));
  dirty_->push_to_all = dirty_->confirm_now = true;
  // What its predecessor has confirmed as a voter may still count.
  right_->Promoted(clock_.now());
  if (won_.agreed) won_.hold_until_ms = clock_.now() + std::min(clock_.timeout(), kFirstLeaseMs);
  for (const auto& node : table_->all()) node->lasting = false;
  if (!own_->record().own_electorate()) promises_->InheritFromPredecessor();
  promises_->UnknownBefore(std::max(clock_.now(), lease_->held_until_ms()));
  out_->Note(EventKind::kRole,
             absl::StrCat("primary since epoch ", epoch, ", ", own_->slots().claimed().count(), " slots"));
}

void Promotion::Cancel() {
  epoch_ = asked_epoch_ = 0;
  held_record_ = nullptr;
}

// A hand-over that was agreed is a pause for clients, no error: what they write waits for the winner's first lease.
void Promotion::HoldForLease(bool freezing) {
  if (won_.hold_until_ms == 0) return;
  const bool waits = table_->self()->serves_keys() && lease_->over() && clock_.now() < won_.hold_until_ms;
  if (waits && !won_.holds) {
    out_->Add(FreezeWritesEffect{won_.hold_until_ms});
    ++holds_unanswered_;
  } else if (!waits) {
    if (won_.holds && !freezing) out_->Add(FreezeWritesEffect{0});
    won_.hold_until_ms = 0;
    dirty_->check_state = true;
  }
  won_.holds = waits;
}

bool Promotion::TakeFrozen() {
  if (holds_unanswered_ == 0) return false;
  --holds_unanswered_;
  return true;
}

}  // namespace skein::bus
