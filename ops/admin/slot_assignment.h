// The working state of a rebalancing plan: each slot's owner, and the bounds that every move must respect. No I/O.
#ifndef SKEIN_OPS_ADMIN_SLOT_ASSIGNMENT_H_
#define SKEIN_OPS_ADMIN_SLOT_ASSIGNMENT_H_

#include <cstddef>
#include <span>
#include <vector>

#include "node/util/group_memory.h"

namespace skein::admin {

// Both have an entry for each slot. Primaries are numbered from 0.
using Owners = std::vector<size_t>;
using Weights = std::vector<double>;

// The total weight of each primary.
std::vector<double> LoadsOf(const Owners& owners, const Weights& weights, size_t primaries);

// The bytes that a plan may send to a group: its free memory, less a margin for estimation errors. May be infinite.
double PlannedRoom(const node::GroupMemory& memory);

struct PlanInput {
  struct Primary {
    bool keeps = true;      // false: it is to be emptied
    double capacity = 1;    // its shares are in proportion to this
    double fixed_load = 0;  // belongs to no slot
    node::GroupMemory memory = {};
  };

  Owners owners;
  Weights weights;  // the quantity to balance
  Weights bytes;
  std::vector<Primary> primaries;
  bool counts_slots = false;  // all weights are 1, so that node::SpreadsEviction holds at every step
};

class SlotAssignment {
 public:
  // A primary may have from half to one and a half times its share of the slots, and as many times its share of the
  // bytes. One that is outside these bounds may still take or give a few slots, since one of them may be the cause of
  // the peak.
  static constexpr double kLeastShare = 0.5, kMostShare = 1.5;
  static constexpr double kSpareSlots = 16;

  // Slots of one owner that move together.
  struct Run {
    std::span<const int> slots;
    size_t owner;
    double weight, bytes;
  };

  // `input` outlives this and its copies.
  explicit SlotAssignment(const PlanInput* input);

  const PlanInput& input() const { return *input_; }
  const Owners& owners() const { return owners_; }
  size_t size() const { return primaries_.size(); }
  bool keeps(size_t primary) const { return input_->primaries[primary].keeps; }
  bool has_moved(int slot) const { return owners_[slot] != input_->owners[slot]; }
  double slots(size_t primary) const { return primaries_[primary].slots; }
  double slot_share(size_t primary) const { return primaries_[primary].slot_share; }
  double room(size_t primary) const { return primaries_[primary].room; }
  double moved_bytes() const { return moved_bytes_; }

  // A primary's load, with `more`, divided by its capacity.
  double Level(size_t primary, double more = 0) const;
  // The level of every primary that keeps slots, if all were equal.
  double mean_level() const { return mean_level_; }
  // Of the primaries that keep slots, the one with the highest level.
  size_t Highest() const;
  double Peak() const { return Level(Highest()); }
  // Whether a slot has so much of a primary's load that it is placed by itself, not as part of a range.
  bool IsHeavy(int slot) const { return input_->weights[slot] > heavy_weight_; }
  // The slot's weight or bytes relative to the threshold for a heavy slot, whichever ratio is higher.
  double Bulk(int slot) const;

  Run RunOf(std::span<const int> slots) const;
  // Whether the target would accept it. What the target gives away does not count, so moves can run in any order.
  bool HasRoom(const Run& run, size_t target) const;
  bool WithinShares(const Run& run, size_t target) const;
  // A slot moves at most once, except that a move to its original owner undoes the earlier move.
  void Move(const Run& run, size_t target);

 private:
  struct State {
    double load, slots, bytes, room;
    double slot_share, least_slots, most_slots, most_bytes;
  };

  const PlanInput* input_;
  Owners owners_;
  std::vector<State> primaries_;
  double mean_level_ = 0, heavy_weight_ = 0, heavy_bytes_ = 0, moved_bytes_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_SLOT_ASSIGNMENT_H_
