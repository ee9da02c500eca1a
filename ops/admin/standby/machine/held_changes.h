// The changes that a link holds back, so that the standby gets no part of a transaction before the link has read all
// its parts. ../README.md has the rules. Pure.
#ifndef SKEIN_OPS_ADMIN_STANDBY_MACHINE_HELD_CHANGES_H_
#define SKEIN_OPS_ADMIN_STANDBY_MACHINE_HELD_CHANGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "ops/admin/standby/machine/link_time.h"
#include "storage/shard/pending_transactions.h"
#include "storage/shard/pinned_slots.h"

namespace skein::admin {

class HeldChanges {
 public:
  // Beyond this, everything is released, because the missing part may lie behind any amount of other changes.
  static constexpr size_t kMaxBytes = size_t{64} << 20;

  struct Change {
    uint16_t slot;
    uint64_t position;
    std::string effects;
    uint64_t group;     // The changes of a group are released together.
    LinkTime complete;  // see StepQueues::Add
    bool precedes_mark = false;
  };

  static uint64_t GroupOf(std::string_view transaction);

  // Takes the transaction notes of one change of a source's shard, before its effects are added.
  void Note(std::string_view shard, std::span<const std::string_view> notes);
  // Stops waiting for the other parts, because the standby already has one.
  void Excuse(uint64_t group) { open_.erase(group); }
  void Add(Change change);

  // These return the changes of each slot in order. Everything that the source has logged before
  // `delivered_until` has been read.
  std::vector<Change> Release(LinkTime now, std::optional<LinkTime> delivered_until);
  std::vector<Change> ReleaseAll();

  // Sets `precedes_mark` in the changes that are held now.
  void Mark();
  bool HasMarked() const { return !changes_.empty() && changes_.front().precedes_mark; }
  bool Holds(uint16_t slot) const { return slots_[slot]; }
  // The earliest `complete` of any change, or the maximum.
  LinkTime Oldest() const { return changes_.empty() ? LinkTime::max() : changes_.front().complete; }

 private:
  struct OpenTransaction {
    std::string id;
    uint32_t parts = 0;             // the number that have been read
    std::optional<LinkTime> since;  // a time after the first one was read
  };

  bool IsPrepared(std::string_view id) const;
  std::vector<bool> FindBlocked() const;

  std::vector<Change> changes_;
  storage::SlotSet slots_;  // those of `changes_`
  size_t bytes_ = 0;
  std::unordered_map<uint64_t, OpenTransaction> open_;                         // by group
  std::map<std::string, storage::PendingTransactions, std::less<>> prepared_;  // by shard
  LinkTime next_release_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_MACHINE_HELD_CHANGES_H_
