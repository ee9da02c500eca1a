// How far each slot of a standby cluster has followed its source. The table changes only through notes, which travel
// with the keys in records, base files and migrations (storage/FORMAT.md, "Standby notes"). Pure.
#ifndef SKEIN_STORAGE_SHARD_STANDBY_POSITIONS_H_
#define SKEIN_STORAGE_SHARD_STANDBY_POSITIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/shard/pinned_slots.h"

namespace skein::storage {

// A note follows this prefix in the event of a SELECT effect.
inline constexpr std::string_view kStandbyEvent = "standby/";
// The auxiliary field of a base file that holds the table.
inline constexpr std::string_view kStandbyField = "skein-standby";

struct SlotPosition {
  uint64_t generation = 0;  // the generation of the cluster's role when the position was written
  uint64_t id = 0;          // identifies the last step that was applied; 0 if there is none
  uint64_t keys = 0;        // The slot's key count. The position is invalid if the actual count differs.
  bool partial = false;     // The slot holds only the beginning of a copy.

  bool operator==(const SlotPosition&) const = default;
};

// A point from which the link can continue. Only skein-admin interprets the text.
struct StandbyCheckpoint {
  std::string text;
  SlotSet reached;  // the slots that have all changes before the checkpoint
  SlotSet passed;   // the slots in `reached` that have changed since the checkpoint
};

class StandbyPositions {
 public:
  // The table ignores the slots of other storage shards.
  explicit StandbyPositions(uint32_t shard = 0, uint32_t shards = 1);

  static std::string PositionNote(uint16_t slot, const SlotPosition& position);
  // `kept` lists the CheckpointName of each earlier checkpoint that these slots keep, or is "*" for all.
  static std::string CheckpointNote(const StandbyCheckpoint& checkpoint, std::string_view kept);
  static std::string DropNote(const SlotSet& slots);
  static std::string CheckpointName(std::string_view text);

  // Returns false if the note concerns only other storage shards. A note that cannot be read empties the table, so that
  // the slots are copied again.
  bool Apply(std::string_view note);
  void Clear();
  // Returns the notes that make another table equal to this one in these slots.
  std::vector<std::string> Describe(const SlotSet& slots = SlotSet().set()) const;
  // Returns the value of kStandbyField, which is a RESP array of the notes from Describe.
  std::string Encode() const;
  // Replaces the table. It is empty afterwards if the value is malformed.
  void Load(std::string_view encoded);

  bool empty() const { return positions_.empty(); }
  // The slots that have a position.
  const SlotSet& slots() const { return present_; }
  SlotPosition at(uint16_t slot) const { return present_[slot] ? positions_[slot / shards_] : SlotPosition(); }
  const std::vector<StandbyCheckpoint>& checkpoints() const { return checkpoints_; }

 private:
  // These return nothing if the fields are malformed.
  std::optional<bool> ApplyPosition(std::string_view fields);
  std::optional<bool> ApplyCheckpoint(std::string_view fields);
  std::optional<bool> ApplyDrop(std::string_view fields);
  void LeaveCheckpoints(const SlotSet& slots, std::string_view kept);

  uint32_t shard_, shards_;
  SlotSet present_;
  std::vector<SlotPosition> positions_;
  std::vector<StandbyCheckpoint> checkpoints_;
};

// These convert to and from the form "0-99,200". An empty set is an empty string.
std::string SlotSetText(const SlotSet& slots);
std::optional<SlotSet> ParseSlotSet(std::string_view text);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STANDBY_POSITIONS_H_
