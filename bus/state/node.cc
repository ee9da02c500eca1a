#include "bus/state/node.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/state/limits.h"
#include "proto/bus.pb.h"

namespace skein::bus {

namespace {
absl::Status Bad(const std::string& what) { return absl::InvalidArgumentError(absl::StrCat("node record: ", what)); }
}  // namespace

void ReadClientFields(const proto::NodeRecord& in, Record* out) {
  out->client = {in.client_ipv4(), in.client_ipv6(), static_cast<uint16_t>(in.client_port()),
                 static_cast<uint16_t>(in.client_tls_port()), static_cast<uint16_t>(in.sentinel_port())};
  out->databases = std::max(in.databases(), 1u);
  out->placements = ReadPlacements(in);
}

DatabasePlacements ReadPlacements(const proto::NodeRecord& in) {
  return DatabasePlacements::Decode(
      {in.database_placements().data(), static_cast<size_t>(in.database_placements_size())});
}

ReplicaTraits ReadTraits(const proto::View& view) {
  return {view.has_replica_priority() ? view.replica_priority() : ReplicaTraits::kDefaultPriority,
          !view.replica_unannounced(), view.replication_down()};
}

void WriteTraits(const ReplicaTraits& traits, proto::View* view) {
  if (traits.priority != ReplicaTraits::kDefaultPriority) view->set_replica_priority(traits.priority);
  view->set_replica_unannounced(!traits.announced);
  view->set_replication_down(traits.link_down);
}

void ReadLocation(const proto::NodeRecord& in, Record* out) {
  out->zone = in.availability_zone();
  out->machine = in.machine();
}

bool ReadQuorumFields(const proto::NodeRecord& in, Record* out) {
  out->wants_quorum = in.wants_quorum();
  out->founding = in.founding();
  out->voter_token = in.voter_token();
  out->witness = in.witness();
  if (std::cmp_less_equal(in.intact_from_size(), IntactHistory::kMaxLogs) &&
      std::cmp_less_equal(in.intact_epochs_size(), IntactHistory::kMaxEpochs)) {
    out->intact_history = {in.intact_term(),
                           {in.intact_from().begin(), in.intact_from().end()},
                           {in.intact_epochs().begin(), in.intact_epochs().end()}};
  }
  if (!in.has_configuration()) return true;
  out->configuration = quorum::Decode(in.configuration());
  if (out->configuration == nullptr) return false;
  if (out->configuration->group.bytes() == in.shard_id()) return true;
  // A stored record may still have the ended configuration of a former group.
  return std::exchange(out->configuration, nullptr)->ended;
}

bool ReadReplacements(const proto::NodeRecord& in, Record* out) {
  if (in.predecessors_size() > static_cast<int>(kMaxPredecessors)) return false;
  for (const std::string& bytes : in.predecessors()) {
    const auto id = NodeId::FromBytes(bytes);
    if (!id || bytes == in.id()) return false;
    out->predecessors.push_back(*id);
  }
  out->replaced_shard = NodeId::FromBytes(in.replaced_shard()).value_or(NodeId());
  return in.replaced_shard().empty() || !out->replaced_shard.empty();
}

absl::StatusOr<Record> ReadRecord(std::string_view bytes) {
  if (bytes.size() > kMaxRecordBytes) return Bad("too long");
  proto::NodeRecord in;
  if (!in.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return Bad("not readable");
  Record out;
  auto id = NodeId::FromBytes(in.id());
  if (!id) return Bad("malformed id");
  out.id = *id;
  auto shard = NodeId::FromBytes(in.shard_id());
  if (!shard) return Bad("malformed shard id");
  out.shard_id = *shard;
  if (!in.primary_id().empty()) {
    auto primary = NodeId::FromBytes(in.primary_id());
    if (!primary || *primary == out.id) return Bad("malformed primary id");
    out.primary_id = *primary;
  }
  if (in.version() == 0) return Bad("no version");
  if (in.port() > 65535 || in.tls_port() > 65535 || in.bus_port() > 65535 || in.bus_port() == 0) return Bad("bad port");
  if (!PlausibleIp(in.ip(), true) || !PlausibleIp(in.ipv6(), true)) return Bad("bad address");
  if (in.client_port() > 65535 || in.client_tls_port() > 65535) return Bad("bad client port");
  if (in.sentinel_port() > 65535) return Bad("bad sentinel port");
  if (!PlausibleIp(in.client_ipv4(), true) || !PlausibleIp(in.client_ipv6(), true)) return Bad("bad client address");
  if (const std::string fault = HostnameFault(in.hostname()); !fault.empty()) return Bad("its host name " + fault);
  if (const std::string fault = NodeNameFault(in.name()); !fault.empty()) return Bad("its name " + fault);
  if (const std::string fault = ZoneFault(in.availability_zone()); !fault.empty()) return Bad("its zone " + fault);
  if (const std::string fault = ZoneFault(in.machine()); !fault.empty()) return Bad("its machine " + fault);
  if (!ReadSlots(in, &out.claims)) return Bad("bad slots");
  if (!out.primary() && !out.claims.empty()) return Bad("a replica claims slots");
  if (!ReadMigrations(in, &out.migrating, &out.importing)) return Bad("bad migrating slots");
  if (!ReadTransfers(in, &out.transfers)) return Bad("bad transfers");
  if (!out.primary() && !out.transfers.empty()) return Bad("a replica has transfers");
  if (!ReadQuorumFields(in, &out)) return Bad("bad configuration");
  if (!ReadReplacements(in, &out)) return Bad("bad predecessors");
  if (in.elected_epoch() > in.config_epoch()) return Bad("elected with a later epoch than its own");
  if (in.witnesses_size() > static_cast<int>(kMaxWitnesses)) return Bad("too many witnesses");
  if (!out.primary() && (in.own_electorate() || in.witnesses_size() != 0)) return Bad("a replica has an electorate");
  for (const std::string& bytes : in.witnesses()) {
    auto witness = NodeId::FromBytes(bytes);
    if (!witness || *witness == out.id) return Bad("malformed witness");
    if (std::find(out.witnesses.begin(), out.witnesses.end(), *witness) != out.witnesses.end())
      return Bad("witness twice");
    out.witnesses.push_back(*witness);
  }
  if (!in.cluster_id().empty()) {
    auto cluster = NodeId::FromBytes(in.cluster_id());
    if (!cluster) return Bad("malformed cluster id");
    out.cluster = {in.cluster_epoch(), *cluster};
  }
  out.own_electorate = in.own_electorate();
  out.bytes = std::string(bytes);
  out.version = in.version();
  out.ip = in.ip();
  out.hostname = in.hostname();
  out.name = in.name();
  ReadLocation(in, &out);
  out.capabilities = Capabilities::Of(in.software());
  out.unassigned_version = in.unassigned_version();
  out.member_key = in.member_key();
  ReadClientFields(in, &out);
  out.may_form = in.may_form();
  out.brings_data = in.brings_data();
  out.identity = std::make_shared<const MemberIdentity>(MemberIdentity{out.id.Hex(), out.shard_id.Hex(), in.ip(),
                                                                       in.hostname(), out.zone, out.client, out.machine,
                                                                       out.name, out.member_key});
  out.ip_fixed = in.ip_fixed();
  out.port = static_cast<uint16_t>(in.port());
  out.tls_port = static_cast<uint16_t>(in.tls_port());
  out.bus_port = static_cast<uint16_t>(in.bus_port());
  out.config_epoch = in.config_epoch();
  out.elected_epoch = in.elected_epoch();
  out.no_failover = in.no_failover();
  if (out.primary()) out.stage = ToGroupStage(in.group_stage());
  out.leaving = in.leaving();
  out.cluster_restored = !in.cluster_id().empty() && in.restored_cluster() == in.cluster_id();
  out.reserved_epoch = in.reserved_epoch();
  out.lease_ms = in.lease_ms();
  return out;
}

std::string Name(const Node& node) {
  const std::string& ip = node.record().ip.empty() ? node.seen_ip->str() : node.record().ip;
  const std::string& name = node.record().name;
  return absl::StrCat(node.id().Hex(), " (", name, name.empty() ? "" : ", ", ip, ":",
                      node.record().port != 0 ? node.record().port : node.record().tls_port, ")");
}

RecordPtr Share(Record record) {
  SlotSet incoming = IncomingSlots(record.transfers);
  if (record.primary() && record.claims.empty()) {
    for (const MigratingSlots& from : record.importing) incoming |= ToSet(from.slots);
  }
  record.with_incoming = incoming.any() ? ToRanges(incoming | ToSet(record.claims)) : std::vector<SlotRange>();
  record.identity = std::make_shared<const MemberIdentity>(
      MemberIdentity{record.id.Hex(), record.shard_id.Hex(), record.ip, record.hostname, record.zone, record.client,
                     record.machine, record.name, record.member_key});
  return std::make_shared<const Record>(std::move(record));
}

absl::StatusOr<RecordPtr> RecordPool::Read(std::string_view bytes) {
  const size_t key = absl::HashOf(bytes);
  if (auto it = records_.find(key); it != records_.end()) {
    if (RecordPtr record = it->second.lock(); record != nullptr && record->bytes == bytes) return record;
  }
  absl::StatusOr<Record> read = ReadRecord(bytes);
  if (!read.ok()) return read.status();
  if (records_.size() >= purge_at_) {
    absl::erase_if(records_, [](const auto& r) { return r.second.expired(); });
    purge_at_ = 64 + 2 * records_.size();
  }
  RecordPtr record = Share(*std::move(read));
  records_[key] = record;
  return record;
}

const Trouble Node::kNoTrouble;
const std::string Text::kNone;

}  // namespace skein::bus
