#include "bus/catalog/peers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/state/ids.h"
#include "storage/base/backoff.h"

namespace skein::bus::catalog {
namespace {

constexpr int64_t kNoProbe = INT64_MAX;
constexpr storage::Backoff<int64_t> kProbeBackoffMs{200, 10'000};
// Repairs what an overtaken status has hidden.
constexpr int64_t kIdleProbeMs = 5000;
// After a restart of a large cluster, a first answer takes long, and repeated probes would delay it further.
constexpr int64_t kFirstAnswerMsPerMember = 20;
constexpr int kMaxProbesAtOnce = 16;

proto::CatalogMessage ProbeMessage() {
  proto::CatalogMessage message;
  message.set_wants_status(true);
  return message;
}

uint64_t MemberHash(const std::string& id) {
  uint64_t hash = 0;
  for (const unsigned char c : id) hash = Mix(hash ^ c);
  return hash;
}

}  // namespace

std::string Peer::name() const { return absl::StrCat(identity->ip, ":", port); }

void Peers::SetTopology(const Topology& topology) {
  own_id_ = topology.me().id();
  own_name_ = absl::StrCat(topology.me().ip(), ":", topology.me().client_port(false));
  leaving_ = topology.me().leaving;
  owner_ = topology.me().slot_count != 0;
  members_ = MemberHash(own_id_);
  ++revision_;
  // Topologies list the other members in the order of their IDs, so the hint saves each search.
  auto hint = peers_.begin();
  size_t listed = 0;
  const int64_t now = host_->NowMs();
  for (const TopologyNode& node : topology.nodes) {
    if (node.handshake || node.id() == own_id_) continue;
    if (hint == peers_.end() || hint->second.identity != node.identity) hint = peers_.try_emplace(hint, node.id());
    Peer& peer = hint++->second;
    if (peer.identity == nullptr) peer.hash = MemberHash(node.id());
    if (peer.identity != node.identity) peer.identity = node.identity;
    peer.port = node.client_port(false);
    peer.listed_in = revision_;
    members_ += peer.hash;
    ++listed;
    // A primary that is flagged as failing because it has stalled still answers.
    const bool reachable = node.reachable() || (node.link_up && node.ping_sent_ms == 0);
    const bool failing = node.pfail || node.fail;
    if ((reachable && !peer.reachable) || (peer.failing && !failing))
      first_probe_ms_ = peer.probe_ms = peer.backoff_ms = 0;
    peer.away = peer.HasBeenAway(now);
    if (peer.reachable && !reachable) peer.lost_ms = now;
    peer.reachable = reachable;
    peer.leaving = node.leaving;
    peer.failing = failing;
    peer.forgot_us = node.forgot_us;
    peer.owner = node.slot_count != 0;
  }
  if (listed != peers_.size()) std::erase_if(peers_, [this](const auto& p) { return p.second.listed_in != revision_; });
}

const Peer* Peers::Find(const std::string& id) const {
  const auto found = peers_.find(id);
  return found == peers_.end() ? nullptr : &found->second;
}

const Peer* Peers::TakeStatus(const std::string& from, const proto::CatalogMessage& message) {
  const proto::CatalogStatus& status = message.status();
  const auto found = peers_.find(from);
  const Ballot promised = Ballot::Of(status.promised()), version = Ballot::Of(status.version());
  if (found == peers_.end() || !promised.plausible() || !version.plausible() || promised < version) return nullptr;
  if (status.token() == 0 ? !promised.empty() : status.cluster() != acceptor_->saved().cluster) return nullptr;
  Peer& peer = found->second;
  ++revision_;
  highest_version_ = std::max(highest_version_, version);
  peer.heard = true;
  peer.token = status.token();
  peer.durable = status.durable();
  peer.members = status.members();
  peer.promised = promised;
  peer.version = version;
  peer.contents = {status.users(), status.libraries()};
  peer.configured = status.configured();
  if (version >= acceptor_->state().version) peer.away = false;
  if (!message.wants_status() && message.body_case() == proto::CatalogMessage::BODY_NOT_SET) {
    ++peer.answers;
    peer.answered_ms = host_->NowMs();
  }
  for (const std::string& id : message.absent()) {
    if (const auto absent = peers_.find(id); absent != peers_.end()) absent->second.away = true;
  }
  highest_promise_ = std::max(highest_promise_, promised);
  if (!status.has_reviewed()) peer.missed = peer.missed_next = {};  // it is off
  if (Ballot::Of(status.reviewed()) == peer.missed) peer.missed = std::exchange(peer.missed_next, {});
  ScheduleProbe(&peer);
  return &peer;
}

void Peers::ScheduleProbe(Peer* peer) {
  if (peer->off() || (peer->version == acceptor_->state().version && peer->durable && peer->missed.empty())) {
    peer->probe_ms = kNoProbe;
    peer->backoff_ms = 0;
  } else if (peer->probe_ms == kNoProbe) {
    peer->probe_ms = host_->NowMs() + kProbeBackoffMs.first;
    first_probe_ms_ = std::min(first_probe_ms_, peer->probe_ms);
  }
}

std::string Peers::Serialize(proto::CatalogMessage message) const {
  const Saved& saved = acceptor_->saved();
  proto::CatalogStatus* const status = message.mutable_status();
  status->set_cluster(saved.cluster);
  status->set_token(saved.token);
  saved.promised.Write(status->mutable_promised());
  saved.state.version.Write(status->mutable_version());
  status->set_durable(acceptor_->durable().ok());
  status->set_members(members_);
  status->set_configured(configured_);
  acceptor_->reviewed().Write(status->mutable_reviewed());
  if (saved.state.empty()) {
    status->set_users(contents_.users);
    status->set_libraries(contents_.libraries);
  }
  return message.SerializeAsString();
}

void Peers::Send(const std::string& to, proto::CatalogMessage message) {
  if (const Peer* const peer = Find(to); peer != nullptr && !peer->missed.empty()) {
    peer->missed.Write(message.mutable_missed());
  }
  host_->Send(to, Serialize(std::move(message)));
}

void Peers::Probe(const std::string& id, const std::set<std::string>& absent) {
  proto::CatalogMessage message = ProbeMessage();
  message.mutable_absent()->Add(absent.begin(), absent.end());
  Send(id, std::move(message));
}

void Peers::SendToAll(const proto::CatalogMessage& message, const Filter& filter) {
  const std::string bytes = Serialize(message);
  for (const auto& [id, peer] : peers_) {
    if (peer.reachable && !peer.off() && (!filter || filter(id, peer))) host_->Send(id, bytes);
  }
}

void Peers::ExpectVersionOf(Peer* peer, int64_t delay_ms) {
  if (!peer->heard || peer->off() || peer->version == acceptor_->state().version) return;
  peer->probe_ms = std::min(peer->probe_ms, host_->NowMs() + delay_ms);
  first_probe_ms_ = std::min(first_probe_ms_, peer->probe_ms);
  peer->backoff_ms = 0;
}

void Peers::ExpectVersion(int64_t delay_ms) {
  for (auto& [id, peer] : peers_) ExpectVersionOf(&peer, delay_ms);
}

void Peers::SpotCheckVersion(const std::string& source, int64_t delay_ms) {
  const State& state = acceptor_->state();
  std::vector<Peer*> others;
  size_t successor = 0;
  for (auto& [id, peer] : peers_) {
    const auto voter = state.voters.find(id);
    if (id == source) {
      ScheduleProbe(&peer);
    } else if (!peer.leaving && (voter == state.voters.end() || voter->second != peer.token)) {
      // It can become a voter only when it is known to be up to date.
      ExpectVersionOf(&peer, delay_ms);
    } else if (peer.reachable && !peer.off()) {
      others.push_back(&peer);
      if (id < own_id_) ++successor;
    }
  }
  if (others.empty()) return;
  idle_probe_ms_ = host_->NowMs() + kIdleProbeMs;  // these probes take its place
  // The successors cover every member. The random choice spreads a version quickly if many have missed it.
  ExpectVersionOf(others[successor % others.size()], delay_ms);
  if (others.size() == 1) return;
  const size_t distance = 1 + Mix(acceptor_->saved().token ^ state.version.proposer) % (others.size() - 1);
  ExpectVersionOf(others[(successor + distance) % others.size()], delay_ms);
}

void Peers::NoteAcknowledged(Ballot version) {
  for (auto& [id, peer] : peers_) {
    if (peer.version >= version || peer.off() || !peer.missed_next.empty()) continue;
    (peer.missed.empty() ? peer.missed : peer.missed_next) = version;
    Probe(id);
  }
}

void Peers::RefreshContents() {
  if (!acceptor_->state().empty()) return;
  const Contents now = host_->OwnContents();
  if (std::exchange(contents_, now) != now) SendToAll(ProbeMessage());
}

void Peers::SetConfigured(uint64_t digest) {
  // A node that has just started probes all members anyway.
  if (const uint64_t before = std::exchange(configured_, digest); before != 0 && before != digest) SendToAll({});
}

bool Peers::AllConfiguredAlike() const {
  // A node that has just joined may not have met all voters yet.
  const auto known = [this](const auto& voter) { return voter.first == own_id_ || peers_.contains(voter.first); };
  const auto alike = [this](const auto& member) { return member.second.configured == configured_; };
  return std::ranges::all_of(peers_, alike) && std::ranges::all_of(acceptor_->state().voters, known);
}

Peer* Peers::NextToProbe(std::string* cursor, int64_t due_ms) {
  // Each node begins after its own ID, so nodes that start together do not all probe the same members first.
  auto next = peers_.upper_bound(cursor->empty() ? own_id_ : *cursor);
  for (size_t left = peers_.size(); left != 0; --left, ++next) {
    if (next == peers_.end()) next = peers_.begin();
    if (!next->second.reachable || due_ms < next->second.probe_ms) continue;
    *cursor = next->first;
    return &next->second;
  }
  return nullptr;
}

void Peers::ProbeDueMembers(int64_t now) {
  int left = kMaxProbesAtOnce;
  while (Peer* const peer = NextToProbe(&probe_cursor_, now)) {
    peer->backoff_ms = kProbeBackoffMs.Next(peer->backoff_ms);
    if (!peer->heard) {
      const int64_t first_answer_ms = std::min<int64_t>(kFirstAnswerMsPerMember * std::ssize(peers_), kIdleProbeMs);
      peer->backoff_ms = std::max(peer->backoff_ms, first_answer_ms);
    }
    peer->probe_ms = now + peer->backoff_ms;
    Probe(probe_cursor_);
    if (--left == 0) return;
  }
  first_probe_ms_ = kNoProbe;
  for (const auto& [id, peer] : peers_) {
    if (peer.reachable) first_probe_ms_ = std::min(first_probe_ms_, peer.probe_ms);
  }
}

void Peers::Probe() {
  const int64_t now = host_->NowMs();
  if (now >= first_probe_ms_) ProbeDueMembers(now);
  if (peers_.empty() || now >= first_probe_ms_ || now < idle_probe_ms_) return;
  idle_probe_ms_ = now + kIdleProbeMs;
  if (NextToProbe(&idle_cursor_, kNoProbe) != nullptr) Probe(idle_cursor_);
}

std::string Peers::Difference() const {
  // In the order of IDs, so that all nodes name the same pair.
  std::map<std::string, std::pair<std::string, Contents>> nodes{{own_id_, {own_name_, contents_}}};
  for (const auto& [id, peer] : peers_) {
    if (peer.off()) return absl::StrCat(peer.name(), " has cluster-shared-state off");
    if (peer.heard && peer.version.empty()) nodes[id] = {peer.name(), peer.contents};
  }
  const auto& first = nodes.begin()->second;
  const std::pair<std::string, Contents>* with_libraries = nullptr;
  for (const auto& [id, node] : nodes) {
    if (node.second.users != first.second.users) {
      return absl::StrCat("the users of ", first.first, " and ", node.first, " differ");
    }
    if (node.second.libraries == 0) continue;
    if (with_libraries == nullptr) with_libraries = &node;
    if (node.second.libraries != with_libraries->second.libraries) {
      return absl::StrCat("the function libraries of ", with_libraries->first, " and ", node.first, " differ");
    }
  }
  return "";
}

}  // namespace skein::bus::catalog
