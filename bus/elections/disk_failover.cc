#include "bus/elections/disk_failover.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/copies/log_version.h"
#include "bus/state/configuration.h"

namespace skein::bus {
namespace {
// A failed attempt delays the writes of storage shards that still work, so the pause doubles this many times.
constexpr int kMaxOfferDoublings = 3;
}  // namespace

void DiskFailover::OnDataPlane(const DataPlaneEvent& event) {
  if (event.healthy || event.disk.only_stall) {
    loops_stalled_since_ms_ = -1;
  } else if (loops_stalled_since_ms_ < 0) {
    loops_stalled_since_ms_ = now();
  }
  reported_ = event.disk.faults;
  if ((reported_ & kPreventsWrites) == 0) {
    fault_since_ms_ = -1;
  } else if (fault_since_ms_ < 0) {
    fault_since_ms_ = now();
    offset_at_fault_ = copies::OffsetOf(data_.positions);
    next_offer_ms_ = now() + timeout();
    offers_ = 0;
    if (self()->serves_keys()) own_.ScheduleWrite();  // shows whether this node could still save a vote
  }
}

void DiskFailover::UpdateFaults() {
  const bool hangs_too = (reported_ & kLogHangs) != 0 && disk_.writing_ownership.has_value();
  table_.SetDiskFaults(self(), !disk_.error->empty() || hangs_too ? reported_ | kStateFileFails : reported_);
}

void DiskFailover::OnTick() {
  if (!self()->serves_keys() || (fault_since_ms_ < 0 && data_.stalled_since_ms < 0)) return;
  // The rounds of pings are too slow for current offsets and disk faults.
  if (now() >= next_ping_ms_) {
    next_ping_ms_ = now() + timeout() / 8;
    for (const auto& node : table_.all()) {
      if (IsCandidate(*node) && node->ping_sent_ms == 0) gossip_.Ping(node.get(), Tell::kDigest);
    }
  }
  if (fault_since_ms_ >= 0 && now() >= next_offer_ms_ && !Governed(groups_, self()->record().shard_id)) {
    OfferToBestReplica();
  }
}

bool DiskFailover::IsCandidate(const Node& node) const {
  return node.record().primary_id == self()->id() && node.reachable() && !node.record().no_failover;
}

void DiskFailover::OfferToBestReplica() {
  const Node* best = nullptr;
  for (const auto& node : table_.all()) {
    if (!IsCandidate(*node) || *node->disk_faults != 0 || node->loading || node->offset < offset_at_fault_) continue;
    if (best == nullptr || node->offset > best->offset) best = node.get();
  }
  if (best == nullptr || !failover_.Offer(*best)) return;
  next_offer_ms_ = now() + ManualFailover::kHandOverMs + (timeout() << offers_);
  offers_ = std::min(offers_ + 1, kMaxOfferDoublings);
  Note(EventKind::kRole, absl::StrCat("cannot write to its disk, and asks ", Name(*best), " to take over"));
}

// Only under write-commit quorum does an election lose nothing.
bool DiskFailover::MayElectWorkingReplica() const {
  const quorum::ConfigurationPtr configuration = groups_.Newest(self()->record().shard_id);
  if (configuration == nullptr || configuration->ended) return false;
  return std::ranges::any_of(table_.all(), [&](const auto& node) {
    return IsCandidate(*node) && !node->has_disk_fault(kPreventsWrites | kPreventsPromotion) &&
           std::ranges::count(configuration->members, node->id(), &quorum::Member::node) != 0;
  });
}

uint64_t DiskFailover::StalledMs() const {
  int64_t since = data_.stalled_since_ms;
  if (since < 0 && (reported_ & kSnapshotFails) != 0 && Governed(groups_, self()->record().shard_id) &&
      self()->serves_keys()) {
    since = fault_since_ms_;
  }
  if (since >= 0 && self()->serves_keys() && !MayElectWorkingReplica()) since = loops_stalled_since_ms_;
  return since < 0 ? 0 : static_cast<uint64_t>(std::max<int64_t>(1, now() - since));
}

}  // namespace skein::bus
