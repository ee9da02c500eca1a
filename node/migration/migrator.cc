#include "node/migration/migrator.h"

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "node/api/migrate_words.h"
#include "node/api/refusals.h"
#include "node/config/tls_only.h"
#include "node/migration/loop_migration.h"
#include "node/migration/migrate_worker.h"
#include "node/migration/slot_migrations.h"
#include "node/replication/loop_replication.h"
#include "node/util/numbers.h"
#include "storage/base/kill_point.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/snapshot_chunk.h"

namespace skein::node {
namespace {

// Whose job Pack is for.
thread_local Migrator* packing = nullptr;

constexpr size_t kMaxJobs = 1024;
constexpr int64_t kDefaultTimeoutMs = 1000;
constexpr int64_t kAwaitImportMs = 5000;
constexpr char kNotImporting[] = "TRYAGAIN the target is not known to import the slot: nothing was sent";

bool IsPort(const MigrateTarget& target, uint16_t port) { return target.port == std::to_string(port); }

bool IsTlsPort(const MigrateTarget& target, const bus::TopologyNode& node) {
  return IsPort(target, node.tls_port) || IsPort(target, node.announced_tls_port());
}

// The node of this cluster that has the target's address, or null.
const bus::TopologyNode* FindTargetNode(const MigrateTarget& target, const bus::Topology* topology) {
  if (topology == nullptr) return nullptr;
  for (const bus::TopologyNode& node : topology->nodes) {
    if (target.host != node.ip() && target.host != node.hostname() &&
        target.host != node.announced_ip(/*ipv6=*/false) && target.host != node.announced_ip(/*ipv6=*/true)) {
      continue;
    }
    if (IsTlsPort(target, node) || IsPort(target, node.port) || IsPort(target, node.announced_plain_port()))
      return &node;
  }
  return nullptr;
}

// The nodes that could replace `target`. One that has just done so counts too, and will never confirm its writes.
// So does one that seems to be loading, because that is updated only with each heartbeat.
int64_t CountReplicas(const bus::Topology& topology, const bus::MemberIdentity& target) {
  // Under write-commit quorum, the target's reply already covers them.
  if (topology.quorum.governed) return 0;
  return std::ranges::count_if(topology.nodes, [&target](const bus::TopologyNode& node) {
    return node.shard_id() == target.shard_id && node.id() != target.id && node.reachable();
  });
}

// Fills in all but the values. Returns the error reply, or null.
const char* AddressParcel(Args argv, const MigrateWords& words, const Loop& loop, const ReplicationHost& node,
                          Parcel* parcel) {
  if (words.error != nullptr) return words.error;
  if (!ParseInt64(argv[MigrateWords::kTimeout], &parcel->timeout_ms) ||
      !ParseInt64(argv[MigrateWords::kDb], &parcel->db)) {
    return "ERR value is not an integer or out of range";
  }
  if (parcel->timeout_ms <= 0) parcel->timeout_ms = kDefaultTimeoutMs;
  parcel->target.host = argv[MigrateWords::kHost];
  parcel->target.port = argv[MigrateWords::kPort];
  const bus::TopologyNode* const member = FindTargetNode(parcel->target, loop.topology());
  if (member != nullptr && !words.copy) {
    parcel->count_replicas = [&node, target = member->identity] { return CountReplicas(*node.topology(), *target); };
  }
  // Tools name the kind of port that they came by.
  if (member != nullptr ? IsTlsPort(parcel->target, *member) : loop.config().tls_cluster) {
    parcel->target.tls = node.credentials().tls();
    parcel->target.verifies_address = member == nullptr && loop.config().tls_verify_addresses;
    if (parcel->target.tls == nullptr) return "ERR the target speaks TLS, and this node has no certificates";
  } else if (member != nullptr && DialsOnlyTls(loop.config())) {
    return "ERR this node sends nothing unencrypted because its port is 0: give the TLS port of the target";
  }
  const Args credentials = argv.subspan(words.first_credential, words.credentials);
  parcel->credentials.assign(credentials.begin(), credentials.end());
  parcel->replace = words.replace;
  parcel->asking = Sharded(loop.config());
  parcel->encoding = {.valkey = loop.config().rdb_dialect == "valkey",
                      .compress = loop.config().rdbcompression,
                      .backlen = storage::BacklenNamed(loop.config().rdb_listpack_backlen)};
  return nullptr;
}

// The ID of the node that takes new keys of the slot, as far as this node knows; empty if that is this node.
std::string DestinationOf(const bus::Topology* topology, uint16_t slot) {
  if (topology == nullptr) return "";
  if (const bus::SlotMove* const move = FindMove(topology->migrating, slot)) return move->peer_id;
  const bus::NodeIndex owner = topology->owner[slot];
  return topology->Owns(slot) || owner == bus::kNobody ? "" : topology->nodes[owner].id();
}

// Null unless a governed shard migrates the slot.
const bus::SlotMove* GovernedMove(const bus::Topology* topology, uint16_t slot) {
  const bus::SlotMove* const move = topology == nullptr ? nullptr : FindMove(topology->migrating, slot);
  return move != nullptr && move->session != 0 ? move : nullptr;
}

}  // namespace

struct Migrator::Job {
  Caller caller;
  uint32_t home = 0;    // the loop of its session
  uint64_t ticket = 0;  // of the reply there
  uint16_t slot = 0;
  bool copy = false;
  std::vector<std::string> keys;
  Parcel parcel;
  storage::Lsn needs = 0;  // the commit point from which the values may be sent
  int64_t queued_ms = 0, packed_ms = 0;

  std::vector<std::string_view> flying;         // the keys that were found, in the parcel's order
  const storage::Database* database = nullptr;  // where they were found; only compared, as it may be flushed
  std::string destination;                      // DestinationOf the slot at that time
  bool abandoned = false;
  std::optional<Receipt> receipt;

  // ---- In a slot that a governed shard migrates
  uint64_t session = 0;  // see bus::SlotMove
  std::string reply;     // set once the keys are deleted
  ShardDone deleted;
  std::optional<bool> synced;  // whether that deletion has reached the disks
};

Migrator::Migrator(const MigrationParts* parts, const PerLoop<LoopMigration>* peers)
    : parts_(*parts), loop_(parts->loop), peers_(peers) {}
Migrator::~Migrator() = default;

void Migrator::Begin(Call& call) {
  const MigrateWords words(call.argv);
  const Args keys = call.argv.subspan(words.first_key, words.keys);
  auto job = std::make_shared<Job>();
  job->slot = keys.empty() ? 0 : storage::KeySlot(call.caller.db, keys.front());
  const auto elsewhere = [&](std::string_view key) { return storage::KeySlot(call.caller.db, key) != job->slot; };
  if (Sharded(*call.config) && std::ranges::any_of(keys, elsewhere)) {
    return parts_.home->routing().WriteRedirect(Verdict::kCrossSlot, job->slot, *call.config, call.caller, call.reply);
  }
  if (const char* error = AddressParcel(call.argv, words, *call.loop, *parts_.node, &job->parcel))
    return call.reply->Error(error);
  if (keys.empty()) return call.reply->Status("NOKEY");
  job->keys.assign(keys.begin(), keys.end());
  job->copy = words.copy;
  job->caller = call.caller;
  job->home = loop_->index();
  job->ticket = parts_.deferred->Defer(static_cast<ClientSession&>(*call.session));
  const uint32_t home = parts_.locks->shards().OfSlot(job->slot).home;
  loop_->PostLater(home, [job, there = &(*peers_)[home]] { there->migrator().Enqueue(job); });
}

void Migrator::Enqueue(std::shared_ptr<Job> job) {
  if (jobs_.size() == kMaxJobs) return Refuse(*job, "TRYAGAIN too many MIGRATE commands are waiting for their turn");
  job->queued_ms = loop_->now_mono_ms();
  jobs_.push_back(std::move(job));
}

void Migrator::AdvanceJobs() {
  loop_->FreshenClock();
  if (loop_->paused() && !loop_->draining()) return;
  Job& job = *jobs_.front();
  const bool flying = !job.flying.empty();
  ShardHost& host = parts_.locks->shards().OfSlot(job.slot);
  if (job.parcel.values != nullptr) SendIfCommitted(job, host);
  if (flying && (!job.receipt.has_value() || (!job.reply.empty() && !job.synced.has_value()))) return;
  const ShardGuard guard(parts_.locks, &host);
  if (!guard || !(flying ? Land(job, host) : Start(job, host))) return;
  if (flying) {
    // Unless all went well, the target may have a copy of a key that is still here, or get one later.
    if (job.receipt->sent && !(job.receipt->error.empty() && job.synced.value_or(false))) {
      host.state().holds.SetDoubt(job.slot, job.session, true);
      SettleOpenSlots(host);
    }
    host.state().holds.SetKeys({});
    loop_->NotifyProgressLater(~LoopSet{0});
  }
  jobs_.pop_front();
  // The next one starts in another turn, so that a row of them does not starve the writers.
  loop_->WakeLater(LoopBit(loop_->index()));
}

absl::Status Migrator::StartWorker() {
  if (worker_ != nullptr) return absl::OkStatus();
  storage::Thread thread;
  if (absl::Status status = thread.Reserve("migrate"); !status.ok()) return status;
  worker_ = std::make_unique<MigrateWorker>(std::move(thread), [this](Receipt receipt) {
    loop_->Post([this, receipt = std::move(receipt)]() mutable { jobs_.front()->receipt = std::move(receipt); },
                MessageKind::kImmediate);
  });
  return absl::OkStatus();
}

bool Migrator::Start(Job& job, ShardHost& host) {
  if (host.home != loop_->index() || loop_->draining()) {
    Refuse(job, loop_->draining() ? "ERR this node is stopping" : kReshaping);
    return true;
  }
  // The target's IMPORTING may be known here only a moment after it has replied.
  const bus::SlotMove* const open = job.copy ? nullptr : GovernedMove(parts_.home->topology(), job.slot);
  if (open != nullptr && open->phase == bus::SlotMove::Phase::kUnpaired) {
    if (loop_->now_mono_ms() - job.queued_ms < std::min(job.parcel.timeout_ms, kAwaitImportMs)) return false;
    Refuse(job, kNotImporting);
    return true;
  }
  if (const absl::Status started = StartWorker(); !started.ok()) {
    Refuse(job, "TRYAGAIN " + std::string(started.message()));
    return true;
  }
  // This row names no keys and needs no ASKING: a slot on the move is served at both ends, whatever keys are there.
  // Monitors have seen the command itself, and are not shown what is administrative.
  static constexpr CommandSpec kPack{"migrate", 1, kFlagWrite | kFlagAsking | kFlagAdmin, 0, Scope::kShard, Pack};
  static constexpr std::string_view kWords[] = {"MIGRATE"};
  Buffer out;
  ReplyWriter reply(&out, job.caller.resp);
  packing = this;
  const ShardDone done = parts_.executor->Run({.spec = &kPack,
                                               .judged_as = &kPack,
                                               .caller = job.caller,
                                               .argv = kWords,
                                               .first_key = nullptr,
                                               .slot = job.slot,
                                               .multiple_keys = false,
                                               .whole = !Sharded(loop_->config())},
                                              host, &reply);
  if (done.how == WorkResult::kNoRoom) return false;
  if (job.flying.empty()) {
    Answer(job, out.view(), done);
    return true;
  }
  job.destination = DestinationOf(parts_.home->topology(), job.slot);
  if (const bus::SlotMove* const move = GovernedMove(parts_.home->topology(), job.slot); move != nullptr && !job.copy) {
    job.session = move->session;
  }
  job.needs = done.point.need;
  job.packed_ms = loop_->now_mono_ms();
  SendIfCommitted(job, host);
  return false;
}

void Migrator::SendIfCommitted(Job& job, const ShardHost& host) {
  const bus::SlotMove* const move = job.session == 0 ? nullptr : GovernedMove(parts_.home->topology(), job.slot);
  const bool accepted = job.session == 0 || (move != nullptr && move->session == job.session && move->fence != 0);
  if (!job.abandoned && worker_ != nullptr) {
    if (accepted && parts_.node->flows_of(loop_->index()).exports().Limit(host, job.needs) >= job.needs) {
      job.parcel.slot = job.slot;
      job.parcel.fence = move != nullptr ? move->fence : 0;
      return worker_->Send(std::exchange(job.parcel, {}));
    }
    const bool changed = job.session != 0 && (move == nullptr || move->session != job.session);
    if (!changed && loop_->now_mono_ms() - job.packed_ms < job.parcel.timeout_ms) return;
  }
  job.parcel = {};
  job.receipt =
      Receipt{{}, accepted ? "IOERR timeout waiting for the keys to be committed: nothing was sent" : kNotImporting};
}

void Migrator::Pack(Call& call) {
  Loop& loop = *call.loop;
  Job& job = *packing->jobs_.front();
  std::unordered_set<std::string_view> names;
  std::vector<const storage::Entry*> entries;
  size_t bytes = 0;
  for (const std::string& key : job.keys) {
    const storage::Entry* const entry = call.shard->Find(job.caller.db, storage::Key(key), storage::Shard::Touch::kNo);
    ++(entry != nullptr ? loop.stats().keyspace_hits : loop.stats().keyspace_misses);
    if (entry == nullptr || !names.insert(key).second) continue;
    job.flying.emplace_back(key);
    entries.push_back(entry);
    bytes += storage::EntryOps::PackedSize(entry);
  }
  if (entries.empty()) return call.reply->Status("NOKEY");
  // Large values are shared with the chunk, not copied.
  auto values = std::make_unique<storage::PackedChunk>(bytes, call.shard->access().rule(), call.shard->now());
  for (const storage::Entry* const entry : entries) values->Add(job.caller.db, entry);
  job.parcel.values = std::move(values);
  job.database = &call.shard->keyspace().db(job.caller.db);
  if (!job.copy) packing->parts_.locks->shards().at(call.shard->index()).state().holds.SetKeys(std::move(names));
}

bool Migrator::Land(Job& job, ShardHost& host) {
  if (!job.receipt.has_value()) return false;
  if (job.synced.has_value()) {
    Answer(job, job.reply, job.deleted);
    return true;
  }
  const std::string& error = job.receipt->error;
  if (!job.receipt->sent && job.session != 0) {
    Refuse(job, error);
    return true;
  }
  // A failover has frozen the logs. Its outcome decides whether this node may still delete.
  const bool frozen = parts_.home->frozen();
  if (job.abandoned || (frozen && loop_->draining())) {
    Refuse(job, "INDOUBT this node no longer accepts writes: it has deleted no key, and the target may have copies");
    return true;
  }
  if (frozen) return false;
  // A target that has been replaced meanwhile will discard what it has acknowledged.
  const bool rerouted = job.destination != DestinationOf(parts_.home->topology(), job.slot);
  // A recall takes no key that is here, and a reconciliation deletes it at the target.
  const bus::SlotMove* const move = GovernedMove(parts_.home->topology(), job.slot);
  const bool resettled = move == nullptr
                             ? job.session != 0
                             : move->session != job.session || move->phase == bus::SlotMove::Phase::kRecalled;
  if (!job.copy && (rerouted || resettled || host.shard()->migration().pinned_slots().Contains(job.slot))) {
    Refuse(job,
           "INDOUBT the slot's owner or migration target changed during MIGRATE: no key was deleted, and the target "
           "may have copies");
    return true;
  }
  if (job.session != 0) storage::KillPoint("migrate.acknowledged");
  const ShardDone done = DeleteTaken(job, host);
  Buffer out;
  ReplyWriter reply(&out, job.caller.resp);
  const bool partial = error.starts_with("ERR") && std::ranges::count(job.receipt->taken, true) != 0;
  error.empty() ? reply.Ok()
                : reply.Error(partial ? InDoubt(error, "INDOUBT Only some keys were transferred:") : error);
  if (job.session == 0 || !error.empty()) {
    Answer(job, out.view(), done);
    return true;
  }
  job.reply = out.view();
  job.deleted = done;
  AwaitSync(job);
  return false;
}

// Otherwise a power loss could bring a key back here after a client has changed it at the target.
void Migrator::AwaitSync(Job& job) {
  storage::KillPoint("migrate.swept");
  parts_.node->migrations()->SyncSlot(job.slot, [this](const absl::Status& status) {
    loop_->Post([this, synced = status.ok()] { jobs_.front()->synced = synced; }, MessageKind::kImmediate);
  });
}

// If no thread can be started, the next topology tries again.
void Migrator::SettleOpenSlots(ShardHost& host) {
  for (WriteHolds::OpenSlot& open : host.state().holds.open_slots()) {
    if (!open.unsettled() || open.settling) continue;
    open.settling = parts_.node->migrations()->SettleSlot(open.slot, open.session).ok();
    open.overdue = !open.settling;
  }
}

// The log is not asked for room again: a command that has started may always append.
ShardDone Migrator::DeleteTaken(const Job& job, ShardHost& host) {
  if (job.copy || !job.receipt.has_value()) return {WorkResult::kRan};
  const std::vector<bool>& taken = job.receipt->taken;
  storage::Shard& shard = *host.shard();
  shard.Begin(loop_->now_unix_ms());
  // SWAPDB and FLUSHDB are not held, so the database may have another number by now, or be gone.
  for (const uint32_t db : shard.database_ids()) {
    if (&shard.keyspace().db(db) != job.database) continue;
    for (size_t i = 0; i < taken.size(); ++i) {
      if (taken[i]) shard.Delete(db, storage::Key(job.flying[i]), "del", /*lazy=*/true);
    }
  }
  const storage::Lsn end = shard.End();
  const uint16_t slot = Sharded(loop_->config()) ? job.slot : storage::kNoSlot;
  return {WorkResult::kRan, RefusalKind::kNone, parts_.executor->PointOf(host, slot, end, /*write=*/end != 0)};
}

void Migrator::Answer(const Job& job, std::string_view bytes, const ShardDone& done) {
  (*peers_)[job.home].parts().deferred->Post(job.caller.client_id, job.ticket,
                                             [bytes = std::string(bytes)](ReplyWriter& reply) { reply.Raw(bytes); },
                                             {done.point});
}

void Migrator::Refuse(const Job& job, std::string_view error) {
  Buffer out;
  ReplyWriter(&out, job.caller.resp).Error(error);
  Answer(job, out.view(), {WorkResult::kRefused});
}

void Migrator::Abandon() {
  if (worker_ == nullptr || jobs_.empty() || jobs_.front()->flying.empty()) return;
  jobs_.front()->abandoned = true;
  worker_->Cancel();
}

void Migrator::Stop() { worker_.reset(); }

size_t Migrator::cached_links() const { return worker_ == nullptr ? 0 : worker_->cached_links(); }

}  // namespace skein::node
