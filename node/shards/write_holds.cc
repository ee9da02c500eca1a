#include "node/shards/write_holds.h"

#include <algorithm>
#include <utility>

namespace skein::node {

bool ChangesAllSlots(const CommandSpec& spec) {
  return spec.scope == Scope::kAllShards && (spec.flags & kFlagWrite) != 0 && (spec.acl & kAclKeyspace) != 0;
}

bool WriteHolds::Concerns(const ShardWork& work) const {
  const auto is_script = [](const QueuedCall& call) { return (call.spec->acl & kAclScripting) != 0; };
  const bool script = is_script({work.spec, work.argv}) || (work.judged_as->flags & kFlagMayReplicate) != 0;
  const bool write = (work.judged_as->flags & kFlagWrite) != 0;
  const auto any_slot = [&](const QueuedCall& call) { return is_script(call) || ChangesAllSlots(*call.spec); };
  if (frozen_ != nullptr && ((work.slot != storage::kNoSlot && (*frozen_)[work.slot]) || script ||
                             ChangesAllSlots(*work.spec) || std::ranges::any_of(work.queued, any_slot))) {
    return true;
  }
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

}  // namespace skein::node
