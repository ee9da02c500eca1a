#include "node/server/standby_seal.h"

#include <optional>

#include "node/util/clock.h"
#include "storage/shard/standby_slots.h"

namespace skein::node {
namespace {

bool AcceptsClientWrites(ShardHost& host) {
  const WriteGate& gate = host.state().gate;
  return gate.is_primary() && gate.Open() && !host.loading();
}

void ReplaceStandbyPositions(ShardHost& host, std::optional<storage::SlotPosition> seal, int64_t now_ms) {
  using storage::StandbyPositions;
  host.BeginBackground(now_ms);
  storage::RecordStandbyNote(*host.shard(), StandbyPositions::DropNote(storage::SlotSet().set()));
  if (seal)
    storage::RecordStandbyNote(*host.shard(), StandbyPositions::PositionNote(static_cast<uint16_t>(host.index), *seal));
  host.EndBackground();
}

}  // namespace

void SealStandbyPositions(ShardHost& host, CatalogService& catalog, int64_t now_ms) {
  if (!AcceptsClientWrites(host)) return;
  const StandbyRole role = catalog.standby().status(ReadMonoMs()).role;
  if (role.serial == 0 || role.gate().read_only()) return;
  const storage::SlotPosition seal{.generation = role.generation + 1, .partial = true};
  if (host.shard()->standby_positions().at(static_cast<uint16_t>(host.index)) != seal)
    ReplaceStandbyPositions(host, seal, now_ms);
}

void DropStandbyPositionsWithoutRole(ShardHost& host, CatalogService& catalog, int64_t now_ms) {
  if (!AcceptsClientWrites(host) || !host.shard()->MayWrite().ok()) return;
  if (catalog.standby().status(ReadMonoMs()).role.serial == 0 && !catalog.IsSettling())
    ReplaceStandbyPositions(host, std::nullopt, now_ms);
}

}  // namespace skein::node
