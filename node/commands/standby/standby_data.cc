// The subcommands of STANDBY that use the data. They lack the flag "write", which a standby refuses and which would put
// them into the category @write, so they make the checks of a write themselves.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/refusals.h"
#include "node/commands/standby/standby.h"
#include "node/search/search_service.h"
#include "node/shards/write_gate.h"
#include "storage/base/address_space.h"
#include "storage/rdb/lz4_block.h"
#include "storage/shard/slot_effects.h"
#include "storage/shard/standby_slots.h"

namespace skein::node {
namespace {

// The storage shards of this node, for the duration of one command.
class StandbyShards {
 public:
  struct Part {
    storage::Shard* shard;
    const WriteGate* gate;
    storage::StandbySlots slots;
  };

  explicit StandbyShards(Call& call) : call_(call) {
    call.loop->ForEachShard([this](storage::Shard& shard, const SlotStats*) {
      const WriteGate& gate = call_.loop->GateOf(shard.index());
      parts_.push_back(
          {&shard, &gate, {&shard, gate.standby.generation, Sharded(*call_.config), UsableDatabases(*call_.config)}});
    });
  }

  // Replies with an error and returns false unless this is a primary of the requested standby, and can write.
  bool Admit() {
    if (!IsStandbyOfRequest(call_)) return false;
    const std::string refusal = Refusal();
    if (!refusal.empty()) call_.reply->Error(refusal);
    return refusal.empty();
  }

  // Like Admit. It also refuses if a seal in the logs shows that this node's role is outdated.
  bool AdmitChange() {
    if (!Admit()) return false;
    const auto is_sealed = [](const Part& part) {
      const auto first_slot = static_cast<uint16_t>(part.shard->index());
      return part.shard->standby_positions().at(first_slot).generation > part.gate->standby.generation;
    };
    if (std::ranges::none_of(parts_, is_sealed)) return true;
    call_.reply->Error("NOTSTANDBY This cluster has been promoted, although this node does not have its new role yet");
    return false;
  }

  std::vector<Part>& parts() { return parts_; }
  storage::StandbySlots& Of(uint16_t slot) { return parts_[slot % parts_.size()].slots; }
  bool Serves(uint16_t slot) const {
    const Part& part = parts_[slot % parts_.size()];
    const SlotState state = part.gate->routing->state(slot);
    // No key leaves a slot that is open for a key-by-key migration, because a standby refuses MIGRATE.
    return (state == SlotState::kOwned || state == SlotState::kMigrating) && (slot == 0 || Sharded(*call_.config)) &&
           !part.shard->migration().pinned_slots().Contains(slot);
  }

  // The margin lets it follow a source that evicts at the same limit.
  bool IsFull() const {
    const uint64_t limit = call_.config->maxmemory;
    uint64_t used = call_.node->search()->counted_bytes();
    for (const Part& part : parts_) used += part.shard->memory().live;
    return limit != 0 && used > limit + limit / 16;
  }

 private:
  std::string Refusal() const {
    for (const auto& [shard, gate, slots] : parts_) {
      if (std::to_string(gate->standby.generation) != call_.argv[2]) return "TRYAGAIN This node is changing its role";
      if (!gate->is_primary()) return kReadOnly;
      if (gate->guard.any() || shard->loading()) return kLoading;
      const absl::Status room = shard->MayWrite();
      if (absl::IsUnavailable(room)) return "TRYAGAIN Writes are waiting for the disk or for memory";
      if (!room.ok()) return std::string(TextOf(room));
    }
    const bool has_lease = call_.node->bus()->writable_until_ms() > call_.loop->now_mono_ms();
    return has_lease ? "" : "CLUSTERDOWN The cluster is down";
  }

  Call& call_;
  std::vector<Part> parts_;
};

// A full node still takes the steps with which a switchover marks its slots, and those that only empty a slot.
bool MayGrow(const storage::StandbyStep& step) {
  std::string flush;
  storage::WriteEffect(storage::Verb::kFlushAll, {}, {}, &flush);
  return !step.effects.empty() && step.effects != flush;
}

// The message of an error is the reply.
absl::StatusOr<std::string> ExpandStandbySteps(const Call& call) {
  const Args blocks = call.argv.subspan(3);
  const size_t most = blocks.size() * storage::kMaxLz4BlockBytes;
  if (blocks.size() > 1 && most > call.config->client_query_buffer_limit) {
    return absl::ResourceExhaustedError("OOM A transaction of the source exceeds client-query-buffer-limit");
  }
  if (!storage::CanAllocate((1 + storage::kCopiesOfWrite) * most)) {
    return absl::ResourceExhaustedError("OOM The system refuses the memory for the changes of the source");
  }
  std::string steps;
  if (blocks.size() > 1) steps.reserve(most);
  for (const std::string_view block : blocks) {
    if (!storage::ExpandLz4Block(block, &steps)) return absl::InvalidArgumentError("ERR A block is malformed");
  }
  return steps;
}

}  // namespace

void StandbyPositionsCommand(Call& call) {
  StandbyShards shards(call);
  if (!shards.Admit()) return;
  storage::SlotSet served, valid;
  for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
    if (!shards.Serves(slot)) continue;
    served.set(slot);
    valid.set(slot, shards.Of(slot).PositionOf(slot).id != 0);
  }
  std::vector<std::string> words = {storage::SlotSetText(served)};
  for (const StandbyShards::Part& part : shards.parts()) {
    for (std::string& note : part.shard->standby_positions().Describe(valid)) words.push_back(std::move(note));
  }
  call.reply->Array(words.size());
  for (const std::string& word : words) call.reply->Bulk(word);
}

void StandbyApply(Call& call, std::span<const std::string_view> /*partials*/) {
  // After so many deletions in a storage shard, its other steps are postponed, so that readers get a turn.
  constexpr uint64_t kMaxFlushedKeys = 4096;
  StandbyShards shards(call);
  if (!shards.AdmitChange()) return;
  const bool is_full = shards.IsFull();
  bool lacks_memory = false;
  const absl::StatusOr<std::string> steps = ExpandStandbySteps(call);
  if (!steps.ok()) return call.reply->Error(TextOf(steps.status()));
  std::string outcomes;
  for (std::string_view rest = *steps; !rest.empty();) {
    const std::optional<storage::StandbyStep> step = storage::TakeStandbyStep(&rest);
    if (!step) return call.reply->Error("ERR A step is malformed");
    if (is_full && MayGrow(*step)) {
      lacks_memory = true;
      continue;
    }
    storage::StandbySlots& slots = shards.Of(step->slot);
    std::optional<uint64_t> position;
    if (shards.Serves(step->slot) && slots.flushed_keys() < kMaxFlushedKeys && !call.node->search()->any_overloaded()) {
      if (const absl::Status status = slots.Apply(*step); !status.ok()) {
        return call.reply->Error("ERR A change of the source cannot be applied: " + std::string(TextOf(status)));
      }
      position = slots.PositionOf(step->slot).id;
    }
    storage::AppendStepOutcome(position, step->to, &outcomes);
  }
  if (lacks_memory) return call.reply->Error("OOM The source's data does not fit into maxmemory of this standby node");
  call.reply->Bulk(outcomes);
}

void StandbyAddCheckpoint(Call& call, std::span<const std::string_view> /*partials*/) {
  constexpr size_t kMaxKeptBytes = 2 * 17, kMaxTextBytes = size_t{4} << 20;
  StandbyShards shards(call);
  if (!shards.AdmitChange()) return;
  const std::optional<storage::SlotSet> slots = storage::ParseSlotSet(call.argv[3]);
  const std::optional<storage::SlotSet> passed = storage::ParseSlotSet(call.argv.size() > 7 ? call.argv[7] : "");
  const std::string_view kept = call.argv[5], text = call.argv[6];
  if (!slots || !passed || (*passed & ~*slots).any() || call.argv.size() > 8 || kept.size() > kMaxKeptBytes ||
      kept.find_first_not_of("0123456789abcdef,") != kept.npos || text.size() > kMaxTextBytes) {
    return call.reply->SyntaxError();
  }
  uint64_t digest = 0;
  storage::SlotSet stray;
  for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
    const StandbyShards::Part& part = shards.parts()[slot % shards.parts().size()];
    if (part.gate->routing->IsStray(slot)) stray.set(slot);
    if (!slots->test(slot)) continue;
    if (!shards.Serves(slot)) return call.reply->Error("TRYAGAIN This node does not serve all of these slots");
    digest += storage::PositionDigest(slot, part.slots.PositionOf(slot).id);
  }
  if (std::to_string(digest) != call.argv[4]) return call.reply->Integer(0);
  const std::string drop = storage::StandbyPositions::DropNote(stray);
  for (StandbyShards::Part& part : shards.parts()) {
    storage::RecordStandbyNote(*part.shard, drop);
    part.slots.AddCheckpoint(*slots, text, kept);
  }
  for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
    if (!passed->test(slot)) continue;
    // Any step takes a slot past its checkpoints, and one without effects cannot fail.
    const storage::SlotPosition at = shards.Of(slot).PositionOf(slot);
    shards.Of(slot).Apply({slot, at.partial, at.id, at.id, {}}).IgnoreError();
  }
  call.reply->Integer(1);
}

void StandbySetIndexes(Call& call, std::span<const std::string_view> /*partials*/) {
  StandbyShards shards(call);
  if (!shards.AdmitChange()) return;
  if (Sharded(*call.config)) return call.reply->Error("ERR A sharded cluster needs STANDBY SHAREINDEXES");
  storage::IndexDefinitions wanted;
  if (!ParseStandbyIndexes(call, &wanted)) return;
  storage::IndexStore& store = shards.parts()[storage::kLibraryShard].shard->index_store();
  const storage::IndexDefinitions present = store.all();
  for (const auto& [name, definition] : present) {
    if (!wanted.contains(name)) store.Delete(name);
  }
  for (const auto& [name, definition] : wanted) {
    if (!present.contains(name) || *present.at(name) != *definition) store.Set(*definition);
  }
  call.reply->Ok();
}

}  // namespace skein::node
