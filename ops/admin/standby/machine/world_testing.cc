#include "ops/admin/standby/machine/world_testing.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "fmt/format.h"
#include "storage/shard/slot_effects.h"
#include "storage/shard/standby_steps.h"

namespace skein::admin::simulated {
namespace {

void ReplayRecord(const Record& record, Shard& shard) {
  const size_t flush = record.effects.rfind(FlushEffect());
  shard.data =
      flush == std::string::npos ? shard.data + record.effects : record.effects.substr(flush + FlushEffect().size());
  if (!record.note.empty()) shard.positions.Apply(record.note);
}

bool IsStandbyIn(const Cluster& cluster, uint16_t slot, int64_t generation) {
  return !cluster.RoleOfPrimary(slot).writable() && cluster.RoleOfPrimary(slot).generation == generation;
}

bool TakesChangesIn(const Cluster& cluster, uint16_t slot, int64_t generation) {
  return IsStandbyIn(cluster, slot, generation) &&
         std::cmp_less_equal(cluster.shards[slot].positions.at(slot).generation, generation);
}

uint64_t PositionIn(const Cluster& cluster, uint16_t slot, int64_t generation) {
  const storage::SlotPosition position = cluster.shards[slot].positions.at(slot);
  return std::cmp_equal(position.generation, generation) ? position.id : 0;
}

absl::Status NoAnswer() { return absl::UnavailableError("a node does not answer"); }
absl::Status OtherPosition() { return absl::UnavailableError("a slot has another position than expected"); }

}  // namespace

const std::string& FlushEffect() {
  static const std::string effect = [] {
    std::string bytes;
    storage::WriteEffect(storage::Verb::kFlushAll, {}, {}, &bytes);
    return bytes;
  }();
  return effect;
}

void World::Append(Shard& shard, Record record) {
  ReplayRecord(record, shard);
  shard.log.push_back(std::move(record));
}

void World::AppendWrite(Cluster& cluster, uint16_t slot) {
  const ClusterRole& role = cluster.RoleOfPrimary(slot);
  const storage::SlotPosition seal{.generation = static_cast<uint64_t>(role.generation) + 1, .partial = true};
  if (seals_ && role.writable() && role.serial != 0 && cluster.shards[slot].positions.at(slot) != seal)
    Append(cluster.shards[slot], {NewId(), "", storage::StandbyPositions::PositionNote(slot, seal)});
  const uint64_t id = NewId();
  promised_[slot].push_back(fmt::format("w{},", id));
  Append(cluster.shards[slot], {id, promised_[slot].back(), "", /*of_client=*/true});
}

void World::Write() {
  const auto slot = static_cast<uint16_t>(Below(kShards));
  for (Cluster& cluster : clusters_) {
    if (cluster.RoleOfPrimary(slot).writable()) AppendWrite(cluster, slot);
  }
}

void World::Prepare() {
  Cluster& cluster = clusters_[Below(2)];
  const auto slot = static_cast<uint16_t>(Below(kShards));
  if (cluster.RoleOfPrimary(slot).writable()) ++cluster.shards[slot].prepared;
}

void World::RunPrepared() {
  Cluster& cluster = clusters_[Below(2)];
  const auto slot = static_cast<uint16_t>(Below(kShards));
  if (cluster.shards[slot].prepared == 0) return;
  --cluster.shards[slot].prepared;
  AppendWrite(cluster, slot);
  must_check_ = true;
}

void World::Define() {
  Cluster& cluster = clusters_[Below(2)];
  if (cluster.AcceptsWrites()) cluster.definitions = static_cast<int>(NewId());
}

void World::Replicate() {
  Shard& shard = clusters_[Below(2)].shards[Below(kShards)];
  shard.replicated += Below(shard.log.size() - shard.replicated + 1);
}

void World::SpreadRole(bool to_replica) {
  Cluster& cluster = clusters_[Below(2)];
  Shard& shard = cluster.shards[Below(kShards)];
  size_t& known = to_replica ? shard.replica_role : shard.primary_role;
  must_check_ |= std::exchange(known, cluster.roles.size() - 1) != cluster.roles.size() - 1;
}

void World::FailOver() {
  Cluster& cluster = clusters_[Below(2)];
  const auto slot = static_cast<uint16_t>(Below(kShards));
  Shard& shard = cluster.shards[slot];
  for (; shard.log.size() > shard.replicated; shard.log.pop_back()) {
    if (shard.log.back().of_client) std::erase(promised_[slot], shard.log.back().effects);
  }
  shard.data.clear();
  shard.positions.Clear();
  for (const Record& record : shard.log) ReplayRecord(record, shard);
  std::swap(shard.primary_role, shard.replica_role);
  must_check_ = true;
}

void World::DeliverLateRequest() {
  if (late_.empty()) return;
  std::swap(late_[Below(late_.size())], late_.back());
  late_.back()();
  late_.pop_back();
}

void World::Settle() {
  fault_percent_ = 0;
  while (!late_.empty()) DeliverLateRequest();
  for (Cluster& cluster : clusters_) {
    for (uint16_t slot = 0; slot < kShards; ++slot) {
      Shard& shard = cluster.shards[slot];
      must_check_ |= shard.prepared != 0 || shard.primary_role != cluster.roles.size() - 1;
      for (; shard.prepared != 0; --shard.prepared) AppendWrite(cluster, slot);
      shard.primary_role = shard.replica_role = cluster.roles.size() - 1;
      shard.replicated = shard.log.size();
    }
  }
}

bool World::Request(std::function<void()> run) {
  const bool fails = Chance(fault_percent_);
  if (!fails || Chance(33)) {
    run();
  } else if (Chance(50)) {
    late_.push_back(std::move(run));
  }
  return !fails;
}

absl::StatusOr<role::SiteView> World::Survey(Cluster& cluster) {
  std::optional<size_t> newest;
  const size_t silent_percent = Chance(fault_percent_) ? 70 : 0;
  for (const Shard& shard : cluster.shards) {
    for (const size_t known : {shard.primary_role, shard.replica_role}) {
      if (!Chance(silent_percent)) newest = std::max(newest.value_or(0), known);
    }
  }
  if (!newest) return NoAnswer();
  return cluster.roles[*newest];
}

absl::Status World::SetRole(Cluster& cluster, const ClusterRole& role, const std::string& note) {
  const auto accepted = std::make_shared<bool>(false);
  const bool answered = Request([this, &cluster, role, note, accepted] {
    const auto fields = [](const ClusterRole& r) {
      return std::tie(r.serial, r.name, r.generation, r.peer, r.cancelled);
    };
    *accepted = fields(cluster.role()) == fields(role);
    if (*accepted || role.serial != cluster.role().serial + 1) return;
    *accepted = must_check_ = true;
    const bool has_point = role.writable() && role::PromotionNote::Parse(note).point == "point";
    cluster.roles.push_back({role.cluster, role, note, has_point});
    Shard& asked = cluster.shards[Below(kShards)];
    (Chance(50) ? asked.primary_role : asked.replica_role) = cluster.roles.size() - 1;
    if (role.writable() && cluster.roles.end()[-2].role.name == kStandbyRole &&
        cluster.definitions != OtherThan(cluster).definitions) {
      Violate(role.cluster + " has been promoted with other definitions");
    }
  });
  if (!answered) return NoAnswer();
  return *accepted ? absl::OkStatus() : absl::UnavailableError("the role has changed meanwhile");
}

absl::StatusOr<storage::StandbyPositions> World::ReadPositions(Cluster& cluster, int64_t generation) {
  storage::StandbyPositions positions;
  for (uint16_t slot = 0; slot < kShards; ++slot) {
    if (!IsStandbyIn(cluster, slot, generation) || Chance(fault_percent_)) return NoAnswer();
    if (PositionIn(cluster, slot, generation) == 0) continue;
    for (const std::string& note : cluster.shards[slot].positions.Describe()) positions.Apply(note);
  }
  return positions;
}

absl::Status World::SendSteps(Cluster& cluster, int64_t generation, StepQueues& queues) {
  const auto slot = static_cast<uint16_t>(Below(kShards));
  if (!queues.waiting()[slot]) return absl::OkStatus();
  const std::string steps = queues.Batches(storage::SlotSet().set(slot), StepQueues::kBatchBytes).front().bytes;
  const bool answered = Request([this, &cluster, generation, slot, steps] {
    if (!TakesChangesIn(cluster, slot, generation)) return;
    for (std::string_view rest = steps;
         const std::optional<storage::StandbyStep> step = storage::TakeStandbyStep(&rest);) {
      if (step->from != PositionIn(cluster, slot, generation)) continue;
      const storage::SlotPosition position{static_cast<uint64_t>(generation), step->to, 0, step->partial};
      Append(cluster.shards[slot],
             {NewId(), std::string(step->effects), storage::StandbyPositions::PositionNote(slot, position)});
    }
  });
  if (!answered || !TakesChangesIn(cluster, slot, generation)) return absl::OkStatus();
  return queues.Confirm(slot, PositionIn(cluster, slot, generation)) ? absl::OkStatus() : OtherPosition();
}

absl::StatusOr<bool> World::AddCheckpoint(Cluster& cluster, int64_t generation, const StepQueues& queues,
                                          const storage::SlotSet& slots, const std::string& text,
                                          const std::string& kept) {
  bool added = true;
  for (uint16_t slot = 0; slot < kShards; ++slot) {
    if (!slots[slot]) continue;
    const storage::SlotSet own = storage::SlotSet().set(slot);
    const auto matches = [&cluster, generation, slot, digest = queues.Digest(own)] {
      return storage::PositionDigest(slot, PositionIn(cluster, slot, generation)) == digest;
    };
    const std::string note = storage::StandbyPositions::CheckpointNote({text, own, {}}, kept);
    const bool answered = Request([this, &cluster, generation, slot, matches, note] {
      if (TakesChangesIn(cluster, slot, generation) && matches()) Append(cluster.shards[slot], {NewId(), "", note});
    });
    if (!answered || !TakesChangesIn(cluster, slot, generation)) {
      added = false;
    } else if (!matches()) {
      return OtherPosition();
    }
  }
  return added;
}

bool World::AwaitReplicas(Cluster& cluster) {
  if (Chance(fault_percent_)) return false;
  for (Shard& shard : cluster.shards) shard.replicated = shard.log.size();
  return true;
}

void World::Violate(std::string what) {
  if (violation_.empty()) violation_ = std::move(what);
}

void World::CheckWrites(const Cluster& cluster, uint16_t slot) {
  const std::string& data = cluster.shards[slot].data;
  size_t at = 0;
  for (const std::string& write : promised_[slot]) {
    at = data.find(write, at);
    if (at == std::string::npos) return Violate(cluster.role().cluster + " lacks " + write);
    if (data.find(write, at + 1) != std::string::npos)
      return Violate(cluster.role().cluster + " has repeated " + write);
  }
}

const std::string& World::Violation() {
  if (!std::exchange(must_check_, false)) return violation_;
  if (clusters_[0].AcceptsWrites() && clusters_[1].AcceptsWrites()) Violate("both clusters accept writes");
  for (const Cluster& cluster : clusters_) {
    for (uint16_t slot = 0; slot < kShards; ++slot) {
      if (cluster.RoleOfPrimary(slot).writable()) CheckWrites(cluster, slot);
    }
  }
  return violation_;
}

}  // namespace skein::admin::simulated
