#include "bus/quorum/accusations.h"

#include <algorithm>
#include <cstddef>
#include <functional>

namespace skein::bus::quorum {
namespace {

// Further requests are dropped. Proposers repeat them.
constexpr size_t kMaxHeld = 1024;

}  // namespace

bool Accusations::Upheld(const Message& request, const Acceptor& groups) const {
  const Configuration& base = *request.configuration;
  const ConfigurationPtr newest = groups.Newest(base.group);
  // The answer to an outdated request only announces the newest configuration.
  if (newest == nullptr || newest->version != base.version) return true;
  return cluster_->Suspected(base.primary) || (!cluster_->Announced(base) && !request.recent_winner) ||
         cluster_->ResponseOf(base.primary) == Response::kNone ||
         (request.suspects_port && cluster_->PortIsOpen(base.primary) == false);
}

bool Accusations::Refuted(const Request& request) const {
  const NodeId& primary = request.message.configuration->primary;
  if (cluster_->now_ms() - request.since_ms > cluster_->timeout_ms()) return true;
  return cluster_->AnsweredSince(primary, request.since_ms) &&
         (!request.message.suspects_port || cluster_->PortIsOpen(primary) == true);
}

bool Accusations::Hold(const NodeId& from, const Message& request, const Acceptor& groups) {
  std::erase_if(held_, [&](const Request& held) { return held.from == from; });
  if (request.step != proto::Paxos::PREPARE || !request.suspects_primary || Upheld(request, groups)) return false;
  if (held_.size() < kMaxHeld) held_.push_back({from, request, cluster_->now_ms()});
  return true;
}

std::vector<Accusations::Request> Accusations::TakeUpheld(const Acceptor& groups) {
  std::vector<Request> upheld;
  std::erase_if(held_, [&](const Request& request) {
    const NodeId& primary = request.message.configuration->primary;
    const bool admitted = cluster_->SeeksSuccessor(primary) && cluster_->AnsweredSince(primary, request.since_ms);
    if (!admitted && !Upheld(request.message, groups)) return Refuted(request);
    upheld.push_back(request);
    return true;
  });
  std::ranges::sort(upheld, std::greater<>(), [](const Request& request) { return request.message.ballot; });
  return upheld;
}

}  // namespace skein::bus::quorum
