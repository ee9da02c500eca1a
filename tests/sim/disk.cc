// The simulated nodes.conf of each node.
#include <algorithm>
#include <memory>
#include <utility>

#include "bus/state/node.h"
#include "glog/logging.h"
#include "proto/node_state.pb.h"
#include "tests/sim/keys.h"
#include "tests/sim/world_parts.h"

namespace skein::sim {

void World::Persist(int n, const bus::PersistEffect& persist) {
  bool fail = Chance(faults.persist_fail) || nodes_[n]->disk_full;
  int64_t at = now_ + (Late() ? late_ms : Between(faults.persist_min, faults.persist_max));
  if (SimNode& node = *nodes_[n]; node.ailments.sync_ms != 0) {
    // It syncs the file and its folder. Requests that arrive meanwhile share the next write.
    const int64_t write_ms = 2 * node.ailments.sync_ms;
    if (node.disk_busy_ms - now_ <= write_ms) node.disk_busy_ms = std::max(node.disk_busy_ms, now_) + write_ms;
    at = node.disk_busy_ms;
  }
  if (plant == Plant::kEarlyPersisted && !fail) {
    At(now_, [this, n, life = nodes_[n]->life, id = persist.id] { Feed(n, life, bus::PersistedEvent{id}); });
  }
  At(at, [this, n, life = nodes_[n]->life, id = persist.id, fail, state = Packed(persist.state)] {
    SimNode& node = *nodes_[n];
    if (!node.up || node.life != life) return;
    if (fail) return Feed(n, life, bus::PersistFailedEvent{id, "No space left on device"});
    // Writes may overtake each other here: an older state never replaces a newer one.
    if (id > node.disk_id) {
      node.disk_id = id;
      if (plant == Plant::kForgottenClaims) node.disk_before = node.disk;
      const uint64_t version = node.disk_version;
      SetDisk(&node, state);
      if (on_written) on_written(*state);
      if (closed_slots && node.disk_version != version) Log(std::to_string(n) + " has written " + RecordOnDisk(n));
    }
    Feed(n, life, bus::PersistedEvent{id});
  });
}

void World::RewriteDisk(int n, const std::function<void(proto::NodeState*)>& change) {
  if (nodes_[n]->disk == nullptr) return;
  auto state = std::make_shared<proto::NodeState>(*nodes_[n]->disk);
  change(state.get());
  SetDisk(nodes_[n].get(), std::move(state));
}

std::string World::RecordOnDisk(int n) const {
  using std::to_string;
  const absl::StatusOr<bus::Record> r = bus::ReadRecord(nodes_[n]->disk_record);
  if (!r.ok()) return "nothing";
  std::string text = "v" + to_string(r->version);
  if (!r->primary()) return text + " replica of " + to_string(Find(r->primary_id.Hex()));
  text += " epoch " + to_string(r->config_epoch) + " elected " + to_string(r->elected_epoch) + " reserved " +
          to_string(r->reserved_epoch) + " parts " + PartsOf(r->claims).to_string();
  if (r->own_electorate) text += " witnesses";
  for (const bus::NodeId& id : r->witnesses) text += " " + to_string(Find(id.Hex()));
  for (const bus::Transfer& t : r->transfers) {
    text += ", " + t.id.Hex().substr(0, 4) + " " + proto::Transfer::Stage_Name(static_cast<int>(t.stage));
  }
  return text;
}

bus::StatePtr World::Packed(bus::StatePtr state) {
  // Whoever made the state has handed it over, and did not create it as a constant.
  if (size() >= kLargeWorld) saved_members_.Pack(std::const_pointer_cast<proto::NodeState>(state).get());
  return state;
}

void World::SetDisk(SimNode* node, bus::StatePtr state) {
  proto::NodeRecord own;
  CHECK(own.ParseFromString(state->own_record()));
  std::vector<bus::SlotRange> claims;
  if (!bus::ReadSlots(own, &claims)) Broken("own record with bad slots");
  node->disk = Packed(std::move(state));
  node->disk_version = own.version();
  node->disk_record = node->disk->own_record();
  node->disk_claims = bus::ToSet(claims);
  node->disk_group = own.shard_id();
  if (std::exchange(node->disk_elected_epoch, own.elected_epoch()) != own.elected_epoch()) node->replaced.reset();
  node->replaced &= node->disk_claims;
}

}  // namespace skein::sim
