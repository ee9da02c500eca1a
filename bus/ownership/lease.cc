#include "bus/ownership/lease.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace skein::bus {

void Lease::Load(const proto::NodeState& state, int64_t duration_ms) {
  recorded_ms_ = duration_ms;
  if (const auto replaced = NodeId::FromBytes(state.hold_for())) {
    replaced_ = *replaced;
    held_until_ms_ = state.hold_ms();
  }
}

void Lease::Save(proto::NodeState* state) const {
  if (clock_.now() >= held_until_ms_) return;
  state->set_hold_for(replaced_->Bytes());
  state->set_hold_ms(static_cast<uint32_t>(held_until_ms_ - clock_.now()));
}

void Lease::Begin() {
  if (held_until_ms_ != 0) held_until_ms_ += clock_.now();
}

bool Lease::MayShorten(int64_t ms) const { return over() || until_ms_ - clock_.now() > Length() - Length(ms) + ms / 2; }

bool Lease::SetDuration(int64_t ms) {
  const int64_t before = std::exchange(recorded_ms_, ms);
  if (ms <= before) return false;
  const int64_t longer = Length(ms) - Length(before);
  for (const auto& node : table_->all()) {
    for (int64_t* asked : {&table_->confirmed_ms(*node), &table_->agreed_ms(*node)}) {
      *asked = std::max<int64_t>(0, *asked - longer);
    }
  }
  return true;
}

int64_t Lease::MajorityUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const {
  return AnsweredUntil(others, (count + 1) / 2, when);
}

int64_t Lease::AnsweredUntil(const std::vector<uint16_t>& others, size_t need, const NodeTable::Times& when) const {
  if (need == 0) return INT64_MAX;
  if (need > others.size()) return 0;
  std::vector<int64_t> sent;
  sent.reserve(others.size());
  for (uint16_t place : others) sent.push_back(when[place]);
  std::nth_element(sent.begin(), sent.begin() + static_cast<std::ptrdiff_t>(need - 1), sent.end(),
                   std::greater<int64_t>());
  // None of them suspects us before a timeout has passed since what it answered.
  return sent[need - 1] == 0 ? 0 : sent[need - 1] + Length();
}

int64_t Lease::Count(Terms terms, const NodeTable::Times& confirmed) const {
  const Node& self = *table_->self();
  // Slots that are on their way out are open in the data plane until that has let go of them.
  if (!self.serves_keys()) return terms.closing ? until_ms_ : INT64_MAX;
  if (terms.withheld || Held()) return 0;
  if (self.owner()) return VotersUntil(electorate_->own_voters(), Others(), confirmed);
  // It imports its first slot key by key.
  std::vector<uint16_t> voters;
  bool alone = true;
  for (const auto& node : table_->all()) {
    if (node->self) continue;
    alone &= node->record().shard_id != self.record().shard_id && node->record().primary_id != self.id();
    if (electorate_->Decides(*node, &self)) voters.push_back(node->index);
  }
  if (alone) return INT64_MAX;
  // Among the owners it has no vote of its own yet.
  return VotersUntil(voters, self.record().own_electorate ? Others() : voters.size() + 1, confirmed);
}

int64_t Lease::VotersUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const {
  int64_t until = std::min(MajorityUntil(others, count, when), PastUntil(when));
  // Half of an electorate keeps it from electing, and a majority is still half with one voter more or less.
  if (electorate_->unsettled().size() < 2) return until;
  std::vector<uint16_t> voters = others, unsettled = electorate_->unsettled();
  for (uint16_t place : unsettled) count -= std::erase(voters, place);
  until = std::min(until, AnsweredUntil(voters, count / 2, when));
  // The worst electorates have those of them that have been silent longest.
  std::ranges::sort(unsettled, {}, [&](uint16_t place) { return when[place]; });
  for (uint16_t place : unsettled) {
    voters.push_back(place);
    until = std::min(until, AnsweredUntil(voters, ++count / 2, when));
  }
  return until;
}

int64_t Lease::PastUntil(const NodeTable::Times& confirmed) const {
  int64_t until = INT64_MAX;
  for (const PastElectorate& past : electorate_->past()) {
    std::vector<uint16_t> others;
    for (const NodeId& id : past.others) {
      if (const Node* node = table_->Find(id); node != nullptr) others.push_back(node->index);
    }
    until = std::min(until, MajorityUntil(others, past.others.size(), confirmed));
  }
  return until;
}

bool Lease::Update(Terms terms) {
  if (table_->self()->owner()) {
    vote_until_ms_ = terms.withheld ? 0 : VotersUntil(electorate_->own_voters(), Others(), table_->agreed_ms());
  }
  const int64_t until = Count(terms);
  wanted_ = 0;
  if (until <= clock_.now() && electorate_->Many() && table_->self()->owner()) {
    const std::vector<uint16_t>& voters = electorate_->own_voters();
    const auto counts = [&](uint16_t place) { return table_->confirmed_ms()[place] + Length() > clock_.now(); };
    const auto have = static_cast<uint32_t>(std::count_if(voters.begin(), voters.end(), counts));
    wanted_ = std::max(electorate_->Quorum(table_->self()) - 1, have) - have;
  }
  const bool changed = until != until_ms_;
  until_ms_ = until;
  return changed;
}

bool Lease::Due() {
  if (clock_.now() < next_look_ms_ && !over()) return false;
  const int64_t now = clock_.now(), timeout = renewal_ms();
  // With many voters a look costs their number, and while the lease is long nothing depends on it.
  const int64_t often = electorate_->Few() ? now : now + timeout / 32;
  const int64_t plenty = std::min({until_ms_, vote_until_ms_, now + timeout / 4}) - timeout / 8;
  next_look_ms_ = electorate_->Many() ? std::max(often, plenty) : often;
  return true;
}

void Lease::HoldAfter(const Node& primary, int64_t until_ms) {
  replaced_.Edit() = primary.id();
  held_until_ms_ = until_ms;
}

bool Lease::Held() const {
  if (clock_.now() >= held_until_ms_) return false;
  const Node* replaced = table_->Find(*replaced_);
  return replaced != nullptr && (!replaced->record().claims.empty() || replaced->serves_keys());
}

void Lease::EndHold() {
  if (clock_.now() >= held_until_ms_) replaced_ = NodeId();
}

}  // namespace skein::bus
