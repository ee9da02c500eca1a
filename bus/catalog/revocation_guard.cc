#include "bus/catalog/revocation_guard.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus::catalog {
namespace {

// The least time without a tick that counts as a pause, unless the node timeout is about as short.
constexpr int64_t kPauseMs = 1000;

bool IsAbsent(const Peer& peer) { return peer.failing && !peer.reachable; }

// A link that is merely being replaced does not count.
bool IsDisconnected(const Peer& peer, int64_t now_ms) { return !peer.reachable && now_ms - peer.lost_ms >= kPauseMs; }

}  // namespace

RevocationGuard::RevocationGuard(Protocol* protocol, Host* host)
    : protocol_(protocol),
      host_(host),
      users_version_(version()),
      returning_(!version().empty()),
      ticked_ms_(host->NowMs()),
      absence_ms_(kPauseMs) {
  for (const auto& [id, token] : protocol->saved().state.voters) uncompared_.insert(id);
}

// A member without a state has its own users, which no change of the catalog revokes.
bool RevocationGuard::Lacks(const std::string& id, const Peer& peer, Ballot wanted) const {
  const Voters& voters = protocol_->saved().state.voters;
  const auto voter = voters.find(id);
  const bool shares = !peer.version.empty() || (voter != voters.end() && peer.MayBe(voter->second));
  return shares && !peer.forgot_us && peer.version < wanted;
}

std::set<std::string> RevocationGuard::Withheld() const {
  std::set<std::string> ids;
  const int64_t now = host_->NowMs();
  for (const auto& [id, peer] : protocol_->peers()) {
    if (uncompared_.contains(id) || (peer.HasBeenAway(now) && Lacks(id, peer, users_version_))) ids.insert(id);
  }
  return ids;
}

// A faster request has had the reports of all reachable members, possibly on the node whose round has answered it.
void RevocationGuard::AwaitMembers(int64_t submitted_ms, Done done) {
  const int64_t now = host_->NowMs();
  replies_.push_back({version(), now - submitted_ms >= kSpreadMs, now + kLongestRequestMs, std::move(done)});
}

void RevocationGuard::Stop(const std::string& why) {
  for (const Reply& reply : std::exchange(replies_, {})) reply.done(absl::DeadlineExceededError(why));
}

void RevocationGuard::Tick(bool serving, int64_t node_timeout_ms) {
  const int64_t now = host_->NowMs();
  if (now >= std::exchange(ticked_ms_, now) + absence_ms_) {
    returning_ = resuming_ = true;
    returned_ms_ = now;
  }
  absence_ms_ = std::max(std::clamp(node_timeout_ms * 3 / 4, 3 * Protocol::kTickMs, kPauseMs), node_timeout_ms / 2);
  std::erase_if(uncompared_, [this](const std::string& id) {
    const auto found = protocol_->peers().find(id);
    if (found == protocol_->peers().end()) return true;
    return found->second.forgot_us || (found->second.heard && found->second.version <= version());
  });
  std::set<std::string> awaited = Withheld();
  TendReplies(&awaited);
  TendReturn(serving, &awaited);
  std::erase_if(awaited, [this](const std::string& id) { return !protocol_->peers().at(id).reachable; });
  if (awaited.empty() || now < probe_ms_) return;
  probe_ms_ = now + kResendMs;
  const std::set<std::string> absent = replies_.empty() ? std::set<std::string>() : replies_.front().absent;
  for (const std::string& id : awaited) protocol_->Probe(id, absent);
}

const Peer* RevocationGuard::FindUnconfirmed(Reply* reply, std::set<std::string>* awaited) {
  const Peer* late = nullptr;
  std::set<std::string> absent;
  for (const auto& [id, peer] : protocol_->peers()) {
    if (!Lacks(id, peer, reply->version)) continue;
    if (IsAbsent(peer) || (!peer.owner && IsDisconnected(peer, ticked_ms_))) {
      absent.insert(id);
      continue;
    }
    reply->thorough |= !peer.reachable || peer.HasBeenAway(ticked_ms_);
    if (!reply->thorough) continue;
    late = &peer;
    awaited->insert(id);
  }
  if (late != nullptr || std::ranges::includes(reply->absent, absent)) return late;
  reply->absent = std::move(absent);
  for (const auto& [id, peer] : protocol_->peers()) reply->answers[id] = peer.answers;
  probe_ms_ = 0;
  return nullptr;
}

// The others may not have noticed yet that those members are absent, and would go on sending them new data.
const Peer* RevocationGuard::FindUninformed(const Reply& reply, std::set<std::string>* awaited) const {
  const Peer* late = nullptr;
  for (const auto& [id, peer] : protocol_->peers()) {
    const auto before = reply.answers.find(id);
    if (before == reply.answers.end() || peer.answers != before->second) continue;
    if (!peer.reachable || peer.forgot_us || peer.version.empty()) continue;
    late = &peer;
    awaited->insert(id);
  }
  return late;
}

void RevocationGuard::TendReplies(std::set<std::string>* awaited) {
  for (; !replies_.empty(); replies_.pop_front()) {
    Reply& reply = replies_.front();
    const Peer* late = FindUnconfirmed(&reply, awaited);
    if (late == nullptr) late = FindUninformed(reply, awaited);
    if (late != nullptr && ticked_ms_ < reply.deadline_ms) return;
    reply.done(late == nullptr ? absl::OkStatus()
                               : absl::DeadlineExceededError(absl::StrCat(late->name(), " has not applied it")));
  }
}

void RevocationGuard::TendReturn(bool serving, std::set<std::string>* awaited) {
  if (serving && !returning_) return;
  const State& state = protocol_->saved().state;
  // Together with this node, that many voters include one of every majority.
  const size_t witnesses = state.voters.empty() ? 0 : (state.voters.size() - 1) / 2;
  size_t present = 0, answered = 0;
  bool behind = false;
  std::set<std::string> silent;
  for (const auto& [id, peer] : protocol_->peers()) {
    if (IsAbsent(peer) || peer.forgot_us || !state.voters.contains(id)) continue;
    ++present;
    behind |= peer.version > state.version;  // Its status may arrive before this node's own link is up.
    if (returned_ms_ < 0 ? peer.heard : peer.answered_ms >= returned_ms_) {
      ++answered;
    } else if (returned_ms_ >= 0) {
      silent.insert(id);
    }
  }
  if (!serving && present < witnesses) {
    returning_ = true;
    resuming_ = false;
    returned_ms_ = ticked_ms_;
  } else if (!behind && answered >= std::min(witnesses, present)) {
    returning_ = resuming_ = false;
  } else if (returning_) {
    awaited->merge(silent);
  }
}

}  // namespace skein::bus::catalog
