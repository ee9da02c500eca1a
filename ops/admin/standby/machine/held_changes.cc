#include "ops/admin/standby/machine/held_changes.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "storage/base/murmur.h"

namespace skein::admin {

uint64_t HeldChanges::GroupOf(std::string_view transaction) { return storage::MurmurHash64A(transaction, 0); }

void HeldChanges::Note(std::string_view shard, std::span<const std::string_view> notes) {
  using Table = storage::PendingTransactions;
  Table& prepared = prepared_[std::string(shard)];
  // Each storage shard of a part has the same note.
  std::string_view part;
  for (const std::string_view note : notes) {
    const auto [step, id] = Table::StepOf(note);
    if (step != Table::Step::kDecide) prepared.Apply(note);
    if (step == Table::Step::kDecide || step == Table::Step::kRun) part = id;
  }
  if (part.empty()) return;
  const auto entry = open_.try_emplace(GroupOf(part), OpenTransaction{std::string(part), 0, std::nullopt}).first;
  if (++entry->second.parts >= Table::CountParts(part)) open_.erase(entry);
}

void HeldChanges::Add(Change change) {
  slots_.set(change.slot);
  bytes_ += sizeof(Change) + change.effects.size();
  changes_.push_back(std::move(change));
}

void HeldChanges::Mark() {
  for (Change& change : changes_) change.precedes_mark = true;
}

bool HeldChanges::IsPrepared(std::string_view id) const {
  return std::ranges::any_of(prepared_, [id](const auto& shard) { return shard.second.FindPart(id) != nullptr; });
}

// A change of an open transaction blocks the later changes of its slot, and any blocked change blocks its group.
std::vector<bool> HeldChanges::FindBlocked() const {
  std::vector<bool> blocked(changes_.size());
  if (open_.empty()) return blocked;
  std::vector<size_t> next_in_slot(changes_.size()), next_in_group(changes_.size()), unvisited;
  absl::flat_hash_map<uint64_t, size_t> last_in_slot, first_in_group;
  for (size_t i = 0; i < changes_.size(); ++i) {
    next_in_slot[i] = next_in_group[i] = i;
    next_in_slot[std::exchange(last_in_slot.try_emplace(changes_[i].slot, i).first->second, i)] = i;
    // The changes of a group form a ring.
    std::swap(next_in_group[i], next_in_group[first_in_group.try_emplace(changes_[i].group, i).first->second]);
    if (open_.contains(changes_[i].group)) unvisited.push_back(i);
  }
  while (!unvisited.empty()) {
    const size_t i = unvisited.back();
    unvisited.pop_back();
    if (blocked[i]) continue;
    blocked[i] = true;
    unvisited.insert(unvisited.end(), {next_in_slot[i], next_in_group[i]});
  }
  return blocked;
}

std::vector<HeldChanges::Change> HeldChanges::Release(LinkTime now, std::optional<LinkTime> delivered_until) {
  if (now < next_release_ && bytes_ <= kMaxBytes) return {};
  // Every part is prepared or decided before any part runs. A part that is still unknown at this point therefore
  // precedes the place where the link began to read.
  for (auto entry = open_.begin(); entry != open_.end();) {
    OpenTransaction& transaction = entry->second;
    if (!transaction.since) transaction.since = now;
    entry = delivered_until > transaction.since && !IsPrepared(transaction.id) ? open_.erase(entry) : std::next(entry);
  }
  const std::vector<bool> blocked = FindBlocked();
  std::vector<Change> all = std::exchange(changes_, {}), released;
  slots_.reset();
  bytes_ = 0;
  for (size_t i = 0; i < all.size(); ++i) blocked[i] ? Add(std::move(all[i])) : released.push_back(std::move(all[i]));
  if (bytes_ > kMaxBytes) std::ranges::move(ReleaseAll(), std::back_inserter(released));
  // The pause keeps a long backlog from taking all the time of the link.
  next_release_ = now + std::chrono::microseconds(changes_.size() + open_.size());
  return released;
}

std::vector<HeldChanges::Change> HeldChanges::ReleaseAll() { return std::exchange(*this, {}).changes_; }

}  // namespace skein::admin
