#include "bus/gossip/failure_detector.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {
constexpr size_t kReportsKept = 64;  // of a node that has failed
constexpr int64_t kGatherMs = 50;    // the shortest time between two messages about failures to the same nodes
constexpr size_t kTellAtOnce = 16;   // members up to which a failure is told by everyone who finds it
constexpr size_t kMaxIdsInMessage = 4096;
constexpr int32_t kMaxHealth = 8;     // triples the time after which others are suspected
constexpr int32_t kMaxDeaf = 4;       // of it by unanswered probes alone: the others may really be gone
constexpr int64_t kLateTickMs = 300;  // ticks come every 100 ms

// The primary whose electorate may say that `node` has failed; null: all voters. One that decides about itself alone
// cannot be replaced, so nothing but what people see depends on this: it may have died while it was joining.
const Node* Judged(const Node& node) {
  const Record& r = node.record();
  return node.owner() && !(r.own_electorate && r.witnesses.empty()) ? &node : nullptr;
}
}  // namespace

// Signs of life are the node's own messages, and what others say of it from before it began to owe us an answer: what
// only some can reach must still be found out by those who cannot.
bool FailureDetector::Silent(const Node& node) const {
  if (node.unanswered_ms == 0) return false;
  const int64_t now = clock_.now();
  // In a large cluster a dial can wait long for its turn, and says nothing about the node until it has failed.
  const bool untested = pace_->Many() && node.out.state == OutLink::kDialing;
  const int64_t life = std::max(node.direct_ms, std::min(table_->heard_ms(node), untested ? now : node.unanswered_ms));
  return now - life > Patience() && now - node.unanswered_ms >= clock_.timeout() / 4;
}

// Under write-commit quorum, a primary needs no majority of the primaries, so their reports do not show that it has
// stopped. It has failed only if no node hears from it, or if it says so itself.
bool FailureDetector::ServesOthers(const Node& node) const {
  const quorum::ConfigurationPtr& configuration = node.record().configuration;
  return node.owner() && configuration != nullptr && !configuration->ended &&
         node.stalled_ms < static_cast<uint64_t>(clock_.timeout()) &&
         clock_.now() - table_->heard_ms(node) <= clock_.timeout();
}

// A partition may heal in part. One sign of life does not show that: a node that starts reports all members as heard.
void FailureDetector::ReviewFailure(Node* node) {
  Trouble& trouble = node->change_trouble();
  if (!ServesOthers(*node)) trouble.unheard_ms = clock_.now();
  if (table_->heard_ms(*node) - std::max(trouble.fail_ms, trouble.unheard_ms) <= clock_.timeout()) return;
  table_->SetFailed(node, false);
  out_->Note(EventKind::kReturn, absl::StrCat("node ", Name(*node), " is reachable for other nodes: no longer failed"));
}

void FailureDetector::Watch(Node* node) {
  if (node->watched || node->pfail || node->unanswered_ms == 0) return;
  if (clock_.now() - node->unanswered_ms < clock_.timeout() / 4) return;
  node->watched = true;
  watched_.push_back(node->index);
}

void FailureDetector::CheckWatched() {
  for (size_t i = watched_.size(); i-- > 0;) {
    Node* node = table_->At(watched_[i]);
    if (node != nullptr && node->watched && node->unanswered_ms != 0 && !node->pfail) Check(node);
    if (node != nullptr && node->watched && node->unanswered_ms != 0 && !node->pfail) continue;
    if (node != nullptr) node->watched = false;
    watched_[i] = watched_.back();
    watched_.pop_back();
  }
}

void FailureDetector::Check(Node* node) {
  const bool stalled = node->stalled_ms >= static_cast<uint64_t>(clock_.timeout()) && node->record().primary();
  const int64_t now = clock_.now();
  if (!node->pfail) {
    if (stalled) {
      Suspect(node, absl::StrCat("its data plane has been stalled for ", node->stalled_ms, " ms"));
    } else if (Silent(*node)) {
      Suspect(node, absl::StrCat("silent for ", now - std::max(node->direct_ms, table_->heard_ms(*node)), " ms"));
    }
    return;
  }
  if (now - node->trouble().reported_ms > clock_.timeout() / 2) Report(node, false);
  node->fail ? ReviewFailure(node) : TryFail(node);
}

void FailureDetector::Suspect(Node* node, const std::string& why) {
  table_->SetSuspected(node, true);
  pace_->Stir(*node);
  out_->Note(EventKind::kSuspect, absl::StrCat("node ", Name(*node), " is possibly failing: ", why));
  Report(node, false);
  TryFail(node);
}

// It spoke. A stalled data plane speaks too.
void FailureDetector::Returned(Node* node) {
  if (node->stalled_ms >= static_cast<uint64_t>(clock_.timeout()) && node->record().primary()) return;
  if (node->pfail) Clear(node);
  if (!node->fail) return;
  // A primary that replicas may be replacing at this moment stays failed for a while.
  bool contested = false;
  // A configuration needs no such protection.
  const quorum::ConfigurationPtr& configuration = node->record().configuration;
  if (node->owner() && (configuration == nullptr || configuration->ended)) {
    for (const auto& other : table_->all()) contested |= other->record().primary_id == node->id() && !other->fail;
  }
  if (contested && clock_.now() - node->trouble().fail_ms <= 2 * clock_.timeout()) return;
  table_->SetFailed(node, false);
  node->ForgetTrouble();
  out_->Note(EventKind::kReturn, absl::StrCat("node ", Name(*node), " is reachable again: no longer failed"));
}

void FailureDetector::Clear(Node* node) {
  table_->SetSuspected(node, false);
  node->unanswered_ms = 0;
  out_->Note(EventKind::kReturn, absl::StrCat("node ", Name(*node), " answers again"));
  Report(node, true);
}

// What voters say counts, for a while. It also makes us look for ourselves.
Node* FailureDetector::TakeReport(const Node& from, std::string_view bytes) {
  const auto id = NodeId::FromBytes(bytes);
  Node* node = id ? table_->Find(*id) : nullptr;
  if (node == nullptr || node->self || node == &from || !from.voter) return nullptr;
  // What has been decided needs no further reports; with many voters they would be much to keep.
  if (node->fail && node->trouble().reports.size() >= kReportsKept) return nullptr;
  node->change_trouble().reports.Set(from.index, clock_.now());
  if (!node->pfail) return node->ping_sent_ms == 0 ? node : nullptr;
  if (!node->fail) TryFail(node);
  return nullptr;
}

void FailureDetector::TakeCleared(const Node& from, std::string_view bytes) {
  const auto id = NodeId::FromBytes(bytes);
  if (Node* node = id ? table_->Find(*id) : nullptr; node != nullptr && node->troubled()) {
    node->change_trouble().reports.Erase(from.index);
  }
}

uint32_t FailureDetector::CountReports(Node* node) {
  const Node* primary = Judged(*node);
  if (!node->troubled()) return 0;
  node->change_trouble().reports.EraseIf([&](VoterReports::Report report) {
    const Node* const reporter = table_->At(report.voter);
    return reporter == nullptr || !electorate_->Decides(*reporter, primary) ||
           clock_.now() - report.at_ms > 2 * clock_.timeout();
  });
  return static_cast<uint32_t>(node->trouble().reports.size());
}

void FailureDetector::Remove(const Node& node) {
  // A new member may get its index.
  for (const auto& other : table_->all()) {
    if (other->troubled()) other->change_trouble().reports.Erase(node.index);
  }
}

void FailureDetector::TryFail(Node* node) {
  if (!node->pfail || node->fail || ServesOthers(*node)) return;
  const Node* primary = Judged(*node);
  const uint32_t voters = electorate_->Voters(primary), quorum = electorate_->Quorum(primary);
  // With many voters most reports come before there can be enough of them.
  if (node->trouble().reports.size() + 1 < quorum) return;
  const uint32_t agree = CountReports(node) + (electorate_->Decides(*table_->self(), primary) ? 1 : 0);
  if (agree < quorum || voters == 0) return;
  Fail(node, absl::StrCat(agree, " of ", voters, " voters agree"));
  say_failed_.push_back(node->id());
}

void FailureDetector::Fail(Node* node, const std::string& why) {
  if (node->fail) return;
  table_->SetFailed(node, true);
  table_->SetSuspected(node, true);
  pace_->Stir(*node);
  node->change_trouble().fail_ms = clock_.now();
  if (node->trouble().reports.size() > kReportsKept) node->change_trouble().reports = {};
  out_->Note(EventKind::kFail, absl::StrCat("node ", Name(*node), " has failed: ", why));
}

void FailureDetector::TakeFailed(const Node& from, std::string_view bytes) {
  const auto id = NodeId::FromBytes(bytes);
  Node* node = id ? table_->Find(*id) : nullptr;
  if (node == nullptr || node == &from) return;
  if (node->self) {
    out_->Note(EventKind::kFail, absl::StrCat("node ", Name(from), " says that this node has failed"));
    return;
  }
  std::erase(say_failed_, node->id());  // somebody else is telling everyone
  Fail(node, absl::StrCat("told by ", Name(from)));
}

// To be told to the voters, if this node is one.
void FailureDetector::Report(Node* suspect, bool cleared) {
  suspect->change_trouble().reported_ms = clock_.now();
  if (!table_->self()->voter) return;
  std::vector<NodeId>& say = cleared ? say_cleared_ : say_suspect_;
  std::erase(cleared ? say_suspect_ : say_cleared_, suspect->id());
  if (std::find(say.begin(), say.end(), suspect->id()) == say.end()) say.push_back(suspect->id());
}

// One message to each voter, and to the replicas of those that are suspected: they must know as soon as anybody that
// their primary has failed.
void FailureDetector::SendReports() {
  if ((say_suspect_.empty() && say_cleared_.empty()) || clock_.now() - last_report_ms_ < kGatherMs) return;
  last_report_ms_ = clock_.now();
  auto m = std::make_shared<proto::BusMessage>();
  proto::Suspicions* s = m->mutable_suspicions();
  auto take = [&](std::vector<NodeId>* say, auto add) {
    size_t n = std::min(say->size(), kMaxIdsInMessage);
    for (size_t i = 0; i < n; ++i) add()->assign((*say)[i].Bytes());
    say->erase(say->begin(), say->begin() + static_cast<std::ptrdiff_t>(n));
  };
  std::vector<NodeId> suspects = say_suspect_;
  std::ranges::sort(suspects);
  take(&say_suspect_, [&] { return s->add_suspect(); });
  take(&say_cleared_, [&] { return s->add_cleared(); });
  for (const auto& node : table_->all()) {
    if (node->self) continue;
    const bool replica = !node->record().primary() && std::ranges::binary_search(suspects, node->record().primary_id);
    if (node->voter || replica) out_->SendTo(*node, m);
  }
}

// In large clusters all voters find out at about the same time: the first whose tick comes tells everyone, which spares
// the others.
void FailureDetector::SendFailed(bool tick) {
  if (say_failed_.empty() || clock_.now() - last_failed_ms_ < kGatherMs) return;
  if (!tick && table_->size() > kTellAtOnce) return;
  last_failed_ms_ = clock_.now();
  auto m = std::make_shared<proto::BusMessage>();
  for (const NodeId& id : say_failed_) m->mutable_failed()->add_id(id.Bytes());
  say_failed_.clear();
  for (const auto& other : table_->all()) {
    if (!other->self) out_->SendTo(*other, m);
  }
}

void FailureDetector::ForgetReports() {
  say_suspect_.clear();
  say_cleared_.clear();
  say_failed_.clear();
}

bool FailureDetector::Calm() const {
  return health_ == 0 && watched_.empty() && say_suspect_.empty() && say_cleared_.empty() && say_failed_.empty();
}

// A node that is late itself, or to which nearly nobody answers, has reason to doubt its own judgement before that of
// others: it waits longer before it suspects them. Each eighth of the timeout one step up or down.
void FailureDetector::CheckOwnHealth(int64_t gap_ms, uint64_t stalled_ms) {
  const int64_t now = clock_.now(), timeout = clock_.timeout();
  const int32_t before = health_;
  if (gap_ms > kLateTickMs) health_ = std::min(kMaxHealth, health_ + (gap_ms > timeout / 4 ? 2 : 1));
  if (gap_ms > kLateTickMs) next_health_ms_ = now + timeout / 4;
  if (now >= next_health_ms_) {
    next_health_ms_ = now + std::max<int64_t>(1, timeout / 8);
    const size_t others = table_->size() - 1;
    const bool deaf = watched_.size() >= 3 && watched_.size() * 4 > others * 3;
    const bool stalled = stalled_ms >= static_cast<uint64_t>(timeout / 4);
    if (stalled) {
      health_ = std::min(kMaxHealth, health_ + 1);
    } else if (deaf) {
      health_ = std::max(health_, std::min(kMaxDeaf, health_ + 1));
    } else if (health_ > 0) {
      --health_;
    }
  }
  if (before == 0 && health_ > 0) {
    out_->Note(EventKind::kState, "this node is running slowly, so it waits longer before it suspects others");
  }
}

void FailureDetector::Heard(Node* node) {
  table_->heard_ms(*node) = node->direct_ms = clock_.now();
  node->out.refused = false;
  if (node->pfail || node->fail) Returned(node);
}

void FailureDetector::On(uint64_t request, const CountFailureReportsCommand& c) {
  Node* node = table_->FindHex(c.id);
  if (node == nullptr) return out_->Fail(request, absl::StrCat("ERR Unknown node ", c.id));
  out_->ReplyInteger(request, CountReports(node));
}

}  // namespace skein::bus
