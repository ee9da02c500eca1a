#include "node/shards/write_holds.h"

#include <algorithm>
#include <utility>

namespace skein::node {
namespace {

// Scripts and flushes can change slots that they do not name.
bool MayUseAnySlot(const ShardWork& work) {
  const auto any_slot = [](const QueuedCall& call) {
    return (call.spec->acl & kAclScripting) != 0 || ChangesAllSlots(*call.spec);
  };
  return any_slot({work.spec, work.argv}) || (work.judged_as->flags & kFlagMayReplicate) != 0 ||
         std::ranges::any_of(work.queued, any_slot);
}

bool AwaitsOpenSlot(const ShardWork& work, const WriteHolds::OpenSlot& open) {
  if (!open.unsettled()) return false;
  const bool write = (work.judged_as->flags & kFlagWrite) != 0;
  return (work.slot == open.slot && (write || open.recalled)) || MayUseAnySlot(work);
}

}  // namespace

bool ChangesAllSlots(const CommandSpec& spec) {
  return spec.scope == Scope::kAllShards && (spec.flags & kFlagWrite) != 0 && (spec.acl & kAclKeyspace) != 0;
}

bool WriteHolds::Concerns(const ShardWork& work) const {
  const auto is_script = [](const QueuedCall& call) { return (call.spec->acl & kAclScripting) != 0; };
  const bool script = is_script({work.spec, work.argv}) || (work.judged_as->flags & kFlagMayReplicate) != 0;
  const bool write = (work.judged_as->flags & kFlagWrite) != 0;
  if (frozen_ != nullptr && ((work.slot != storage::kNoSlot && (*frozen_)[work.slot]) || MayUseAnySlot(work)))
    return true;
  if (std::ranges::any_of(open_, [&](const OpenSlot& open) { return AwaitsOpenSlot(work, open); })) return true;
  // FLUSHALL, FLUSHDB and SWAPDB by themselves add no key, and MIGRATE notices them.
  if ((!script && !write) || work.spec->scope == Scope::kAllShards) return false;
  if (!slots_.empty() && (script || std::ranges::find(slots_, work.slot) != slots_.end())) return true;
  if (names_.empty()) return false;
  // A script does not name all that it touches, and a transaction may hold one.
  if (script || work.spec != work.judged_as || work.spec->keys.empty()) return true;
  // Nor does SORT, whose last STORE counts.
  if (std::ranges::any_of(work.spec->keys, &KeySpec::unknown)) return true;
  std::vector<uint32_t> positions;
  FindKeys(*work.spec, work.argv, &positions);
  return std::ranges::any_of(positions, [&](uint32_t i) { return names_.contains(work.argv[i]); });
}

void WriteHolds::SetKeys(std::unordered_set<std::string_view> names) {
  names_ = std::move(names);
  Update();
}

void WriteHolds::Freeze(std::shared_ptr<const storage::SlotSet> slots) {
  frozen_ = std::move(slots);
  Update();
}

void WriteHolds::HoldSlot(uint16_t slot) {
  slots_.push_back(slot);
  Update();
}

void WriteHolds::ReleaseSlot(uint16_t slot) {
  if (const auto held = std::ranges::find(slots_, slot); held != slots_.end()) slots_.erase(held);
  Update();
}

void WriteHolds::FollowMoves(const std::vector<bus::SlotMove>& migrating, uint32_t shard, uint32_t shards) {
  std::vector<OpenSlot> next;
  for (const bus::SlotMove& move : migrating) {
    if (move.session == 0 || move.slot % shards != shard) continue;
    const OpenSlot* const known = FindOpen(move.slot, move.session);
    next.push_back(known != nullptr ? *known : OpenSlot{move.slot, move.session, move.inherited});
    next.back().recalled = move.phase == bus::SlotMove::Phase::kRecalled;
  }
  open_ = std::move(next);
  Update();
}

WriteHolds::OpenSlot* WriteHolds::FindOpen(uint16_t slot, uint64_t session) {
  const auto found = std::ranges::find(open_, slot, &OpenSlot::slot);
  return found != open_.end() && found->session == session ? &*found : nullptr;
}

void WriteHolds::SetDoubt(uint16_t slot, uint64_t session, bool doubtful) {
  if (OpenSlot* const open = FindOpen(slot, session)) open->doubtful = doubtful;
  Update();
}

bool WriteHolds::IsOverdue(const ShardWork& work) const {
  return std::ranges::any_of(open_, [&](const OpenSlot& open) { return open.overdue && AwaitsOpenSlot(work, open); });
}

void WriteHolds::Update() {
  any_ = !names_.empty() || !slots_.empty() || frozen_ != nullptr || std::ranges::any_of(open_, &OpenSlot::unsettled);
}

}  // namespace skein::node
