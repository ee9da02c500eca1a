#include "storage/keyspace/group_index.h"

#include <algorithm>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace skein::storage {

size_t GroupIndex::bytes() const {
  return numbers_.bytes() + members_.bytes() + listed_.bytes() + frontiers_.bytes() + positions_.bytes() + name_bytes_;
}

bool GroupIndex::DropSome(size_t* budget) {
  return listed_.DropSome(budget) || frontiers_.DropSome(budget) || positions_.DropSome(budget) ||
         numbers_.DropSome(budget) || members_.DropSome(budget);
}

bool GroupIndex::Relocate(Relocator* relocator) {
  return RelocateInTurn(relocator, numbers_, members_, listed_, frontiers_, positions_);
}

// ---- Following the groups ------------------------------------------------------------------------------------------

void GroupIndex::Add(const ConsumerGroup& group) {
  const uint64_t number = next_number_++;
  numbers_.Insert({SharedName(group.name()), number});
  members_.Insert({SharedName(group.name()), number, std::nullopt, group.position().last_id});
  positions_.Insert({group.position().last_id, number});
  SetFrontier(number, group.pending().LowestFrom({}));
  name_bytes_ += 2 * SharedBytes::Allocated(group.name().size());
  pending_ += group.pending().size();
}

void GroupIndex::Remove(const ConsumerGroup& group) {
  const uint64_t number = numbers_.Find(group.name())->number;
  SetFrontier(number, std::nullopt);
  positions_.Erase({members_.Find(number)->position, number});
  members_.Erase(number);
  numbers_.Erase(group.name());
  name_bytes_ -= 2 * SharedBytes::Allocated(group.name().size());
  pending_ -= group.pending().size();
}

void GroupIndex::SetFrontier(uint64_t number, std::optional<StreamId> frontier) {
  if (const auto before = std::exchange(members_.Change(number).frontier, frontier))
    frontiers_.Erase({*before, number});
  if (frontier) frontiers_.Insert({*frontier, number});
}

void GroupIndex::SetPosition(uint64_t number, StreamId position) {
  positions_.Erase({std::exchange(members_.Change(number).position, position), number});
  positions_.Insert({position, number});
}

void GroupIndex::NoteChanged(const ConsumerGroup& group, uint64_t pending_before,
                             std::span<const Delivery> deliveries) {
  pending_ += group.pending().size() - pending_before;
  const uint64_t number = numbers_.Find(group.name())->number;
  const Member& member = members_.Change(number);
  if (group.position().last_id < member.position) SetPosition(number, group.position().last_id);
  for (const Delivery& one : deliveries) {
    if ((member.frontier && *member.frontier <= one.id) || listed_.Find({one.id, number}) != nullptr) continue;
    member.frontier ? listed_.Insert({one.id, number}) : SetFrontier(number, one.id);
  }
}

void GroupIndex::NoteAcknowledged(std::string_view group, std::span<const StreamId> ids) {
  pending_ -= ids.size();
  if (listed_.empty()) return;
  const uint64_t number = numbers_.Find(group)->number;
  for (const StreamId id : ids) {
    if (listed_.Find({id, number}) != nullptr) listed_.Erase({id, number});
  }
}

void GroupIndex::Sweep(const Groups& groups, size_t most) {
  std::vector<Mark::Key> stale;
  listed_.ForEachFrom(std::exchange(next_swept_, {}), [&](const Mark& listed) {
    if (most-- == 0) {
      next_swept_ = listed.key();
      return false;
    }
    if (HolderOf(groups, listed) == nullptr) stale.push_back(listed.key());
    return true;
  });
  if (!stale.empty()) listed_.EraseAll(stale);
}

// ---- Searching -----------------------------------------------------------------------------------------------------

const ConsumerGroup* GroupIndex::GroupOf(const Groups& groups, uint64_t number) {
  ++visits_;
  const Member* const member = members_.Find(number);
  return member == nullptr ? nullptr : groups.Find(member->name.view());
}

const ConsumerGroup* GroupIndex::HolderOf(const Groups& groups, const Mark& listed) {
  const ConsumerGroup* const group = GroupOf(groups, listed.number);
  return group != nullptr && group->pending().Find(listed.id) != nullptr ? group : nullptr;
}

bool GroupIndex::Helps(const StreamIdRange& range) const {
  return range.first == range.last ||
         listed_.CountBetween({range.first, 0}, {range.last, UINT64_MAX}) < members_.size();
}

void GroupIndex::ForEachHolder(const Groups& groups, const StreamIdRange& range, Visit fn) {
  bool more = true;
  std::vector<Mark::Key> stale;
  listed_.ForEachFrom({range.first, 0}, [&](const Mark& listed) {
    if (listed.id > range.last) return false;
    const ConsumerGroup* const group = HolderOf(groups, listed);
    if (group == nullptr) stale.push_back(listed.key());
    return more = group == nullptr || fn(*group);
  });
  if (!stale.empty()) listed_.EraseAll(stale);
  absl::InlinedVector<std::pair<const ConsumerGroup*, Mark>, 4> in_vain;
  frontiers_.ForEachFrom({}, [&](const Mark& frontier) {
    if (!more || frontier.id > range.last) return false;
    const ConsumerGroup* const group = GroupOf(groups, frontier.number);
    if (group->pending().MayHave(range)) return fn(*group);
    in_vain.emplace_back(group, frontier);
    return true;
  });
  const uint64_t before = listed_.size();
  for (const auto& [group, frontier] : in_vain) Advance(*group, frontier, range.last);
  // The excess stays bounded even if nobody else sweeps, as during recovery.
  if (excess() > 0) Sweep(groups, 4 * (listed_.size() - before + 1));
}

void GroupIndex::Advance(const ConsumerGroup& group, const Mark& frontier, StreamId last) {
  constexpr int kStep = 8;
  std::optional<StreamId> id = group.pending().LowestFrom(frontier.id);
  for (int i = 0; i < kStep && id && *id <= last; ++i) {
    if (listed_.Find({*id, frontier.number}) == nullptr) listed_.Insert({*id, frontier.number});
    id = id->Next();
    if (id) id = group.pending().LowestFrom(*id);
  }
  SetFrontier(frontier.number, id);
}

StreamId GroupIndex::LowestPosition(const Groups& groups) {
  while (true) {
    const Mark lowest = positions_.front();
    const StreamId position = GroupOf(groups, lowest.number)->position().last_id;
    if (position == lowest.id) return position;
    SetPosition(lowest.number, position);
  }
}

void GroupSearch::ForEachHolder(const StreamIdRange& range, GroupIndex::Visit fn) const {
  if (index_ != nullptr && index_->Helps(range)) return index_->ForEachHolder(groups_, range, fn);
  groups_.ForEachFrom({}, [&](const ConsumerGroup& group) { return !group.pending().MayHave(range) || fn(group); });
}

bool GroupSearch::IsPending(StreamId id, const ConsumerGroup* except) const {
  bool pending = false;
  ForEachHolder({id, id}, [&](const ConsumerGroup& group) {
    pending = &group != except;
    return !pending;
  });
  return pending;
}

StreamId GroupSearch::LowestPosition() const {
  if (index_ != nullptr) return index_->LowestPosition(groups_);
  StreamId lowest = StreamId::Max();
  groups_.ForEach([&lowest](const ConsumerGroup& group) { lowest = std::min(lowest, group.position().last_id); });
  return lowest;
}

}  // namespace skein::storage
