#include "bus/engine/persist.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bus/engine/kept_state.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {
constexpr int64_t kGatherMembersMs = 1000, kGatherMigrationsMs = 100;
constexpr int64_t kStateFileHangMs = 5000;
}  // namespace

void Persistence::NewIdentity() {
  own_.record.Clear();
  own_.record.set_id(NodeId::Make(&random_).Bytes());
  own_.record.set_shard_id(NodeId::Make(&random_).Bytes());
  own_.newcomer = true;
}

void Persistence::LoadState(const proto::NodeState& state) {
  DCHECK(CheckState(state).ok()) << CheckState(state);
  const absl::StatusOr<Record> own = ReadOwnRecord(state);
  CHECK(own.ok()) << own.status();
  auto durable = std::make_shared<proto::NodeRecord>();
  CHECK(durable->ParseFromString(state.own_record()));
  for (const auto& [taken, kept] : {std::pair(&durable->hostname(), &own->hostname), {&durable->name(), &own->name}}) {
    LOG_IF(WARNING, *taken != *kept) << "cluster: the name '" << absl::Utf8SafeCEscape(*taken)
                                     << "' is ignored: an older version accepted it, but no other node can read it";
  }
  own_.record = *durable;
  own_.durable = std::move(durable);
  own_.primary_since = own_.record.version();
  own_.claims = own_.durable_claims = ToSet(own->claims);
  own_.cluster = own->cluster;
  own_.transfers = Inherited(own->transfers);
  own_.dirty = own_.transfers != own->transfers;
  own_.newcomer = state.newcomer();
  formation_.Load(state);
  bootstrap_.Load(state);
  epochs_.Observe(std::max(state.current_epoch(), own->config_epoch));
  names_checked_ = state.names_checked();
  durable_epoch_ = state.current_epoch();
  promoting_on_disk_ = state.promoting_epoch();
  right_.Load(state);
  lease_.Load(state, own->lease_ms);
  promises_.Load(state);
  electorate_.Load(state);
  // An election won, but the data plane may not have heard of it: as then, it comes first.
  // A governed node is elected again instead: a new reign on logs that nobody has checked would outrank intact ones.
  const bool governed = own->configuration != nullptr && !own->configuration->ended;
  if (!governed && state.promoting_epoch() != 0 && own->primary() && state.promoting_epoch() == own->elected_epoch) {
    promotion_.Resume(own->elected_epoch);
    own_.durable = nullptr;
    own_.durable_claims.reset();
  }
  RefreshSelf();
  for (const proto::KnownNode& known : state.nodes()) {
    absl::StatusOr<RecordPtr> record = records_.Read(known.record());
    if (!record.ok() || table_.Find((*record)->id) != nullptr) continue;
    epochs_.Observe((*record)->config_epoch);
    Node* node = table_.Add(*std::move(record));
    if (node != nullptr && PlausibleIp(known.ip(), true)) node->seen_ip = Text(known.ip(), node->shared_record());
  }
  quorum_.Load(state);
  for (const auto& [moves, into] :
       {std::pair{&state.migrating(), &own_.migrating}, {&state.importing(), &own_.importing}}) {
    for (const proto::SlotMoveState& move : *moves) {
      auto peer = NodeId::FromBytes(move.peer());
      if (move.slot() < kSlots && peer && table_.Find(*peer) != nullptr) {
        (*into)[static_cast<uint16_t>(move.slot())] = *peer;
      }
    }
  }
  own_.dirty |= !own_.importing.empty() && own->importing.empty();  // 0.3.0 does not list them in its record
}

void Persistence::SayOptions() {
  if (!options_.ip.empty()) {
    own_.record.set_ip(options_.ip);
  } else if (own_.record.ip_fixed()) {
    own_.record.clear_ip();
  }
  own_.record.set_ip_fixed(!options_.ip.empty());
  own_.record.set_hostname(options_.hostname);
  own_.record.set_name(options_.name);
  own_.record.set_availability_zone(options_.availability_zone);
  own_.record.set_machine(options_.machine);
  own_.record.set_may_form(options_.form_primaries != 0 && !options_.brings_data);
  own_.record.set_brings_data(options_.brings_data);
  own_.record.set_witness(options_.witness);
  own_.record.set_preferred_endpoint(static_cast<proto::EndpointType>(options_.preferred_endpoint));
  own_.record.set_port(options_.port);
  own_.record.set_tls_port(options_.tls_port);
  own_.record.set_bus_port(options_.bus_port);
  own_.record.set_client_ipv4(options_.client.ipv4);
  own_.record.set_client_ipv6(options_.client.ipv6);
  own_.record.set_client_port(options_.client.port);
  own_.record.set_client_tls_port(options_.client.tls_port);
  own_.record.set_sentinel_port(options_.client.sentinel_port);
  own_.record.set_databases(options_.databases > 1 ? options_.databases : 0);
  own_.record.set_no_failover(options_.no_failover);
  own_.record.set_software(kSoftware);
  own_.record.set_knows_transfers(true);
  own_.record.set_knows_quorum(true);
  own_.record.set_wants_quorum(options_.quorum);
}

bool Persistence::AdoptOptions() {
  std::string before = own_.record.SerializeAsString();
  SayOptions();
  own_.record.set_lease_ms(static_cast<uint32_t>(timeout()));
  if (own_.record.SerializeAsString() == before) return false;
  // The durable record has addresses that are no longer true: say nothing until the new one is durable.
  own_.durable = nullptr;
  return true;
}

// The self node's record is the durable one. Before there is one it shows the identity and addresses, and claims
// nothing.
void Persistence::RefreshSelf() {
  const proto::NodeRecord& from = own_.durable != nullptr ? *own_.durable : own_.record;
  Record r;
  r.bytes = from.SerializeAsString();
  r.id = *NodeId::FromBytes(from.id());
  r.shard_id = *NodeId::FromBytes(from.shard_id());
  r.version = from.version();
  r.ip = from.ip();
  r.ip_fixed = from.ip_fixed();
  r.hostname = from.hostname();
  r.name = from.name();
  ReadLocation(from, &r);
  ReadClientFields(from, &r);
  if (from.has_may_form()) r.may_form = from.may_form();
  r.brings_data = from.brings_data();
  r.port = static_cast<uint16_t>(from.port());
  r.tls_port = static_cast<uint16_t>(from.tls_port());
  r.bus_port = static_cast<uint16_t>(from.bus_port());
  if (auto primary = NodeId::FromBytes(from.primary_id())) r.primary_id = *primary;
  r.config_epoch = from.config_epoch();
  r.elected_epoch = from.elected_epoch();
  if (auto cluster = NodeId::FromBytes(from.cluster_id())) r.cluster = {from.cluster_epoch(), *cluster};
  r.no_failover = from.no_failover();
  if (r.primary()) r.stage = ToGroupStage(from.group_stage());
  r.leaving = from.leaving();
  r.own_electorate = from.own_electorate();
  for (const std::string& bytes : from.witnesses()) {
    if (auto witness = NodeId::FromBytes(bytes)) r.witnesses.push_back(*witness);
  }
  r.claims = ToRanges(own_.durable_claims);
  r.knows_transfers = from.knows_transfers();
  r.reserved_epoch = from.reserved_epoch();
  r.lease_ms = from.lease_ms();
  CHECK(ReadQuorumFields(from, &r)) << "own record has a bad configuration";
  CHECK(ReadReplacements(from, &r)) << "own record has bad predecessors";
  CHECK(ReadTransfers(from, &r.transfers)) << "own record has bad transfers";
  CHECK(ReadMigrations(from, &r.migrating, &r.importing)) << "own record has bad migrations";
  if (self() == nullptr) {
    table_.AddSelf(Share(std::move(r)));
  } else {
    table_.SetRecord(self(), Share(std::move(r)));
  }
  dirty_.owners = dirty_.publish = dirty_.lease = true;
}

void Persistence::OnTick() {
  if (disk_.error.empty() && !persists_.empty() && now() - persists_.front().started_ms > kStateFileHangMs) {
    disk_.error = absl::StrCat("a write has been running for more than ", kStateFileHangMs / 1000, " s");
    dirty_.publish = true;
  }
  if (disk_.retry_ms != 0 && now() >= disk_.retry_ms) {
    disk_.retry_ms = 0;
    own_.dirty = true;
  }
  if (dirty_.state && persists_.empty() && now() - last_persist_ms_ >= 1000) own_.dirty = true;
}

void Persistence::PersistIfDue() {
  bool idle = persists_.empty() && disk_.retry_ms == 0;
  // What is written grows with the members, so many of them that join or move are written together.
  bool gathered = !pace_.Many() || now() - last_persist_ms_ >= kGatherMembersMs;
  gathered &= dirty_.members;
  // Resharding changes them three times for each slot, and these writes would delay the primary's on a shared disk.
  gathered |= dirty_.migrations && now() - last_persist_ms_ >= kGatherMigrationsMs;
  if (own_.dirty || (idle && (dirty_.vote || gathered))) PersistNow();
}

bool Persistence::Calm() const {
  return persists_.empty() && disk_.retry_ms == 0 && !dirty_.state && !dirty_.members && !own_.dirty;
}

size_t Persistence::waiting() const {
  size_t count = 0;
  for (const PendingPersist& p : persists_) count += 1 + p.waiting.size();
  return count;
}

void Persistence::WriteClaims() {
  std::vector<SlotRange> before;
  CHECK(ReadSlots(own_.record, &before)) << "own record has bad slots";
  const SlotSet released = ToSet(before) & ~own_.claims;
  if (released.any() && (released & (slots_.Unassigned() | slots_.Of(*self()))).any()) {
    own_.record.set_unassigned_version(own_.record.version() + 1);
  }
  WriteSlots(own_.claims, &own_.record);
}

void Persistence::PersistNow() {
  quorum_.NoteGroup();
  own_.dirty = dirty_.members = dirty_.migrations = dirty_.state = dirty_.vote = false;
  WriteClaims();
  WriteTransfers(own_.transfers, &own_.record);
  WriteMigrations(own_.migrating, own_.importing, &own_.record);
  // A new version only if there is something new to say: relays and digests go by it.
  const PendingPersist* newest = persists_.empty() ? nullptr : &persists_.back();
  const proto::NodeRecord* said = newest != nullptr                     ? newest->own.get()
                                  : promotion_.held_record() != nullptr ? promotion_.held_record()
                                                                        : own_.durable.get();
  if (said == nullptr || said->SerializeAsString() != own_.record.SerializeAsString()) {
    own_.record.set_version(own_.record.version() + 1);
    StampMigrations(&own_.record);
  }
  auto own = std::make_shared<proto::NodeRecord>(own_.record);
  auto state = std::make_shared<proto::NodeState>();
  state->set_format(1);
  state->set_unsharded(options_.unsharded);
  state->set_names_checked(names_checked_);
  state->set_own_record(own->SerializeAsString());
  state->set_current_epoch(epochs_.current());
  state->set_promoting_epoch(promotion_.epoch());
  if (right_.ToBeYielded(self()->id())) {
    auto primary = NodeId::FromBytes(own_.record.primary_id());
    if (Node* node = primary ? table_.Find(*primary) : nullptr; node != nullptr && confirmer_.MayYieldTo(*node)) {
      right_.YieldTo(node->id());
    }
  }
  right_.Save(state.get());
  lease_.Save(state.get());
  state->set_newcomer(own_.newcomer);
  formation_.Save(state.get());
  bootstrap_.Save(state.get());
  electorate_.Save(state.get());
  promises_.Save(state.get());
  for (const auto& node : table_.all()) {
    if (node->self) continue;
    proto::KnownNode* known = state->add_nodes();
    known->set_record(node->record().bytes);
    known->set_ip(node->seen_ip.str());
  }
  for (const auto& [slot, peer] : own_.migrating) {
    auto* move = state->add_migrating();
    move->set_slot(slot);
    move->set_peer(peer.Bytes());
  }
  for (const auto& [slot, peer] : own_.importing) {
    auto* move = state->add_importing();
    move->set_slot(slot);
    move->set_peer(peer.Bytes());
  }
  uint64_t id = next_persist_++;
  quorum_.Save(id, state.get());
  persists_.push_back({id, std::move(own), std::move(own_.waiting), voter_.TakeUnsent(), candidacy_.TakeEpochToSave(),
                       promotion_.epoch(), epochs_.current(), disk_.ownership, right_.heir(), now()});
  own_.waiting.clear();
  disk_.writing_ownership = disk_.ownership;
  last_persist_ms_ = now();
  out_.Add(PersistEffect{id, std::move(state)});
}

void Persistence::OnPersisted(uint64_t id) {
  std::shared_ptr<const proto::NodeRecord> newest;
  std::vector<Waiting> done;
  std::vector<std::pair<NodeId, uint64_t>> votes;
  uint64_t ask_epoch = 0, promote_epoch = 0;
  while (!persists_.empty() && persists_.front().id <= id) {
    PendingPersist& p = persists_.front();
    if (p.id >= persist_floor_) {
      newest = p.own;
      durable_epoch_ = p.epoch;
      promoting_on_disk_ = p.promote_epoch;
      disk_.durable_ownership = p.ownership;
      right_.HeirDurable(p.heir);
      promote_epoch = p.promote_epoch;
      votes.insert(votes.end(), p.votes.begin(), p.votes.end());
      ask_epoch = std::max(ask_epoch, p.ask_epoch);
    }
    for (Waiting& w : p.waiting) done.push_back(std::move(w));
    persists_.pop_front();
  }
  if (persists_.empty()) disk_.writing_ownership.reset();
  if (newest != nullptr && !promotion_.HoldRecord(promote_epoch, newest) &&
      (own_.durable == nullptr || newest->version() > own_.durable->version())) {
    TakeDurable(std::move(newest));
  }
  for (const auto& [candidate, epoch] : votes) voter_.SendVote(candidate, epoch);
  dirty_.publish |= !std::exchange(disk_.error, {}).empty();
  quorum_.OnSaved(id);
  commit_.SayRecordsKept();
  if (ask_epoch != 0) candidacy_.AskForVotes(ask_epoch);
  for (Waiting& w : done) {
    w.set_slot ? set_slot_replies_.Add(w.request, *w.set_slot) : out_.Reply(w.request, std::move(w.text));
  }
}

namespace {

bool DiffersOnlyInMigrations(proto::NodeRecord before, const proto::NodeRecord& after) {
  before.set_version(after.version());
  StampMigrations(&before);
  // A version is raised by itself to outrank a forged record, which every node must hear.
  if (before.SerializeAsString() == after.SerializeAsString()) return false;
  *before.mutable_migrating() = after.migrating();
  *before.mutable_importing() = after.importing();
  StampMigrations(&before);
  return before.SerializeAsString() == after.SerializeAsString();
}

}  // namespace

void Persistence::TakeDurable(std::shared_ptr<const proto::NodeRecord> own) {
  if (own->primary_id().empty() && !self()->record().primary()) own_.primary_since = own->version();
  if (lease_.SetDuration(std::min(own->lease_ms(), own_.record.lease_ms()))) {
    // Only voters that know the longer duration can grant it.
    own_.primary_since = own->version();
    candidacy_.ForgetConfirmations();
    dirty_.push_to_all |= self()->serves_keys();
    confirmer_.RenewSoon();
  }
  const bool for_replicas = own_.started() && own_.durable_claims.any() && DiffersOnlyInMigrations(*own_.durable, *own);
  own_.durable = std::move(own);
  std::vector<SlotRange> claims;
  CHECK(ReadSlots(*own_.durable, &claims)) << "own record has bad slots";
  own_.durable_claims = ToSet(claims);
  const bool was_empty = self()->record().stake().empty();
  RefreshSelf();
  if (was_empty && self()->record().imports() && self()->serves_keys()) {
    // Only voters that know of the import make a promise when they answer.
    own_.primary_since = own_.durable->version();
    dirty_.push_to_all = dirty_.confirm_now = true;
  }
  dirty_.push_to_all |= self()->record().wants_commit();
  dirty_.urgent = true;
  dirty_.push_own |= !for_replicas || dirty_.push_to_all;
  // Resharding changes the lists of migrations three times for each slot. Other nodes get them with the next change.
  for (const auto& node : table_.all()) {
    if (for_replicas && node->record().primary_id == self()->id()) records_.SendOwnRecord(*node);
  }
}

// Nothing was promised yet, so nothing is taken back: the change stays wanted, and is written again after a while.
void Persistence::OnPersistFailed(uint64_t id, const std::string& why) {
  bool any = false;
  while (!persists_.empty() && persists_.front().id <= id) {
    any = true;
    for (Waiting& w : persists_.front().waiting) {
      out_.Fail(w.request, absl::StrCat("ERR error saving the cluster node config: ", why));
    }
    for (const auto& [candidate, epoch] : persists_.front().votes) {
      voter_.RefuseVote(candidate, epoch, proto::VOTE_REFUSAL_NOT_DURABLE);
    }
    candidacy_.OnEpochNotSaved(persists_.front().ask_epoch);
    persists_.pop_front();
  }
  if (!any) return;
  if (persists_.empty()) disk_.writing_ownership.reset();
  Note(EventKind::kConfig, absl::StrCat("cluster configuration could not be saved: ", why));
  disk_.retry_ms = now() + 1000;
  dirty_.publish |= std::exchange(disk_.error, why) != why;
}

uint64_t Persistence::DecidedEpoch() const {
  uint64_t open = promotion_.pending() ? promotion_.epoch() : promoting_on_disk_;
  for (const PendingPersist& p : persists_) open = std::max(open, p.promote_epoch);
  if (open == 0 && candidacy_.open()) open = candidacy_.epoch();
  return open == 0 ? durable_epoch_ : std::min(durable_epoch_, open - 1);
}

}  // namespace skein::bus
