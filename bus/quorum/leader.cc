#include "bus/quorum/leader.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "bus/quorum/voters.h"

namespace skein::bus::quorum {
namespace {

constexpr int64_t kVotersEveryMs = 250;
// A group without slots ends after this, so that its nodes are free to join others.
constexpr int64_t kUnusedMs = 1000;
// A decision takes a few writes to disk. It is overdue after a quarter of the node timeout, but at least this.
constexpr int64_t kLeastOverdueMs = 300;

}  // namespace

Leader::Leader(const ClusterView* cluster, Consensus* consensus, const Member& self, ConfigurationPtr saved)
    : cluster_(cluster),
      consensus_(consensus),
      in_sync_(cluster, self, saved->term),
      slots_(cluster, &consensus->groups()),
      used_ms_(cluster->now_ms()) {
  OnSaved(std::move(saved));
}

void Leader::OnSaved(ConfigurationPtr saved) {
  if (saved_ != nullptr && saved->version <= saved_->version) return;
  saved_ = std::move(saved);
  proposed_ = false;
  in_sync_.OnSaved(*saved_);
  slots_.OnSaved(*saved_);
}

void Leader::Tend(const Wishes& wishes) {
  if (proposed_ || saved_->ended) return;
  const int64_t now = cluster_->now_ms();
  const Configuration unchanged = saved_->Successor();
  Configuration next = unchanged;
  next.epoch = std::max(next.epoch, wishes.min_epoch);
  in_sync_.Propose(wishes.min_replicas, &next);
  slots_.Propose(wishes.released, &next);
  if (now >= next_voters_ms_ || next.members != unchanged.members) {
    next_voters_ms_ = now + kVotersEveryMs;
    next.voters = ChooseVoters(next, cluster_->EligibleVoters());
    next.admitted = cluster_->TokensOf(next.voters);
  }
  const bool settled = next.transfers.empty() && slots_.idle();
  if (!settled || !next.slots.empty()) used_ms_ = now;
  if (next == unchanged) {
    if (!settled || !(wishes.end || now - used_ms_ >= kUnusedMs)) return;
    next.ended = ending_ = true;
    next.members.clear();
    next.voters.clear();
    next.admitted.clear();
    next.slots.clear();
  }
  proposed_ = true;
  consensus_->Propose(saved_, std::make_shared<const Configuration>(std::move(next)), /*suspects_primary=*/false);
}

Leader::Stop Leader::stop(uint32_t min_replicas) const {
  if (in_sync_.FailedForMs() < std::max(cluster_->timeout_ms() / 4, kLeastOverdueMs)) return Stop::kNone;
  return in_sync_.good_replicas().size() < min_replicas && saved_->members.size() <= size_t{min_replicas} + 1
             ? Stop::kTooFewReplicas
             : Stop::kNoMajority;
}

}  // namespace skein::bus::quorum
