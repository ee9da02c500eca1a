#include "ops/admin/archive/pruner.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/archive/timeline.h"
#include "ops/admin/base/interrupt.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

std::vector<std::string> NamesOfChains(const std::vector<Chain>& chains) {
  std::vector<std::string> names;
  names.reserve(chains.size());
  for (const Chain& chain : chains) names.push_back(chain.name);
  std::ranges::sort(names);
  return names;
}

}  // namespace

UnixMillis CautiousClock::Read(UnixMillis wall, int64_t monotonic_ms) {
  if (monotonic_ms >= window_end_ms_) {
    least_before_ = std::exchange(least_, INT64_MAX);
    window_end_ms_ = monotonic_ms + patience_ms_;
  }
  least_ = std::min(least_, wall - monotonic_ms);
  return monotonic_ms + std::min(least_, least_before_);
}

Pruner::Pruner(std::unique_ptr<Store> archive, Fence fence, std::string cluster, int64_t keep_ms, Output* output)
    : archive_(std::move(archive)),
      fence_(std::move(fence)),
      cluster_(std::move(cluster)),
      keep_ms_(keep_ms),
      output_(output),
      clock_(keep_ms) {}

UnixMillis Pruner::Cutoff(const std::vector<Chain>& chains) {
  const UnixMillis now =
      clock_.Read(storage::WallClock(), Clock::now().time_since_epoch() / std::chrono::milliseconds(1));
  return RetentionCutoff(Timeline(chains).Restorable(now), keep_ms_);
}

void Pruner::PruneFirst(std::vector<Chain>* chains) {
  if (keep_ms_ == 0) return;
  // The follower that was writing these snapshots has ended, or is being replaced.
  for (const std::string& name : FoldersBesides(NamesOfChains(*chains))) {
    const std::unique_ptr<Store> folder = archive_->Child(name);
    const bool only_snapshot = folder->List().value_or(std::vector<std::string>()) == std::vector{SegmentName(0)};
    if (only_snapshot && absl::IsNotFound(ReadManifestText(*folder->Child(SegmentName(0))).status()))
      queued_.insert(name);
  }
  const UnixMillis cutoff = Cutoff(*chains);
  for (const Chain& chain : *chains) {
    if (LastTimeOf(chain) < cutoff) queued_.insert(chain.name);
  }
  std::erase_if(*chains, [this](const Chain& chain) { return queued_.contains(chain.name); });
  DeleteQueued();
}

void Pruner::Step(Follower& follower) {
  const std::chrono::milliseconds interval(
      std::clamp<int64_t>(follower.StoreIsFull() ? 0 : keep_ms_ / 10, 1000, 3'600'000));
  const bool busy = job_.joinable() && !job_.finished();
  if (keep_ms_ == 0 || busy || Clock::now() < last_ + interval) return;
  last_ = Clock::now();
  const UnixMillis cutoff = Cutoff(follower.chains());
  if (cutoff == 0) return;
  job_.Join();
  if (const absl::Status reserved = job_.Reserve("prune"); !reserved.ok()) {
    return output_->Warn("warning: cannot delete old changes: " + Message(reserved));
  }
  for (const std::string& name : follower.TakeChainsBefore(cutoff)) queued_.insert(name);
  job_.Run([this, cutoff, kept = NamesOfChains(follower.chains())] {
    QueueIncomplete(cutoff, kept);
    // The follower that has taken over may keep more. The tracks report a failure of this check.
    if (!queued_.empty() && fence_.Check(*archive_).ok()) DeleteQueued();
  });
}

std::vector<std::string> Pruner::FoldersBesides(const std::vector<std::string>& chains) {
  std::vector<std::string> names = archive_->List().value_or(std::vector<std::string>());
  std::erase_if(names, [&](const std::string& name) {
    return ClusterOfChain(name) != cluster_ || std::ranges::binary_search(chains, name);
  });
  return names;
}

// Finds the chains whose snapshot or deletion was interrupted. A snapshot that is a day older than the cutoff is not
// running.
void Pruner::QueueIncomplete(UnixMillis cutoff, const std::vector<std::string>& kept) {
  const std::string limit = NewChainName(cluster_, cutoff - 86'400'000);
  for (const std::string& name : FoldersBesides(kept)) {
    if (name >= limit || queued_.contains(name)) continue;
    const std::unique_ptr<Store> first = archive_->Child(name)->Child(SegmentName(0));
    if (absl::IsNotFound(ReadManifestText(*first).status())) queued_.insert(name);
  }
}

void Pruner::DeleteQueued() {
  std::erase_if(queued_, [this](const std::string& name) {
    const absl::Status status = Interrupted() ? CheckInterrupt() : DeleteChain(*archive_, name);
    if (status.ok()) output_->Say(fmt::format("Deleted {}.", archive_->Child(name)->Text()));
    if (!status.ok() && !Interrupted()) output_->Warn("warning: cannot delete old changes: " + Message(status));
    return status.ok();
  });
}

}  // namespace skein::admin
