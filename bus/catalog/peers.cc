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
constexpr int kMaxProbesAtOnce = 16;

proto::CatalogMessage ProbeMessage() {
  proto::CatalogMessage message;
  message.set_wants_status(true);
  return message;
}

std::string AddressOf(const TopologyNode& node) { return absl::StrCat(node.ip(), ":", node.client_port(false)); }

}  // namespace

void Peers::SetTopology(const Topology& topology) {
  own_id_ = topology.me().id();
  own_name_ = AddressOf(topology.me());
  leaving_ = topology.me().leaving;
  owner_ = topology.me().slot_count != 0;
  members_ = 0;
  std::map<std::string, Peer> known = std::exchange(peers_, {});
  for (const TopologyNode& node : topology.nodes) {
    if (node.handshake) continue;
    uint64_t hash = 0;
    for (const unsigned char c : node.id()) hash = Mix(hash ^ c);
    members_ += hash;
    if (node.id() == own_id_) continue;
    Peer& peer = peers_[node.id()] = std::move(known[node.id()]);
    // A primary that is flagged as failing because it has stalled still answers.
    const bool reachable = node.reachable() || (node.link_up && node.ping_sent_ms == 0);
    if (reachable && !peer.reachable) peer.probe_ms = peer.backoff_ms = 0;
    peer.reachable = reachable;
    peer.name = AddressOf(node);
    peer.leaving = node.leaving;
    peer.failing = node.pfail || node.fail;
    peer.forgot_us = node.forgot_us;
    peer.owner = node.slot_count != 0;
    peer.capable = node.capabilities.Has(Capability::kSharedState);
  }
}

const Peer* Peers::Find(const std::string& id) const {
  const auto found = peers_.find(id);
  return found == peers_.end() ? nullptr : &found->second;
}

const Peer* Peers::TakeStatus(const std::string& from, const proto::CatalogStatus& status) {
  const auto found = peers_.find(from);
  const Ballot promised = Ballot::Of(status.promised()), version = Ballot::Of(status.version());
  if (found == peers_.end() || !promised.plausible() || !version.plausible() || promised < version) return nullptr;
  if (status.token() == 0 ? !promised.empty() : status.cluster() != acceptor_->saved().cluster) return nullptr;
  Peer& peer = found->second;
  peer.heard = true;
  peer.token = status.token();
  peer.durable = status.durable();
  peer.members = status.members();
  peer.promised = promised;
  peer.version = version;
  peer.contents = {status.users(), status.libraries()};
  highest_promise_ = std::max(highest_promise_, promised);
  if (!status.has_reviewed()) peer.missed = peer.missed_next = {};  // it is off, or of release 0.4.0
  if (Ballot::Of(status.reviewed()) == peer.missed) peer.missed = std::exchange(peer.missed_next, {});
  if (peer.off() || (version == acceptor_->state().version && peer.durable && peer.missed.empty())) {
    peer.probe_ms = kNoProbe;
    peer.backoff_ms = 0;
  } else if (peer.probe_ms == kNoProbe) {
    peer.probe_ms = host_->NowMs() + kProbeBackoffMs.first;
  }
  return &peer;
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

void Peers::SendToAll(const proto::CatalogMessage& message) {
  const std::string bytes = Serialize(message);
  for (const auto& [id, peer] : peers_) {
    if (peer.reachable && !peer.off()) host_->Send(id, bytes);
  }
}

void Peers::ExpectVersion(int64_t delay_ms) {
  for (auto& [id, peer] : peers_) {
    if (!peer.heard || peer.off() || peer.version == acceptor_->state().version) continue;
    peer.probe_ms = std::min(peer.probe_ms, host_->NowMs() + delay_ms);
    peer.backoff_ms = 0;
  }
}

void Peers::NoteAcknowledged(Ballot version) {
  for (auto& [id, peer] : peers_) {
    if (peer.version >= version || peer.off() || !peer.missed_next.empty()) continue;
    (peer.missed.empty() ? peer.missed : peer.missed_next) = version;
  }
}

void Peers::RefreshContents() {
  if (!acceptor_->state().empty()) return;
  const Contents now = host_->OwnContents();
  if (std::exchange(contents_, now) != now) SendToAll(ProbeMessage());
}

void Peers::Probe() {
  const int64_t now = host_->NowMs();
  int left = kMaxProbesAtOnce;
  for (auto& [id, peer] : peers_) {
    if (!peer.reachable || now < peer.probe_ms) continue;
    peer.backoff_ms = kProbeBackoffMs.Next(peer.backoff_ms);
    peer.probe_ms = now + peer.backoff_ms;
    Send(id, ProbeMessage());
    if (--left == 0) return;
  }
  if (peers_.empty() || now < idle_probe_ms_) return;
  idle_probe_ms_ = now + kIdleProbeMs;
  auto next = peers_.upper_bound(idle_cursor_.empty() ? own_id_ : idle_cursor_);
  if (next == peers_.end()) next = peers_.begin();
  idle_cursor_ = next->first;
  if (next->second.reachable) Send(next->first, ProbeMessage());
}

std::string Peers::Difference() const {
  // In the order of IDs, so that all nodes name the same pair.
  std::map<std::string, std::pair<const std::string*, Contents>> nodes{{own_id_, {&own_name_, contents_}}};
  for (const auto& [id, peer] : peers_) {
    if (peer.off()) return absl::StrCat(peer.name, " has cluster-shared-state off");
    if (peer.heard && peer.version.empty()) nodes[id] = {&peer.name, peer.contents};
  }
  const auto& first = nodes.begin()->second;
  const std::pair<const std::string*, Contents>* with_libraries = nullptr;
  for (const auto& [id, node] : nodes) {
    if (node.second.users != first.second.users) {
      return absl::StrCat("the users of ", *first.first, " and ", *node.first, " differ");
    }
    if (node.second.libraries == 0) continue;
    if (with_libraries == nullptr) with_libraries = &node;
    if (node.second.libraries != with_libraries->second.libraries) {
      return absl::StrCat("the function libraries of ", *with_libraries->first, " and ", *node.first, " differ");
    }
  }
  return "";
}

}  // namespace skein::bus::catalog
