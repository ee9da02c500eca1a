#include "bus/state/slot_claims.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace skein::bus {

size_t SlotClaims::waiting() const {
  size_t count = 0;
  for (const PendingRelease& release : releases_) count += 1 + release.waiting.size();
  return count;
}

void SlotClaims::Release(const SlotSet& slots, std::vector<Waiting> waiting) {
  closing_ |= slots;
  releases_.push_back({slots, 0, std::move(waiting)});
}

void SlotClaims::CancelRelease(const SlotSet& slots) {
  for (PendingRelease& release : releases_) release.slots &= ~slots;
  closing_ &= ~slots;
}

void SlotClaims::OnPublished(uint64_t topology) {
  for (PendingRelease& release : releases_) {
    if (release.topology == 0) release.topology = topology;
  }
}

bool SlotClaims::OnTopologyApplied(uint64_t topology, std::vector<Waiting>* done) {
  const size_t before = releases_.size();
  while (!releases_.empty() && releases_.front().topology != 0 && releases_.front().topology <= topology) {
    claimed_ &= ~releases_.front().slots;
    std::ranges::move(releases_.front().waiting, std::back_inserter(*done));
    releases_.pop_front();
  }
  if (releases_.size() == before) return false;
  closing_.reset();
  for (const PendingRelease& release : releases_) closing_ |= release.slots;
  return true;
}

void SlotClaims::Clear(std::vector<Waiting>* done) {
  for (PendingRelease& release : releases_) std::ranges::move(release.waiting, std::back_inserter(*done));
  *this = SlotClaims();
}

}  // namespace skein::bus
