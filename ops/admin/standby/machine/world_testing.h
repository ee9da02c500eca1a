// Two simulated clusters, and the network that leads to them. Each cluster has two shards of one slot each, and each
// shard has a primary and an asynchronous replica. A node obeys the newest role that has reached it.
#ifndef SKEIN_OPS_ADMIN_STANDBY_MACHINE_WORLD_TESTING_H_
#define SKEIN_OPS_ADMIN_STANDBY_MACHINE_WORLD_TESTING_H_

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/standby/machine/role_machine.h"
#include "ops/admin/standby/machine/step_queues.h"

namespace skein::admin::simulated {

inline constexpr uint16_t kShards = 2;
inline storage::SlotSet Holders() { return {(1U << kShards) - 1}; }
// The effect that empties a slot. Every other effect appends itself to the slot's data, and ends with a comma.
const std::string& FlushEffect();

struct Record {
  uint64_t id;
  std::string effects, note;
  bool of_client = false;
};

struct Shard {
  explicit Shard(uint16_t slot) : positions(slot, storage::kSlots) {}

  std::vector<Record> log;
  size_t replicated = 0;  // the number of records that the replica has
  std::string data;       // This and `positions` are the result of the log.
  storage::StandbyPositions positions;
  size_t primary_role = 0, replica_role = 0;  // indexes of Cluster::roles
  int prepared = 0;                           // parts of decided transactions, which run under any role
};

struct Cluster {
  explicit Cluster(const std::string& id) : roles{{id, {.cluster = id}}} {}

  const ClusterRole& role() const { return roles.back().role; }
  const ClusterRole& RoleOfPrimary(uint16_t slot) const { return roles[shards[slot].primary_role].role; }
  bool AcceptsWrites() const { return RoleOfPrimary(0).writable() || RoleOfPrimary(1).writable(); }

  std::vector<role::SiteView> roles;  // all that it has had
  std::array<Shard, kShards> shards = {Shard(0), Shard(1)};
  int definitions = 0;  // their version
};

class World {
 public:
  explicit World(uint64_t seed) : random_(seed) {}

  Cluster& cluster(size_t index) { return clusters_[index]; }
  size_t Below(size_t limit) { return random_() % limit; }
  bool Chance(size_t percent) { return Below(100) < percent; }
  uint64_t NewId() { return ++last_id_; }
  uint64_t RandomPosition() { return 2 * NewId(); }
  LinkTime now() const { return now_; }
  void Tick() { now_ += std::chrono::milliseconds(1 + Below(20)); }

  // ---- What clients and nodes do. Each picks a cluster, and a shard or node, at random.
  void Write();
  void Prepare();
  void RunPrepared();
  void Define();
  void Replicate();
  void SpreadRole(bool to_replica);
  // The replica takes over with the role that it knows, and the records that it lacks are lost.
  void FailOver();
  void DeliverLateRequest();
  // Makes primaries accept writes without sealing their positions first.
  void OmitSeals() { seals_ = false; }
  // Ends all faults, and lets everything arrive that is under way.
  void Settle();

  // ---- What tools ask. A request can be lost, lose its reply, or arrive after the tool has given it up.
  void set_fault_percent(size_t percent) { fault_percent_ = percent; }
  absl::StatusOr<role::SiteView> Survey(Cluster& cluster);
  absl::Status SetRole(Cluster& cluster, const ClusterRole& role, const std::string& note);
  absl::StatusOr<storage::StandbyPositions> ReadPositions(Cluster& cluster, int64_t generation);
  // Sends the steps of one slot. Unavailable if it has an unexpected position.
  absl::Status SendSteps(Cluster& cluster, int64_t generation, StepQueues& queues);
  absl::StatusOr<bool> AddCheckpoint(Cluster& cluster, int64_t generation, const StepQueues& queues,
                                     const storage::SlotSet& slots, const std::string& text, const std::string& kept);
  bool AwaitReplicas(Cluster& cluster);

  // The first promise that has been broken, or "".
  const std::string& Violation();
  void Violate(std::string what);
  // The shard must have each acknowledged write once, and in order.
  void CheckWrites(const Cluster& cluster, uint16_t slot);

 private:
  // Returns whether the reply has arrived.
  bool Request(std::function<void()> run);
  void Append(Shard& shard, Record record);
  void AppendWrite(Cluster& cluster, uint16_t slot);
  Cluster& OtherThan(const Cluster& cluster) { return clusters_[&cluster == clusters_.data() ? 1 : 0]; }

  std::mt19937_64 random_;
  std::array<Cluster, 2> clusters_ = {Cluster("east"), Cluster("west")};
  LinkTime now_ = LinkTime() + std::chrono::hours(1);
  uint64_t last_id_ = 0;
  size_t fault_percent_ = 0;
  std::vector<std::function<void()>> late_;
  // By slot, the acknowledged writes, except those that their own shard has lost in a failover.
  std::array<std::vector<std::string>, kShards> promised_;
  bool seals_ = true, must_check_ = false;
  std::string violation_;
};

}  // namespace skein::admin::simulated

#endif  // SKEIN_OPS_ADMIN_STANDBY_MACHINE_WORLD_TESTING_H_
