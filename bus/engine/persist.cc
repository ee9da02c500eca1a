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

void Persistence::LoadState(const proto::NodeState& state) {
  DCHECK(CheckState(state).ok()) << CheckState(state);
  const absl::StatusOr<Record> own = ReadOwnRecord(state);
  CHECK(own.ok()) << own.status();
  proto::NodeRecord saved;
  CHECK(saved.ParseFromString(state.own_record()));
  for (const auto& [taken, kept] : {std::pair(&saved.hostname(), &own->hostname), {&saved.name(), &own->name}}) {
    LOG_IF(WARNING, *taken != *kept) << "cluster: the name '" << absl::Utf8SafeCEscape(*taken)
                                     << "' is ignored: an older version accepted it, but no other node can read it";
  }
  bootstrap_.Load(state);  // before OwnState::Load, which decides whether the first step writes
  own_.Load(saved, *own, state.newcomer());
  formation_.Load(state);
  epochs_.Observe(std::max(state.current_epoch(), own->config_epoch));
  names_checked_ = state.names_checked();
  durable_epoch_ = state.current_epoch();
  promoting_on_disk_ = state.promoting_epoch();
  right_.Load(state);
  lease_.Load(state, own->lease_ms);
  promises_.Load(state);
  elections_.readmission().Load(state);
  shared_state_round_ = state.shared_state_round();
  electorate_.Load(state);
  // An election won, but the data plane may not have heard of it: as then, it comes first.
  // A governed node is elected again instead: a new reign on logs that nobody has checked would outrank intact ones.
  const bool governed = own->configuration != nullptr && !own->configuration->ended;
  if (!governed && state.promoting_epoch() != 0 && own->primary() && state.promoting_epoch() == own->elected_epoch) {
    promotion_.Resume(own->elected_epoch);
    own_.SuspendRecordAndSlots();
  }
  RefreshSelf();
  for (const proto::KnownNode& known : state.nodes()) {
    absl::StatusOr<RecordPtr> record = records_.Read(known.record());
    if (!record.ok() || table_.Find((*record)->id) != nullptr) continue;
    epochs_.Observe((*record)->config_epoch);
    Node* node = table_.Add(*std::move(record));
    if (node != nullptr && PlausibleIp(known.ip(), true)) {
      table_.SetSeenIp(node, Text(known.ip(), node->shared_record()), /*inbound=*/false);
    }
  }
  quorum_.Load(state);
  for (const auto& [moves, start] :
       {std::pair{&state.migrating(), &OwnState::StartMigrating}, {&state.importing(), &OwnState::StartImporting}}) {
    for (const proto::SlotMoveState& move : *moves) {
      auto peer = NodeId::FromBytes(move.peer());
      if (move.slot() < kSlots && peer && table_.Find(*peer) != nullptr) {
        (own_.*start)(static_cast<uint16_t>(move.slot()), *peer);
      }
    }
  }
  dirty_.Clear(Dirty::kAnySave & ~Dirty::kSaveNow);  // what was loaded is on disk already
}

// The self node's record is the durable one. Before there is one it shows the identity and addresses, and claims
// nothing.
void Persistence::RefreshSelf() {
  const proto::NodeRecord& from = own_.durable() != nullptr ? *own_.durable() : own_.record();
  Record r;
  r.bytes = from.SerializeAsString();
  r.id = *NodeId::FromBytes(from.id());
  r.shard_id = *NodeId::FromBytes(from.shard_id());
  r.version = from.version();
  r.ip = from.ip();
  r.ip_fixed = from.ip_fixed();
  r.hostname = from.hostname();
  r.name = from.name();
  r.capabilities = Capabilities::Of(from.software());
  r.member_key = from.member_key();
  ReadLocation(from, &r);
  ReadClientFields(from, &r);
  r.may_form = from.may_form();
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
  r.claims = ToRanges(own_.slots().durable());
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
}

void Persistence::On(uint64_t request, NoteSharedStateCommand c) {
  const uint64_t round = own_.cluster().empty() ? 0 : c.round;  // the command may have crossed a CLUSTER RESET
  shared_state_round_ = round;
  out_.Reply(request, "OK");
}

void Persistence::OnTick() {
  if (disk_.error->empty() && !persists_.empty() && now() - persists_.front().started_ms > kStateFileHangMs) {
    disk_.error = absl::StrCat("a write has been running for more than ", kStateFileHangMs / 1000, " s");
  }
  if (disk_.retry_ms != 0 && now() >= disk_.retry_ms) {
    disk_.retry_ms = 0;
    own_.ScheduleWrite();
  }
  if (dirty_.Has(Dirty::kSaveLater) && persists_.empty() && now() - last_persist_ms_ >= 1000) own_.ScheduleWrite();
}

void Persistence::PersistIfDue() {
  if (quorum_.needs_save()) dirty_.Mark(Dirty::kSaveSoon);
  if (quorum_.wants_save()) dirty_.Mark(Dirty::kSaveLater);
  bool idle = persists_.empty() && disk_.retry_ms == 0;
  // What is written grows with the members, so many of them that join or move are written together.
  bool gathered = !pace_.Many() || now() - last_persist_ms_ >= kGatherMembersMs;
  gathered &= dirty_.Has(Dirty::kSaveMembers);
  // Resharding changes them three times for each slot, and these writes would delay the primary's on a shared disk.
  gathered |= dirty_.Has(Dirty::kSaveMigrations) && now() - last_persist_ms_ >= kGatherMigrationsMs;
  if (dirty_.Has(Dirty::kSaveNow)) return PersistNow();
  if (!idle || !(dirty_.Has(Dirty::kSaveSoon) || gathered)) return;
  // Quorum mode gets every tick, so a vote that has to wait is not forgotten.
  if (!quorum_.in_use() || vote_pace_.Admit(table_.size(), now())) PersistNow();
}

bool Persistence::Calm() const {
  return persists_.empty() && disk_.retry_ms == 0 &&
         !dirty_.Has(Dirty::kSaveNow | Dirty::kSaveMembers | Dirty::kSaveLater);
}

size_t Persistence::waiting() const {
  size_t count = 0;
  for (const PendingPersist& p : persists_) count += 1 + p.waiting.size();
  return count;
}

StatePtr Persistence::Build(const proto::NodeRecord& own) const {
  auto state = std::make_shared<proto::NodeState>();
  state->set_format(1);
  state->set_unsharded(options_.unsharded);
  state->set_private_member_key(options_.private_member_key);
  state->set_names_checked(names_checked_);
  state->set_own_record(own.SerializeAsString());
  state->set_current_epoch(epochs_.current());
  state->set_promoting_epoch(promotion_.epoch());
  right_.Save(state.get());
  lease_.Save(state.get());
  state->set_newcomer(own_.newcomer());
  formation_.Save(state.get());
  bootstrap_.Save(state.get());
  electorate_.Save(state.get());
  promises_.Save(state.get());
  elections_.readmission().Save(state.get());
  state->set_shared_state_round(*shared_state_round_);
  for (const auto& node : table_.all()) {
    if (node->self) continue;
    proto::KnownNode* known = state->add_nodes();
    known->set_record(node->record().bytes);
    known->set_ip(node->seen_ip->str());
  }
  for (const auto& [slot, peer] : own_.migrating()) {
    auto* move = state->add_migrating();
    move->set_slot(slot);
    move->set_peer(peer.Bytes());
  }
  for (const auto& [slot, peer] : own_.importing()) {
    auto* move = state->add_importing();
    move->set_slot(slot);
    move->set_peer(peer.Bytes());
  }
  quorum_.Save(state.get());
  return state;
}

void Persistence::PersistNow() {
  quorum_.NoteGroup();
  const SlotSet released = own_.ReleasedSinceLastWrite();
  const bool unassigns = released.any() && (released & (slots_.Unassigned() | slots_.Of(*self()))).any();
  const PendingPersist* newest = persists_.empty() ? nullptr : &persists_.back();
  const proto::NodeRecord* said = newest != nullptr                     ? newest->own.get()
                                  : promotion_.held_record() != nullptr ? promotion_.held_record()
                                                                        : own_.durable();
  OwnState::Write write = own_.BeginWrite(said, unassigns);
  Elections::Unsent unsent = elections_.BeginWrite();
  StatePtr state = Build(*write.record);
  dirty_.Clear(Dirty::kAnySave);
  uint64_t id = next_persist_++;
  quorum_.BeginWrite(id);
  persists_.push_back({id, std::move(write.record), std::move(write.waiting), std::move(unsent), promotion_.epoch(),
                       epochs_.current(), disk_.ownership, right_.heir(), now()});
  disk_.writing_ownership = disk_.ownership;
  last_persist_ms_ = now();
  out_.Add(PersistEffect{id, std::move(state)});
}

void Persistence::OnPersisted(uint64_t id) {
  std::shared_ptr<const proto::NodeRecord> newest;
  std::vector<Waiting> done;
  Elections::Unsent unsent;
  uint64_t promote_epoch = 0;
  while (!persists_.empty() && persists_.front().id <= id) {
    PendingPersist& p = persists_.front();
    if (p.id >= persist_floor_) {
      newest = p.own;
      durable_epoch_ = p.epoch;
      promoting_on_disk_ = p.promote_epoch;
      disk_.durable_ownership = p.ownership;
      right_.HeirDurable(p.heir);
      promote_epoch = p.promote_epoch;
      unsent.votes.insert(unsent.votes.end(), p.unsent.votes.begin(), p.unsent.votes.end());
      unsent.election_epoch = std::max(unsent.election_epoch, p.unsent.election_epoch);
    }
    for (Waiting& w : p.waiting) done.push_back(std::move(w));
    persists_.pop_front();
  }
  if (persists_.empty()) disk_.writing_ownership.reset();
  if (newest != nullptr && !promotion_.HoldRecord(promote_epoch, newest) &&
      (own_.durable() == nullptr || newest->version() > own_.durable()->version())) {
    TakeDurable(std::move(newest));
  }
  disk_.error = "";
  quorum_.OnSaved(id);
  elections_.OnSaved(unsent);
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
  if (own->primary_id().empty() && !self()->record().primary()) own_.RequireConfirmationOf(own->version());
  if (lease_.SetDuration(std::min(own->lease_ms(), own_.record().lease_ms()))) {
    // Only voters that know the longer duration can grant it.
    own_.RequireConfirmationOf(own->version());
    elections_.OnLeaseLengthened();
    dirty_.push_to_all |= self()->serves_keys();
  }
  const bool for_replicas =
      own_.started() && own_.slots().durable().any() && DiffersOnlyInMigrations(*own_.durable(), *own);
  own_.OnDurable(std::move(own));
  const bool was_empty = self()->record().stake().empty();
  RefreshSelf();
  if (was_empty && self()->record().imports() && self()->serves_keys()) {
    // Only voters that know of the import make a promise when they answer.
    own_.RequireConfirmationOf(own_.durable()->version());
    dirty_.push_to_all = dirty_.confirm_now = true;
  }
  dirty_.push_to_all |= self()->record().wants_commit();
  dirty_.Mark(Dirty::kUrgent);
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
    elections_.OnSaveFailed(persists_.front().unsent);
    persists_.pop_front();
  }
  if (!any) return;
  if (persists_.empty()) disk_.writing_ownership.reset();
  Note(EventKind::kConfig, absl::StrCat("cluster configuration could not be saved: ", why));
  disk_.retry_ms = now() + 1000;
  disk_.error = why;
}

uint64_t Persistence::DecidedEpoch() const {
  uint64_t open = promotion_.pending() ? promotion_.epoch() : promoting_on_disk_;
  for (const PendingPersist& p : persists_) open = std::max(open, p.promote_epoch);
  if (open == 0) open = elections_.open_epoch();
  return open == 0 ? durable_epoch_ : std::min(durable_epoch_, open - 1);
}

}  // namespace skein::bus
