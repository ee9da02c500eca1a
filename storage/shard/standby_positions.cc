#include "storage/shard/standby_positions.h"

#include <algorithm>
#include <charconv>

#include "fmt/format.h"
#include "storage/base/murmur.h"
#include "storage/base/resp_array.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

std::string_view TakeNoteField(std::string_view* text, char separator = '/') {
  const std::string_view field = text->substr(0, text->find(separator));
  text->remove_prefix(std::min(text->size(), field.size() + 1));
  return field;
}

bool ParseNoteNumber(std::string_view text, uint64_t* number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

std::string SlotSetText(const SlotSet& slots) {
  std::string text;
  for (uint32_t slot = 0; slot < kSlots; ++slot) {
    if (!slots[slot]) continue;
    const uint32_t first = slot;
    while (slot + 1 < kSlots && slots[slot + 1]) ++slot;
    text.append(text.empty() ? "" : ",").append(std::to_string(first));
    if (slot != first) text.append("-").append(std::to_string(slot));
  }
  return text;
}

std::optional<SlotSet> ParseSlotSet(std::string_view text) {
  SlotSet slots;
  for (uint64_t next = 0; !text.empty();) {
    std::string_view range = TakeNoteField(&text, ',');
    uint64_t first = 0;
    if (!ParseNoteNumber(TakeNoteField(&range, '-'), &first)) return std::nullopt;
    uint64_t last = first;
    if (!range.empty() && !ParseNoteNumber(range, &last)) return std::nullopt;
    if (first < next || last < first || last >= kSlots) return std::nullopt;
    for (next = first; next <= last; ++next) slots.set(next);
  }
  return slots;
}

StandbyPositions::StandbyPositions(uint32_t shard, uint32_t shards) : shard_(shard), shards_(shards) {}

std::string StandbyPositions::PositionNote(uint16_t slot, const SlotPosition& position) {
  return fmt::format("at/{}/{}/{}/{}/{:d}", slot, position.generation, position.id, position.keys, position.partial);
}

std::string StandbyPositions::CheckpointNote(const StandbyCheckpoint& checkpoint, std::string_view kept) {
  return fmt::format("checkpoint/{}/{}/{}/{}", SlotSetText(checkpoint.reached), SlotSetText(checkpoint.passed), kept,
                     checkpoint.text);
}

std::string StandbyPositions::DropNote(const SlotSet& slots) { return "drop/" + SlotSetText(slots); }

std::string StandbyPositions::CheckpointName(std::string_view text) {
  return fmt::format("{:016x}", MurmurHash64A(text, 0));
}

bool StandbyPositions::Apply(std::string_view note) {
  const std::string_view kind = TakeNoteField(&note);
  std::optional<bool> concerned;
  if (kind == "at") concerned = ApplyPosition(note);
  if (kind == "checkpoint") concerned = ApplyCheckpoint(note);
  if (kind == "drop") concerned = ApplyDrop(note);
  if (!concerned) Clear();
  return concerned.value_or(true);
}

void StandbyPositions::Clear() { *this = StandbyPositions(shard_, shards_); }

std::optional<bool> StandbyPositions::ApplyPosition(std::string_view fields) {
  SlotPosition position;
  uint64_t slot = 0, partial = 0;
  for (uint64_t* const number : {&slot, &position.generation, &position.id, &position.keys, &partial}) {
    if (!ParseNoteNumber(TakeNoteField(&fields), number)) return std::nullopt;
  }
  if (slot >= kSlots || !fields.empty()) return std::nullopt;
  if (slot % shards_ != shard_) return false;
  position.partial = partial != 0;
  const bool continues = at(static_cast<uint16_t>(slot)).generation == position.generation;
  for (StandbyCheckpoint& checkpoint : checkpoints_) {
    if (!continues) checkpoint.reached.reset(slot);
    checkpoint.passed.set(slot, checkpoint.reached.test(slot));
  }
  positions_.resize(kSlots / shards_ + 1);
  positions_[slot / shards_] = position;
  present_.set(slot);
  return true;
}

std::optional<bool> StandbyPositions::ApplyCheckpoint(std::string_view fields) {
  const std::optional<SlotSet> reached = ParseSlotSet(TakeNoteField(&fields));
  const std::optional<SlotSet> passed = ParseSlotSet(TakeNoteField(&fields));
  const std::string_view kept = TakeNoteField(&fields);
  if (!reached || !passed) return std::nullopt;
  const SlotSet slots = *reached & present_;
  if (slots.none()) return false;
  if (kept != "*") LeaveCheckpoints(slots, kept);
  auto found = std::ranges::find(checkpoints_, fields, &StandbyCheckpoint::text);
  if (found == checkpoints_.end()) found = checkpoints_.insert(found, {std::string(fields), {}, {}});
  found->reached |= slots;
  found->passed = (found->passed & ~slots) | (*passed & slots);
  return true;
}

std::optional<bool> StandbyPositions::ApplyDrop(std::string_view fields) {
  const std::optional<SlotSet> slots = ParseSlotSet(fields);
  if (!slots) return std::nullopt;
  if ((*slots & present_).none()) return false;
  present_ &= ~*slots;
  present_.none() ? Clear() : LeaveCheckpoints(*slots, "");
  return true;
}

void StandbyPositions::LeaveCheckpoints(const SlotSet& slots, std::string_view kept) {
  for (StandbyCheckpoint& checkpoint : checkpoints_) {
    if (kept.find(CheckpointName(checkpoint.text)) != std::string_view::npos) continue;
    checkpoint.reached &= ~slots;
    checkpoint.passed &= ~slots;
  }
  std::erase_if(checkpoints_, [](const StandbyCheckpoint& checkpoint) { return checkpoint.reached.none(); });
}

std::vector<std::string> StandbyPositions::Describe(const SlotSet& slots) const {
  if (empty()) return {};
  std::vector<std::string> notes(1);
  SlotSet own;
  for (auto slot = static_cast<uint16_t>(shard_); slot < kSlots; slot = static_cast<uint16_t>(slot + shards_)) {
    own.set(slot, slots[slot]);
    if (slots[slot] && present_[slot]) notes.push_back(PositionNote(slot, at(slot)));
  }
  notes.front() = DropNote(own);
  for (const auto& [text, reached, passed] : checkpoints_) {
    if ((reached & own).any()) notes.push_back(CheckpointNote({text, reached & own, passed & own}, "*"));
  }
  return notes;
}

std::string StandbyPositions::Encode() const {
  const std::vector<std::string> notes = Describe();
  std::string encoded;
  AppendResp({notes.begin(), notes.end()}, &encoded);
  return encoded;
}

void StandbyPositions::Load(std::string_view encoded) {
  Clear();
  std::vector<std::string_view> notes;
  if (!TakeResp(&encoded, &notes)) return;
  for (const std::string_view note : notes) Apply(note);
}

}  // namespace skein::storage
