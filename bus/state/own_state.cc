#include "bus/state/own_state.h"

#include <algorithm>

#include "glog/logging.h"

namespace skein::bus {

namespace {

SlotSet SlotsOfOwnRecord(const proto::NodeRecord& record) {
  std::vector<SlotRange> ranges;
  CHECK(ReadSlots(record, &ranges)) << "own record has bad slots";
  return ToSet(ranges);
}

}  // namespace

void OwnState::NewIdentity(Random* random) {
  record_.Clear();
  record_.set_id(NodeId::Make(random).Bytes());
  record_.set_shard_id(NodeId::Make(random).Bytes());
  primary_since_ = 0;
  newcomer_ = true;
}

void OwnState::Load(const proto::NodeRecord& saved, const Record& parsed, bool newcomer) {
  record_ = saved;
  durable_ = std::make_shared<proto::NodeRecord>(saved);
  primary_since_ = saved.version();
  slots_.Replace(ToSet(parsed.claims));
  slots_.SetDurable(slots_.claimed());
  cluster_ = parsed.cluster;
  transfers_ = Inherited(parsed.transfers);
  dirty_ = transfers_ != parsed.transfers;
  newcomer_ = newcomer;
}

void OwnState::Reset(Random* random) {
  DropPrimaryState();
  WriteMigrations({}, {}, &record_);
  slots_.Clear(&waiting_);
  if (!record_.primary_id().empty()) StartShard(NodeId::Make(random));
  record_.clear_leaving();
  record_.clear_predecessors();
  record_.clear_replaced_shard();
  record_.clear_database_placements();
  SuspendRecord();
}

void OwnState::Announce(const EngineOptions& options) {
  if (!options.ip.empty()) {
    record_.set_ip(options.ip);
  } else if (record_.ip_fixed()) {
    record_.clear_ip();
  }
  record_.set_ip_fixed(!options.ip.empty());
  record_.set_hostname(options.hostname);
  record_.set_name(options.name);
  record_.set_availability_zone(options.availability_zone);
  record_.set_machine(options.machine);
  record_.set_member_key(options.member_key);
  record_.set_may_form(options.form_primaries != 0 && !options.brings_data);
  record_.set_brings_data(options.brings_data);
  record_.set_witness(options.witness);
  record_.set_preferred_endpoint(static_cast<proto::EndpointType>(options.preferred_endpoint));
  record_.set_port(options.port);
  record_.set_tls_port(options.tls_port);
  record_.set_bus_port(options.bus_port);
  record_.set_client_ipv4(options.client.ipv4);
  record_.set_client_ipv6(options.client.ipv6);
  record_.set_client_port(options.client.port);
  record_.set_client_tls_port(options.client.tls_port);
  record_.set_sentinel_port(options.client.sentinel_port);
  record_.set_databases(options.databases > 1 ? options.databases : 0);
  record_.set_no_failover(options.no_failover);
  record_.set_software(kSoftware);
  record_.set_knows_transfers(true);
  record_.set_knows_quorum(true);
  record_.set_wants_quorum(options.quorum);
}

void OwnState::AdoptOptions(const EngineOptions& options) {
  const std::string before = record_.SerializeAsString();
  Announce(options);
  record_.set_lease_ms(static_cast<uint32_t>(options.node_timeout_ms));
  if (record_.SerializeAsString() != before) SuspendRecord();
}

void OwnState::SetFailoverPolicy(bool quorum, bool no_failover) {
  Edit().set_wants_quorum(quorum);
  record_.set_no_failover(no_failover);
}

void OwnState::JoinCluster(const ClusterId& cluster) {
  cluster_ = cluster;
  Edit().set_cluster_epoch(cluster.epoch);
  if (cluster.empty()) {
    record_.clear_cluster_id();
  } else {
    record_.set_cluster_id(cluster.id.Bytes());
  }
}

void OwnState::DropPrimaryState() {
  SetElectorate(/*own=*/false, {});
  record_.clear_group_stage();
  record_.clear_reserved_epoch();
  record_.clear_transfers();
  transfers_.clear();
  migrating_.clear();
  importing_.clear();
  standing_down_ = false;
}

void OwnState::Follow(const Record& primary) {
  Edit().set_primary_id(primary.id.Bytes());
  MoveToShard(primary.shard_id);
  DropPrimaryState();
}

void OwnState::Promote(const Record& predecessor, const SlotSet& slots, uint64_t epoch) {
  Edit().clear_primary_id();
  record_.set_config_epoch(std::max(record_.config_epoch(), epoch));  // an operator may have raised it
  record_.set_elected_epoch(epoch);
  slots_.Replace(slots);
  SetStage(predecessor.stage);
  transfers_ = Inherited(predecessor.transfers);
  if (predecessor.id.bytes() == record_.id()) return;

  migrating_ = PeersOf(predecessor.migrating, slots);
  importing_ = PeersOf(predecessor.importing, ~slots);
  std::vector<NodeId> witnesses;
  if (predecessor.own_electorate) {
    witnesses.push_back(predecessor.id);
    for (const NodeId& id : predecessor.witnesses) {
      if (id.bytes() != record_.id()) witnesses.push_back(id);
    }
  }
  SetElectorate(predecessor.own_electorate, witnesses);
}

void OwnState::StartShard(const NodeId& shard) {
  Edit().clear_primary_id();
  MoveToShard(shard);
}

void OwnState::Claim(const SlotSet& slots) {
  slots_.CancelRelease(slots);
  slots_.Claim(slots);
  ScheduleWrite();
}

void OwnState::ReplaceLostShard(const Record& owner, const SlotSet& slots, int64_t unix_ms) {
  Claim(slots);
  SetStage(owner.stage);
  record_.set_replaced_shard(owner.shard_id.Bytes());
  record_.set_replaced_unix_ms(unix_ms);
}

void OwnState::ForgetLostShard() {
  Edit().clear_replaced_shard();
  record_.clear_replaced_unix_ms();
}

bool OwnState::OnTopologyApplied(uint64_t topology) {
  if (!slots_.OnTopologyApplied(topology, &waiting_)) return false;
  ScheduleWrite();
  return true;
}

void OwnState::StopMigrationsWith(const NodeId& peer) {
  for (PeersBySlot* peers : {&migrating_, &importing_}) {
    std::erase_if(*peers, [&](const auto& entry) { return entry.second == peer; });
  }
}

void OwnState::StartMigrating(uint16_t slot, const NodeId& target) {
  migrating_[slot] = target;
  ScheduleWrite();
}

void OwnState::StartImporting(uint16_t slot, const NodeId& source) {
  importing_[slot] = source;
  ScheduleWrite();
}

void OwnState::RetargetMigrations(const std::map<NodeId, NodeId>& successors) {
  for (PeersBySlot* peers : {&migrating_, &importing_}) {
    for (auto& [slot, peer] : *peers) {
      if (const auto found = successors.find(peer); found != successors.end()) peer = found->second;
    }
  }
  ScheduleWrite();
}

void OwnState::AddTransfer(Transfer transfer) {
  transfers_.push_back(std::move(transfer));
  ScheduleWrite();
}

void OwnState::AdvanceTransfer(NodeId id, TransferStage stage) {
  const auto found = std::ranges::find(transfers_, id, &Transfer::id);
  CHECK(found != transfers_.end()) << "unknown transfer";
  found->stage = stage;
  ScheduleWrite();
}

void OwnState::EndTransfer(NodeId id) {
  const auto found = std::ranges::find(transfers_, id, &Transfer::id);
  CHECK(found != transfers_.end()) << "unknown transfer";
  transfers_.erase(found);
  ScheduleWrite();
}

void OwnState::ReplaceTransfers(Transfers transfers) {
  transfers_ = std::move(transfers);
  ScheduleWrite();
}

void OwnState::SetElectorate(bool own, const std::vector<NodeId>& witnesses) {
  Edit().set_own_electorate(own);
  record_.clear_witnesses();
  for (const NodeId& id : witnesses) record_.add_witnesses(id.Bytes());
}

std::vector<NodeId> OwnState::Witnesses() const {
  std::vector<NodeId> ids;
  for (const std::string& bytes : record_.witnesses()) {
    if (const auto id = NodeId::FromBytes(bytes)) ids.push_back(*id);
  }
  return ids;
}

void OwnState::WaitDurable(uint64_t request, std::string text) {
  waiting_.push_back({request, std::move(text)});
  ScheduleWrite();
}

void OwnState::WaitReplicated(uint64_t request, const SetSlotCommand& command) {
  waiting_.push_back({request, "OK", command});
  ScheduleWrite();
}

SlotSet OwnState::ReleasedSinceLastWrite() const { return SlotsOfOwnRecord(record_) & ~slots_.claimed(); }

OwnState::Write OwnState::BeginWrite(const proto::NodeRecord* previous, bool unassigns) {
  dirty_ = false;
  if (unassigns) record_.set_unassigned_version(record_.version() + 1);
  WriteSlots(slots_.claimed(), &record_);
  WriteTransfers(transfers_, &record_);
  WriteMigrations(migrating_, importing_, &record_);
  // Every new version is relayed to the whole cluster.
  if (previous == nullptr || previous->SerializeAsString() != record_.SerializeAsString()) {
    record_.set_version(record_.version() + 1);
    StampMigrations(&record_);
  }
  return {std::make_shared<proto::NodeRecord>(record_), std::exchange(waiting_, {})};
}

void OwnState::OnDurable(std::shared_ptr<const proto::NodeRecord> record) {
  slots_.SetDurable(SlotsOfOwnRecord(*record));
  durable_ = std::move(record);
}

void OwnState::SuspendRecordAndSlots() {
  SuspendRecord();
  slots_.SetDurable({});
}

}  // namespace skein::bus
