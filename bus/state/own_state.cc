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

void WriteAnnouncedOptions(const EngineOptions& options, proto::NodeRecord* record) {
  if (!options.ip.empty()) {
    record->set_ip(options.ip);
  } else if (record->ip_fixed()) {
    record->clear_ip();
  }
  record->set_ip_fixed(!options.ip.empty());
  record->set_hostname(options.hostname);
  record->set_name(options.name);
  record->set_availability_zone(options.availability_zone);
  record->set_machine(options.machine);
  record->set_member_key(options.member_key);
  record->set_may_form(options.form_primaries != 0 && !options.brings_data);
  record->set_brings_data(options.brings_data);
  record->set_witness(options.witness);
  record->set_preferred_endpoint(static_cast<proto::EndpointType>(options.preferred_endpoint));
  record->set_port(options.port);
  record->set_tls_port(options.tls_port);
  record->set_bus_port(options.bus_port);
  record->set_client_ipv4(options.client.ipv4);
  record->set_client_ipv6(options.client.ipv6);
  record->set_client_port(options.client.port);
  record->set_client_tls_port(options.client.tls_port);
  record->set_sentinel_port(options.client.sentinel_port);
  record->set_databases(options.databases > 1 ? options.databases : 0);
  record->set_no_failover(options.no_failover);
  record->set_software(kSoftware);
  // Release 0.5.0 reads these two.
  record->set_knows_transfers(true);
  record->set_knows_quorum(true);
  record->set_wants_quorum(options.quorum);
}

}  // namespace

void OwnState::NewIdentity(Random* random) {
  record_.Edit().Clear();
  record_.Edit().set_id(NodeId::Make(random).Bytes());
  record_.Edit().set_shard_id(NodeId::Make(random).Bytes());
  primary_since_ = 0;
  newcomer_ = true;
}

void OwnState::Load(const proto::NodeRecord& saved, const Record& parsed, bool newcomer) {
  record_.Edit() = saved;
  durable_ = std::make_shared<proto::NodeRecord>(saved);
  primary_since_ = saved.version();
  slots_.Replace(ToSet(parsed.claims));
  slots_.SetDurable(slots_.claimed());
  cluster_ = parsed.cluster;
  transfers_ = parsed.transfers;
  newcomer_ = newcomer;
  dirty_->Clear(Dirty::kSaveNow);
  transfers_ = Inherited(parsed.transfers);
}

void OwnState::Reset(Random* random) {
  DropPrimaryState();
  WriteMigrations({}, {}, &record_.Edit());
  slots_.Clear(&waiting_);
  if (!record_->primary_id().empty()) StartShard(NodeId::Make(random));
  record_.Edit().clear_leaving();
  record_.Edit().clear_predecessors();
  record_.Edit().clear_replaced_shard();
  record_.Edit().clear_database_placements();
  SuspendRecord();
}

void OwnState::Announce(const EngineOptions& options) { WriteAnnouncedOptions(options, &record_.Edit()); }

void OwnState::AdoptOptions(const EngineOptions& options) {
  proto::NodeRecord next = *record_;
  WriteAnnouncedOptions(options, &next);
  next.set_lease_ms(static_cast<uint32_t>(options.node_timeout_ms));
  if (next.SerializeAsString() == record_->SerializeAsString()) return;
  record_.Edit() = std::move(next);
  SuspendRecord();
}

void OwnState::SetFailoverPolicy(bool quorum, bool no_failover) {
  record_.Edit().set_wants_quorum(quorum);
  record_.Edit().set_no_failover(no_failover);
}

void OwnState::JoinCluster(const ClusterId& cluster) {
  cluster_ = cluster;
  record_.Edit().set_cluster_epoch(cluster.epoch);
  if (cluster.empty()) {
    record_.Edit().clear_cluster_id();
  } else {
    record_.Edit().set_cluster_id(cluster.id.Bytes());
  }
}

void OwnState::DropPrimaryState() {
  SetElectorate(/*own=*/false, {});
  record_.Edit().clear_group_stage();
  record_.Edit().clear_reserved_epoch();
  record_.Edit().clear_transfers();
  transfers_ = Transfers();
  migrating_ = PeersBySlot();
  importing_ = PeersBySlot();
  standing_down_ = false;
}

void OwnState::Follow(const Record& primary) {
  record_.Edit().set_primary_id(primary.id.Bytes());
  MoveToShard(primary.shard_id);
  dirty_->Mark(Dirty::kPublishNow);
  DropPrimaryState();
}

void OwnState::Promote(const Record& predecessor, const SlotSet& slots, uint64_t epoch) {
  record_.Edit().clear_primary_id();
  record_.Edit().set_config_epoch(std::max(record_->config_epoch(), epoch));  // an operator may have raised it
  record_.Edit().set_elected_epoch(epoch);
  slots_.Replace(slots);
  dirty_->Mark(Dirty::kPublish | Dirty::kOwners);
  SetStage(predecessor.stage);
  transfers_ = Inherited(predecessor.transfers);
  if (predecessor.id.bytes() == record_->id()) return;

  migrating_ = PeersOf(predecessor.migrating, slots);
  importing_ = PeersOf(predecessor.importing, ~slots);
  std::vector<NodeId> witnesses;
  if (predecessor.own_electorate) {
    witnesses.push_back(predecessor.id);
    for (const NodeId& id : predecessor.witnesses) {
      if (id.bytes() != record_->id()) witnesses.push_back(id);
    }
  }
  SetElectorate(predecessor.own_electorate, witnesses);
}

void OwnState::StartShard(const NodeId& shard) {
  record_.Edit().clear_primary_id();
  MoveToShard(shard);
  dirty_->Mark(Dirty::kPublishNow);
}

void OwnState::Claim(const SlotSet& slots) {
  slots_.CancelRelease(slots);
  slots_.Claim(slots);
  dirty_->Mark(Dirty::kSaveNow | Dirty::kOwners);
}

void OwnState::ReplaceLostShard(const Record& owner, const SlotSet& slots, int64_t unix_ms) {
  Claim(slots);
  SetStage(owner.stage);
  record_.Edit().set_replaced_shard(owner.shard_id.Bytes());
  record_.Edit().set_replaced_unix_ms(unix_ms);
}

void OwnState::ForgetLostShard() {
  record_.Edit().clear_replaced_shard();
  record_.Edit().clear_replaced_unix_ms();
}

bool OwnState::OnTopologyApplied(uint64_t topology) {
  if (!slots_.OnTopologyApplied(topology, &waiting_)) return false;
  dirty_->Mark(Dirty::kSaveNow | Dirty::kOwners);
  return true;
}

void OwnState::StopMigrationsWith(const NodeId& peer) {
  const auto with_peer = [&](const auto& entry) { return entry.second == peer; };
  migrating_.EraseIf(with_peer);
  importing_.EraseIf(with_peer);
}

void OwnState::StartMigrating(uint16_t slot, const NodeId& target) {
  migrating_.Edit()[slot] = target;
  ScheduleWrite();
}

void OwnState::StartImporting(uint16_t slot, const NodeId& source) {
  importing_.Edit()[slot] = source;
  ScheduleWrite();
}

void OwnState::RetargetMigrations(const std::map<NodeId, NodeId>& successors) {
  for (PeersBySlot* peers : {&migrating_.Edit(), &importing_.Edit()}) {
    for (auto& [slot, peer] : *peers) {
      if (const auto found = successors.find(peer); found != successors.end()) peer = found->second;
    }
  }
  dirty_->Mark(Dirty::kSaveNow | Dirty::kPublishNow);
}

void OwnState::AdvanceTransfer(NodeId id, TransferStage stage) {
  const auto found = std::ranges::find(transfers_.Edit(), id, &Transfer::id);
  CHECK(found != transfers_->end()) << "unknown transfer";
  found->stage = stage;
}

void OwnState::EndTransfer(NodeId id) {
  const auto found = std::ranges::find(*transfers_, id, &Transfer::id);
  CHECK(found != transfers_->end()) << "unknown transfer";
  transfers_.Edit().erase(found);
}

void OwnState::SetElectorate(bool own, const std::vector<NodeId>& witnesses) {
  record_.Edit().set_own_electorate(own);
  record_.Edit().clear_witnesses();
  for (const NodeId& id : witnesses) record_.Edit().add_witnesses(id.Bytes());
}

std::vector<NodeId> OwnState::Witnesses() const {
  std::vector<NodeId> ids;
  for (const std::string& bytes : record_->witnesses()) {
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

SlotSet OwnState::ReleasedSinceLastWrite() const { return SlotsOfOwnRecord(*record_) & ~slots_.claimed(); }

OwnState::Write OwnState::BeginWrite(const proto::NodeRecord* previous, bool unassigns) {
  if (unassigns) record_.Edit().set_unassigned_version(record_->version() + 1);
  WriteSlots(slots_.claimed(), &record_.Edit());
  WriteTransfers(*transfers_, &record_.Edit());
  WriteMigrations(*migrating_, *importing_, &record_.Edit());
  // Every new version is relayed to the whole cluster.
  if (previous == nullptr || previous->SerializeAsString() != record_->SerializeAsString()) {
    record_.Edit().set_version(record_->version() + 1);
    StampMigrations(&record_.Edit());
  }
  dirty_->Clear(Dirty::kSaveNow);
  return {std::make_shared<proto::NodeRecord>(*record_), std::exchange(waiting_, {})};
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
