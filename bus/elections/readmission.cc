#include "bus/elections/readmission.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::bus {

void Readmission::Begin() {
  started_ms_ = since_ms_ = now();
  dirty_.vote |= pending_;  // the sign of the restore may be gone at the next start
  if (table_.size() == 1) pending_ = false;
  if (!pending_) return;
  Note(EventKind::kElection,
       "nodes.conf was restored or copied: this node does not vote until it has compared its view with other nodes");
}

void Readmission::OnRestored() {
  // An agreement earlier in this millisecond does not count either.
  since_ms_ = now() + 1;
  next_ask_ms_ = fruitless_rounds_ = 0;
  pending_ = dirty_.state = dirty_.lease = dirty_.check_state = true;
}

void Readmission::OnTick() {
  if (!pending_) return;
  const auto agreeing =
      static_cast<size_t>(std::ranges::count_if(table_.all(), [this](const auto& node) { return Agrees(*node); }));
  // Every node that could rely on a forgotten promise has shown its role.
  if (agreeing + 1 == table_.size()) return Admit();
  AskMembers(agreeing);
  if (!EarlierPromisesExpired()) return;
  const Node* const primary = FindUnheardElectorate();
  if (primary == nullptr && agreeing != 0) return Admit();
  std::string text = primary != nullptr ? DescribeWait(*primary) : "";
  dirty_.publish |= text != waiting_for_;
  waiting_for_ = std::move(text);
}

bool Readmission::HasElections(const Node& primary) const {
  return electorate_.Voters(&primary) > 1 && !Governed(groups_, primary.record().shard_id);
}

bool Readmission::EarlierPromisesExpired() const {
  return std::ranges::all_of(table_.all(),
                             [this](const auto& node) { return now() >= started_ms_ + clock_.LeaseOf(*node); });
}

// Each majority that this node has been part of contains one of any n - quorum + 1 other voters.
const Node* Readmission::FindUnheardElectorate() const {
  bool counted_owners = false;
  for (const auto& primary : table_.all()) {
    if (!primary->owner() || !HasElections(*primary)) continue;
    if (!primary->record().own_electorate && std::exchange(counted_owners, true)) continue;
    const auto heard = std::ranges::count_if(
        table_.all(), [&](const auto& node) { return Agrees(*node) && electorate_.Decides(*node, primary.get()); });
    if (heard <= int64_t{electorate_.Voters(primary.get()) - electorate_.Quorum(primary.get())}) return primary.get();
  }
  return nullptr;
}

std::string Readmission::DescribeWait(const Node& primary) const {
  constexpr size_t kMostNames = 5;
  std::vector<std::string> names;
  for (const auto& node : table_.all()) {
    if (node->self || Agrees(*node) || !electorate_.Decides(*node, &primary)) continue;
    names.push_back(names.size() < kMostNames ? Name(*node) : "others");
    if (names.size() > kMostNames) break;
  }
  return names.empty() ? "a voter that it does not know" : absl::StrJoin(names, ", ");
}

// The ordinary pings compare views too, so these only speed the admission up. They become rare while they do not help.
void Readmission::AskMembers(size_t agreeing) {
  constexpr int64_t kAskEveryMs = 200;
  constexpr int kMostAtOnce = 64;
  constexpr int kQuickRounds = 10, kMostDoublings = 7;
  if (std::exchange(agreeing_, agreeing) != agreeing) {
    fruitless_rounds_ = 0;
    next_ask_ms_ = std::min(next_ask_ms_, now() + kAskEveryMs);
  }
  if (now() < next_ask_ms_) return;
  int left = kMostAtOnce;
  for (const auto& node : table_.all()) {
    if (node->self || Agrees(*node) || node->out.state != OutLink::kBound || node->ping_sent_ms != 0) continue;
    pinger_.Ping(node.get(), Tell::kDigest);
    if (--left == 0) break;
  }
  // Waiting for members that are down does not count, so they are asked promptly when they return.
  if (left != kMostAtOnce) fruitless_rounds_ = std::min(fruitless_rounds_ + 1, kQuickRounds + kMostDoublings);
  next_ask_ms_ = now() + (kAskEveryMs << std::max(0, fruitless_rounds_ - kQuickRounds));
}

// The write that clears the flag also saves the records that this node has learned.
void Readmission::Admit() {
  pending_ = false;
  waiting_for_.clear();
  promises_.AssumeVotesUpTo(epochs_.current());
  dirty_.vote = dirty_.lease = dirty_.check_state = dirty_.publish = dirty_.confirm_now = true;
  Note(EventKind::kElection, "this node has compared its restored view with other nodes, and votes in elections again");
}

}  // namespace skein::bus
