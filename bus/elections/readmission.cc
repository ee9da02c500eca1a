#include "bus/elections/readmission.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::bus {

void Readmission::Begin() {
  started_ms_ = since_ms_ = now();
  if (*pending_) dirty_.SaveSoon();  // the sign of the restore may be gone at the next start
  if (table_.size() == 1) pending_ = false;
  if (!*pending_) return;
  Note(EventKind::kElection,
       "nodes.conf was restored or copied: this node does not vote until it has compared its view with other nodes");
}

void Readmission::OnRestored() {
  // An agreement earlier in this millisecond does not count either.
  since_ms_ = now() + 1;
  next_ask_ms_ = fruitless_rounds_ = 0;
  pending_ = true;
}

void Readmission::OnTick() {
  if (!*pending_) return;
  // Every node that could rely on a forgotten promise has shown its role.
  if (CountAgreeing(since_ms_) + 1 == table_.size()) return Admit();
  const int64_t expiry_ms = PromisesExpireAt();
  if (now() < expiry_ms) return AskMembers(since_ms_);
  // A voter that agreed earlier may since have completed a majority that includes a forgotten vote.
  AskMembers(expiry_ms);
  std::string unheard = FindUnheard(expiry_ms);
  if (unheard.empty() && agreeing_ != 0) return Admit();
  constexpr int64_t kTimeToAnswerMs = 500;
  if (now() < expiry_ms + kTimeToAnswerMs) return;
  waiting_for_ = std::move(unheard);
}

// Another primary that has dismissed its voters may still need their confirmations.
bool Readmission::HasElections(const Node& primary) const {
  return (!primary.self || electorate_.Voters(&primary) > 1) && !Governed(groups_, primary.record().shard_id);
}

bool Readmission::Agrees(const Node& node, int64_t since_ms) const {
  return !node.self && node.agreement.asked_ms >= since_ms && node.agreement.digest == table_.digest();
}

size_t Readmission::CountAgreeing(int64_t since_ms) const {
  return static_cast<size_t>(
      std::ranges::count_if(table_.all(), [&](const auto& node) { return Agrees(*node, since_ms); }));
}

int64_t Readmission::PromisesExpireAt() const {
  int64_t expiry_ms = since_ms_;
  for (const auto& node : table_.all()) expiry_ms = std::max(expiry_ms, started_ms_ + clock_.LeaseOf(*node));
  return expiry_ms;
}

std::string Readmission::FindUnheard(int64_t since_ms) const {
  bool counted_owners = false;
  for (const auto& primary : table_.all()) {
    if (!primary->owner() || !HasElections(*primary)) continue;
    if (!primary->record().own_electorate && std::exchange(counted_owners, true)) continue;
    if (std::string unheard = FindUnheardOf(*primary, since_ms); !unheard.empty()) return unheard;
  }
  return "";
}

std::string Readmission::FindUnheardOf(const Node& primary, int64_t since_ms) const {
  std::vector<const Node*> missing, missing_voters;
  uint32_t present = 0, remembering = 0;
  for (const auto& node : table_.all()) {
    const bool votes = electorate_.Decides(*node, &primary);
    if (node->self || Agrees(*node, since_ms)) {
      present += votes ? 1 : 0;
      remembering += votes && !node->self && !node->agreement.restored ? 1 : 0;
    } else if (primary.record().own_electorate && !node->record().primary() &&
               node->record().shard_id == primary.record().shard_id) {
      missing.push_back(node.get());  // voters that the primary has since replaced may have elected this replica
    } else if (votes) {
      missing_voters.push_back(node.get());
    }
  }
  // Each majority that this node has been part of contains one of any n - quorum + 1 other voters. If too many of them
  // were restored, all voters together know as much as can be known.
  const uint32_t voters = electorate_.Voters(&primary);
  const bool enough = voters == 1 || remembering > voters - electorate_.Quorum(&primary) || present >= voters;
  if (!enough) missing.insert(missing.end(), missing_voters.begin(), missing_voters.end());
  if (!enough && missing.empty()) return "a voter that it does not know";
  constexpr size_t kMostNames = 5;
  std::vector<std::string> names;
  for (size_t i = 0; i < missing.size() && i <= kMostNames; ++i)
    names.push_back(i < kMostNames ? Name(*missing[i]) : "others");
  return absl::StrJoin(names, ", ");
}

// The ordinary pings compare views too, so these only speed the admission up. They become rare while they do not help.
void Readmission::AskMembers(int64_t since_ms) {
  constexpr int64_t kAskEveryMs = 200;
  constexpr int kMostAtOnce = 64;
  constexpr int kQuickRounds = 10, kMostDoublings = 7;
  if (const size_t agreeing = CountAgreeing(since_ms); std::exchange(agreeing_, agreeing) != agreeing) {
    fruitless_rounds_ = 0;
    next_ask_ms_ = std::min(next_ask_ms_, now() + kAskEveryMs);
  }
  if (now() < next_ask_ms_) return;
  int left = kMostAtOnce;
  for (const auto& node : table_.all()) {
    if (node->self || Agrees(*node, since_ms) || node->out.state != OutLink::kBound || node->ping_sent_ms != 0)
      continue;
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
  waiting_for_ = "";
  promises_.AssumeVotesUpTo(epochs_.current());
  dirty_.SaveSoon();
  dirty_.confirm_now = true;
  Note(EventKind::kElection, "this node has compared its restored view with other nodes, and votes in elections again");
}

}  // namespace skein::bus
