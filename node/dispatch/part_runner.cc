#include "node/dispatch/part_runner.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "node/acl/access_control.h"
#include "node/shards/admission.h"
#include "storage/base/kill_point.h"

namespace skein::node {
namespace {

using storage::PendingTransactions;

constexpr std::string_view kExecWords[] = {"EXEC"};
constexpr size_t kMostDivisibleReplyBytes = size_t{1} << 20;
constexpr size_t kMostListedDecisions = 65536, kMostListedKeys = 4;

// What a stamp says about one storage shard, after the token.
struct ShardStamp {
  // A replica or an import changes keys without recording that for their slots, and a new log has other LSNs.
  static uint64_t Era(const storage::Log* log, const WriteGate& gate) {
    return gate.changes + (reinterpret_cast<uintptr_t>(log) << 16);
  }

  uint64_t era;
  uint64_t end;  // an LSN, or a mark of UnloggedWrites
};

// A reply is an array of the status, the failed conditions, the replies of the pieces, and the stamp.
void WritePartHead(PartStatus status, size_t pieces, ReplyWriter* reply, std::string_view terms = {}) {
  reply->Array(3 + pieces);
  reply->Status(std::string(1, static_cast<char>(status)).append(terms));
}

// All parts run as of the time of the decision, unless their clocks differ.
storage::UnixMillis TimeOfRun(storage::UnixMillis prepared, std::string_view terms, int64_t now_ms) {
  // The clock of a loop can be this old.
  constexpr int64_t kStaleClockMs = 10;
  return std::max(prepared - kStaleClockMs, std::min(TimeInTerms(terms).value_or(prepared), now_ms + kStaleClockMs));
}

PartStatus WriteStatusAlone(PartStatus status, ReplyWriter* reply, std::string_view terms = {}) {
  WritePartHead(status, 0, reply, terms);
  reply->Array(0);
  return status;
}

bool LogsNote(PartVerb verb) { return verb == PartVerb::kPrepare || verb == PartVerb::kDecide; }

// The notes of a transaction that only reads are no writes of its client, so min-replicas-to-write does not apply.
LogPoints EndUnitOf(const PartRequest& request, const ShardWork& work, Executor& executor) {
  LogPoints points = executor.EndUnit(work);
  const bool only_reads = !request.id.empty() && PendingTransactions::CountParts(request.id) == 0;
  for (LogPoint& point : points) point.write = point.write && !only_reads;
  return points;
}

// A unit serves blocked clients only at its end, but a pipeline must do so after each command. If the slot's commands
// are all the same, such as pushes, the result is that of a client that has blocked a moment later.
bool MayPassBlockedClient(const ShardWork& work, const BlockedClients& blocked) {
  return std::ranges::adjacent_find(work.queued, std::not_equal_to(), &QueuedCall::spec) != work.queued.end() &&
         (blocked.MayHavePop(work.slot, std::nullopt) || blocked.MayNeedExclusive(work.slot, std::nullopt));
}

}  // namespace

Outcome PartRunner::Execute(ClientSession& s, Prepared& p, Args argv) {
  const std::optional<PartRequest> request = PartRequest::Parse(argv);
  if (!request.has_value() || s.queuing())
    return parts_.responder->Reject(s, p, "ERR Another node has sent a malformed part");
  const bool has_commands =
      request->verb == PartVerb::kRead || request->verb == PartVerb::kExec || LogsNote(request->verb);
  const Outcome outcome = has_commands ? Begin(s, p, *request) : Settle(s, *request);
  parts_.blocking->SendAnswers();
  return outcome;
}

const CommandSpec& PartRunner::BuiltIn(std::string_view name) const {
  return *parts_.meter->commands().FindOriginal({&name, 1})->stats.spec;
}

// ---- The requests that bring commands

Outcome PartRunner::Begin(ClientSession& s, Prepared& p, const PartRequest& request) {
  const auto refuse = [&](const char* error) { return parts_.responder->Reject(s, p, error); };
  if (!parts_.loop->loops().acl().Refresh(&s.st))
    return refuse("NOPERM The node that owns the key has ended this login");
  Part part;
  if (const char* const error =
          part.Load(s, request.words, s.st.db, /*original=*/false, parts_.meter->commands(), parts_.loop->config())) {
    return refuse(error);
  }
  part.Skip(request.skipped);
  if (request.watched && s.transaction != nullptr) {
    part.transaction.watch_id = s.transaction->watch_id;
    part.transaction.watched_slots = s.transaction->watched_slots;
  }
  // The decision makes the other parts write, so whatever would refuse a script's write must refuse the decision.
  if (request.writes && request.verb == PartVerb::kDecide) part.plan.flags |= kFlagWrite;
  if (const char* const error = parts_.transactions->MakePlan(part.transaction, &part.plan)) return refuse(error);
  if (request.verb == PartVerb::kPrepare) {
    if (!part.MayBePrepared()) return refuse("ERR Another node has sent a part that cannot be prepared");
    // This node must be able to ask for the decision.
    if (std::ranges::count(parts_.home->topology()->nodes, request.about, &bus::TopologyNode::shard_id) == 0)
      return refuse("TRYAGAIN This node does not know all shards of the transaction yet");
  }
  if (LogsNote(request.verb) && (part.plan.flags & kFlagWrite) == 0) part.plan.flags |= kFlagMayReplicate;
  if (LogsNote(request.verb) && part.covers_all()) part.plan.reach = Reach::kAnyKey;
  const absl::Cleanup unlock = [this] { parts_.locks->UnlockLuaState(); };
  const std::optional<Outcome> stopped = parts_.transactions->Acquire(s, part.transaction, &part.plan, refuse);
  return stopped.has_value() ? *stopped : Admit(s, request, part);
}

Outcome PartRunner::Admit(ClientSession& s, const PartRequest& request, Part& part) {
  const Caller caller = s.caller();
  Responder::Reply reply(parts_.responder, s, caller);
  const auto end = [&](const LogPoints& points, RefusalKind refusal = RefusalKind::kNone) {
    s.st.asking = false;
    if (!IsRefusal(refusal)) reply.writer()->Bulk(Stamp());
    reply.EndUncounted(points, refusal);
    return Outcome::kDone;
  };
  const std::optional<ShardWork> work =
      parts_.transactions->WorkOf(BuiltIn("exec"), kExecWords, caller, part.plan, reply.writer());
  if (!work.has_value()) return end({}, RefusalKind::kReroute);
  if (part.transaction.watch_id != 0) part.AddWatchedKeys(BuiltIn("watch"));
  const std::span<const ShardWork> by_slot = part.DivideBySlot(*work);

  PrefetchKeys(part);
  std::string omitted;
  PartStatus status = request.coverage.empty() ? PartStatus::kOk : CheckCoverage(request, &omitted);
  if (status == PartStatus::kOk) status = CheckEarly(request, by_slot);
  ShardDone admitted{WorkResult::kNoRoom};
  if (status == PartStatus::kOk) admitted = parts_.executor->BeginUnit(*work, part.plan.hosts, reply.writer(), by_slot);
  if (admitted.how == WorkResult::kRefused) return end({admitted.point}, admitted.refusal);
  if (admitted.how == WorkResult::kNoRoom) {
    const int64_t now = parts_.loop->now_mono_ms();
    if (s.waiting_since_ms == 0) s.waiting_since_ms = now;
    const bool waits = request.waits && (!request.hurries || now - s.waiting_since_ms < request.patience_ms);
    if (status == PartStatus::kOk && waits) return parts_.responder->Park(s, Park::kProgress);
    if (status == PartStatus::kOk || status == PartStatus::kLocked)
      status = now > s.waiting_since_ms && HasOnlyLiveLocks(part) ? PartStatus::kBusy : PartStatus::kLocked;
    WriteStatusAlone(status, reply.writer(), omitted);
    return end({});
  }

  status = RunAdmitted(s, request, part, by_slot, reply.writer());
  LogPoints points = EndUnitOf(request, *work, *parts_.executor);
  parts_.blocking->ServeHeld();
  if (status == PartStatus::kOutdated || status == PartStatus::kLarge) points.clear();
  if (status == PartStatus::kOk && request.watched && request.verb != PartVerb::kPrepare)
    parts_.transactions->Discard(s);
  return end(points);
}

PartStatus PartRunner::CheckCoverage(const PartRequest& request, std::string* omitted) {
  if (parts_.locks->held().size() != shards_.count()) return PartStatus::kOutdated;
  for (ShardHost* const host : shards_.hosts()) {
    const Routing& routing = *host->state().gate.routing;
    const bus::Topology& topology = *routing.topology();
    // The keys of a slot that has been given away are visible on both nodes for a moment.
    if (routing.given().any() || !request.coverage.starts_with(SlotsDigest(topology.me())))
      return PartStatus::kOutdated;
    if (LogsNote(request.verb) && host->state().key_lock_waits.drains_any()) return PartStatus::kLocked;
    // A MIGRATE that is under way may be waiting for this transaction's lock on its target.
    if (request.hurries && host->state().holds.any()) return PartStatus::kLocked;
    bool moving = false;
    for (const auto* const moves : {&topology.migrating, &topology.importing}) {
      for (const bus::SlotMove& move : *moves) {
        const bus::TopologyNode* const named = topology.Find(move.peer_id);
        if (named == nullptr || named->shard_id() == topology.me().shard_id()) continue;
        const bus::TopologyNode* const peer = topology.LivePrimaryOf(named->shard_id());
        if (peer == nullptr) return PartStatus::kLocked;
        moving = true;
        if (peer->slot_count == 0 && request.coverage.find(peer->id()) == std::string_view::npos)
          omitted->append(peer->id());
      }
    }
    if (!omitted->empty() || (moving && request.verb == PartVerb::kExec)) return PartStatus::kMoving;
  }
  return PartStatus::kOk;
}

bool PartRunner::HasOnlyLiveLocks(const Part& part) const {
  bool any = false, stuck = false;
  for (const ShardHost* const host : part.plan.hosts) {
    const PendingTransactions& table = host->shared_shard().transactions();
    any = any || table.any_locks();
    stuck = stuck || table.HasStuckPart(parts_.loop->now_unix_ms());
  }
  return any && !stuck;
}

PartStatus PartRunner::CheckEarly(const PartRequest& request, std::span<const ShardWork> by_slot) {
  if (request.verb == PartVerb::kDecide && !request.id.starts_with(Token())) return PartStatus::kOutdated;
  const auto passes = [this](const ShardWork& work) {
    return MayPassBlockedClient(work, shards_.OfSlot(work.slot).blocked());
  };
  if (request.divisible && request.writes && std::ranges::any_of(by_slot, passes)) return PartStatus::kLocked;
  if (!LogsNote(request.verb)) return PartStatus::kOk;
  if (parts_.loop->now_mono_ms() < shards_.transactions_held_until_ms().load()) return PartStatus::kLocked;
  const bool locks = request.verb == PartVerb::kPrepare;
  const bool defers = std::ranges::any_of(by_slot, [&](const ShardWork& work) {
    ShardHost& host = shards_.OfSlot(work.slot);
    KeyLockWaits& waits = host.state().key_lock_waits;
    // The source of an imported slot can fetch its keys back at any time, so none of them may be locked.
    const bool imports = host.state().gate.routing->state(work.slot) == SlotState::kImporting && work.caller.asking;
    return waits.Drains(work.slot) ||
           (locks && (imports || waits.Yields(host.shard()->transactions(), parts_.loop->now_unix_ms())));
  });
  return defers ? PartStatus::kLocked : PartStatus::kOk;
}

void PartRunner::PrefetchKeys(const Part& part) {
  if (part.pieces.size() == 1 || parts_.locks->shared().active()) return;
  for (size_t i = 0; i < part.pieces.size(); ++i) {
    const QueuedCommands::Command& command = part.transaction.queued.commands()[i];
    if (command.key_index < 0) continue;
    ShardHost& host = shards_.OfSlot(command.slot);
    const storage::Key key(part.plan.calls[i].argv[command.key_index], command.slot);
    host.PrefetchSlotEnd(command.slot, /*writes=*/false);
    host.shard()->Prefetch(part.transaction.db, key, &prefetcher_);
  }
  prefetcher_.Run();
}

PartStatus PartRunner::RunAdmitted(ClientSession& s, const PartRequest& request, Part& part,
                                   std::span<const ShardWork> by_slot, ReplyWriter* reply) {
  if (request.watched && (part.transaction.watch_id == 0 || parts_.transactions->WatchedKeyChanged(part.transaction)))
    return WriteStatusAlone(PartStatus::kChanged, reply);
  if (request.verb == PartVerb::kRead && !AreUnchangedSince(request.about, by_slot))
    return WriteStatusAlone(PartStatus::kOutdated, reply);

  const int64_t now_ms = parts_.executor->unit().now_ms;
  if (request.verb == PartVerb::kDecide && now_ms >= TimeInTerms(request.skipped).value_or(INT64_MAX))
    return WriteStatusAlone(PartStatus::kLocked, reply);

  const size_t start = reply->buffer()->size();
  const bool prepares = request.verb == PartVerb::kPrepare;
  Buffer failures;
  ReplyWriter of_failures(&failures, s.st.resp);
  TestConditions(s, part, &of_failures);
  std::string terms;
  if (request.verb == PartVerb::kDecide) terms = Terms(part.SkippedText(), now_ms);
  if (const std::optional<int64_t> expiry = prepares ? FirstExpiry(part) : std::nullopt) terms = Terms("", *expiry);
  WritePartHead(PartStatus::kOk, prepares ? 0 : part.pieces.size(), reply, terms);
  reply->Raw(failures.view());
  if (prepares) {
    const PendingTransactions::Part head{
        .id = request.id, .decider = request.about, .patience_ms = request.patience_ms, .time = now_ms, .db = s.st.db};
    for (ShardHost* const host : part.plan.hosts) {
      if (const std::string note = part.PrepareNote(head, shards_, *host); !note.empty())
        host->shard()->RecordTransactionNote(note);
    }
    return PartStatus::kOk;
  }
  if (request.verb == PartVerb::kDecide) {
    storage::KillPoint("transaction.deciding");
    part.plan.hosts.front()->shard()->RecordTransactionNote(
        PendingTransactions::DecideNote({request.id, request.about, terms}));
  }
  if (RunPieces(s, s.caller(), part, request.divisible && !request.writes ? kMostDivisibleReplyBytes : SIZE_MAX, reply))
    return PartStatus::kOk;
  reply->buffer()->Truncate(start);
  return WriteStatusAlone(PartStatus::kLarge, reply);
}

std::optional<int64_t> PartRunner::FirstExpiry(const Part& part) {
  std::optional<int64_t> first;
  part.ForEachTestedKey([&](uint32_t db, std::string_view name, uint16_t slot) {
    const storage::Entry* const entry =
        parts_.locks->ShardOf(shards_.OfSlot(slot))->Find(db, storage::Key(name, slot), storage::Shard::Touch::kNo);
    if (entry != nullptr && entry->has_expiry()) first = std::min(first.value_or(INT64_MAX), entry->expire_at());
  });
  for (const uint16_t slot : part.transaction.watched_slots) {
    ShardHost& host = shards_.OfSlot(slot);
    const std::optional<int64_t> expiry =
        host.watched().FirstExpiry(part.transaction.watch_id, parts_.locks->ShardOf(host));
    if (expiry.has_value()) first = std::min(first.value_or(INT64_MAX), *expiry);
  }
  return first;
}

void PartRunner::TestConditions(ClientSession& s, Part& part, ReplyWriter* reply) {
  Caller caller = s.caller();
  caller.dry_run = true;
  std::map<uint32_t, Buffer> failures;
  for (size_t i = 0; i < part.pieces.size(); ++i) {
    if (part.pieces[i].condition == 0 || part.skipped.contains(part.pieces[i].condition)) continue;
    Buffer result;
    ReplyWriter writer(&result, s.st.resp);
    parts_.transactions->RunCommand(s, caller, part.transaction.queued.commands()[i], part.plan.calls[i].argv, &writer);
    if (result.view() == "+OK\r\n" || result.view() == ":1\r\n") continue;
    part.skipped.insert(part.pieces[i].condition);
    failures[part.pieces[i].condition] = std::move(result);
  }
  reply->Array(2 * failures.size());
  for (const auto& [condition, result] : failures) {
    reply->Integer(condition);
    reply->Raw(result.view());
  }
}

bool PartRunner::RunPieces(ClientSession& s, const Caller& caller, const Part& part, size_t most_bytes,
                           ReplyWriter* reply) {
  const size_t start = reply->buffer()->size();
  for (size_t i = 0; i < part.pieces.size(); ++i) {
    if (part.skipped.contains(part.pieces[i].condition)) {
      reply->Null();
    } else {
      bool& lacks_memory = parts_.executor->unit().lacks_memory;
      const bool lacked = part.pieces[i].independent && std::exchange(lacks_memory, false);
      parts_.transactions->RunCommand(s, caller, part.transaction.queued.commands()[i], part.plan.calls[i].argv, reply);
      lacks_memory = lacks_memory || lacked;
    }
    if (!reply->overflowed() && reply->buffer()->size() - start > most_bytes) return false;
  }
  return true;
}

// ---- The requests about earlier transactions

Outcome PartRunner::Settle(ClientSession& s, const PartRequest& request) {
  if (parts_.loop->in_script() || parts_.locks->TryLockAll(shards_.hosts()) != nullptr)
    return parts_.responder->Park(s, Park::kProgress);
  const bool writes = request.verb == PartVerb::kRun;
  const ShardWork work{&BuiltIn("exec"),
                       &JudgedAs(writes ? kFlagWrite : kFlagMayReplicate),
                       s.caller(),
                       kExecWords,
                       nullptr,
                       storage::kNoSlot,
                       true};
  Responder::Reply reply(parts_.responder, s, work.caller);
  Executor& executor = *parts_.executor;
  ShardDone admitted =
      admission::Check<admission::kBeforeUnit>(executor, work, nullptr, reply.writer(), shards_.hosts());
  for (size_t i = 0; i < shards_.count() && admitted.how == WorkResult::kRan; ++i)
    admitted = admission::Check<admission::kAtPreparedPart>(executor, work, shards_.hosts()[i], reply.writer());
  if (admitted.how == WorkResult::kNoRoom) return parts_.responder->Park(s, Park::kProgress);
  if (admitted.how == WorkResult::kRefused) {
    reply.EndUncounted({}, admitted.refusal);
    return Outcome::kDone;
  }

  LogPoints points;
  switch (request.verb) {
    case PartVerb::kRun:
      points = RunPrepared(s, request, work, reply.writer());
      reply.writer()->Bulk(Stamp());
      break;
    case PartVerb::kToken:
    case PartVerb::kAbort:
    case PartVerb::kForget:
      // A successor that lacks this record comes to the same result, so the reply need not wait for it.
      Drop(request.verb == PartVerb::kAbort ? Args(&request.id, 1) : request.words);
      WriteStatusAlone(PartStatus::kOk, reply.writer());
      reply.writer()->Bulk(Stamp());
      break;
    case PartVerb::kOutcome:
    case PartVerb::kPending:
      // The answer waits until all logs are committed, and until the in-sync copies have confirmed this primary.
      executor.OpenUnit(work, shards_.hosts(), parts_.loop->now_unix_ms(), {});
      request.verb == PartVerb::kOutcome ? WriteOutcome(request.id, reply.writer())
                                         : WritePending(request.about, reply.writer());
      points = executor.EndUnit(work);
      break;
    default:
      WriteList(reply.writer());
  }
  bool waited = false;
  if (request.verb == PartVerb::kRun || request.verb == PartVerb::kAbort) {
    for (ShardHost* const host : shards_.hosts()) waited |= host->state().key_lock_waits.TakeWaited();
  }
  if (waited) parts_.loop->NotifyProgressLater(~LoopSet{0});
  reply.EndUncounted(points);
  return Outcome::kDone;
}

LogPoints PartRunner::RunPrepared(ClientSession& s, const PartRequest& request, const ShardWork& work,
                                  ReplyWriter* reply) {
  Part part;
  Caller caller = s.caller();
  storage::UnixMillis time = 0;
  std::vector<ShardHost*> hosts;
  for (ShardHost* const host : shards_.hosts()) {
    const PendingTransactions::Part* const prepared = host->shard()->transactions().FindPart(request.id);
    if (prepared == nullptr) continue;
    hosts.push_back(host);
    time = prepared->time;
    caller.db = prepared->db;
    // Without memory for the commands, the client is dropped, and the part stays prepared.
    if (!prepared->commands.empty() && part.Load(s, prepared->commands, caller.db, /*original=*/true,
                                                 parts_.meter->commands(), parts_.loop->config()) != nullptr) {
      hosts.clear();
      break;
    }
  }
  if (hosts.empty()) {
    WriteStatusAlone(PartStatus::kUnknown, reply);
    return {};
  }
  storage::KillPoint("transaction.running");
  part.Skip(request.skipped);
  CHECK(parts_.transactions->MakePlan(part.transaction, &part.plan) == nullptr);
  for (ShardHost* const host : part.plan.hosts) {
    if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  }
  parts_.executor->OpenUnit(work, hosts, TimeOfRun(time, request.skipped, parts_.loop->now_unix_ms()),
                            part.DivideBySlot(work));
  // The commands may delete their keys if these have expired, which the locks would prevent.
  const std::string note = PendingTransactions::RunNote(request.id);
  for (ShardHost* const host : hosts) host->shard()->RecordTransactionNote(note);
  WritePartHead(PartStatus::kOk, part.pieces.size(), reply);
  reply->Array(0);
  RunPieces(s, caller, part, SIZE_MAX, reply);
  LogPoints points = EndUnitOf(request, work, *parts_.executor);
  parts_.blocking->ServeHeld();
  if (request.watched) parts_.transactions->Discard(s);
  return points;
}

// Each storage shard gets a record of its own, which no reply waits for.
void PartRunner::Drop(Args ids) {
  for (ShardHost* const host : shards_.hosts()) {
    storage::Shard& shard = *host->shard();
    std::vector<std::string_view> here;
    std::ranges::copy_if(ids, std::back_inserter(here), [&](std::string_view id) {
      return shard.transactions().FindPart(id) != nullptr || shard.transactions().FindDecision(id) != nullptr;
    });
    if (here.empty()) continue;
    shard.Begin(parts_.loop->now_unix_ms());
    shard.RecordTransactionNote(PendingTransactions::EndNote(here));
    shard.End();
  }
}

// The reply is the terms of the decision, or null if the transaction has not been decided.
void PartRunner::WriteOutcome(std::string_view id, ReplyWriter* reply) {
  for (ShardHost* const host : shards_.hosts()) {
    if (const PendingTransactions::Decision* const decision = host->shard()->transactions().FindDecision(id))
      return reply->Bulk(decision->skipped);
  }
  if (id.starts_with(Token())) shards_.RenewDecisionToken();
  reply->Null();
}

void PartRunner::WritePending(std::string_view decider, ReplyWriter* reply) {
  std::vector<std::string_view> ids;
  for (ShardHost* const host : shards_.hosts()) {
    host->shard()->transactions().ForEachPart([&](const PendingTransactions::Part& part) {
      if (part.decider == decider) ids.push_back(part.id);
    });
  }
  reply->Array(ids.size());
  for (const std::string_view id : ids) reply->Bulk(id);
}

// The reply has two arrays. A part is its ID, decider and patience, a slot, and some of its keys. It is listed once for
// each of its storage shards. A decision is its ID and its participants.
void PartRunner::WriteList(ReplyWriter* reply) {
  std::vector<const PendingTransactions::Part*> prepared;
  std::vector<const PendingTransactions::Decision*> decisions;
  for (ShardHost* const host : shards_.hosts()) {
    const PendingTransactions& table = host->shard()->transactions();
    table.ForEachPart([&](const auto& part) { prepared.push_back(&part); });
    table.ForEachDecision([&](const auto& decision) {
      if (decisions.size() < kMostListedDecisions) decisions.push_back(&decision);
    });
  }
  reply->Array(2);
  reply->Array(5 * prepared.size());
  for (const PendingTransactions::Part* const part : prepared) {
    reply->Bulk(part->id);
    reply->Bulk(part->decider);
    reply->Integer(part->patience_ms);
    const Args keys = part->written.empty() ? part->read : part->written;
    reply->Integer(keys.empty() ? 0 : storage::KeySlot(part->db, keys.front()));
    reply->Array(std::min(keys.size(), kMostListedKeys));
    for (const std::string_view key : keys.first(std::min(keys.size(), kMostListedKeys))) reply->Bulk(key);
  }
  reply->Array(2 * decisions.size());
  for (const PendingTransactions::Decision* const decision : decisions) {
    reply->Bulk(decision->id);
    reply->Bulk(decision->participants);
  }
}

// ---- Stamps

std::string PartRunner::Token() const { return absl::StrCat(absl::Hex(shards_.decision_token(), absl::kZeroPad16)); }

std::string PartRunner::Stamp() const {
  std::string stamp = Token();
  stamp.reserve(kTokenBytes + shards_.count() * sizeof(ShardStamp));
  for (ShardHost* const host : shards_.hosts()) {
    const bool held = parts_.locks->Holds(*host);
    const storage::Log* const log = held ? host->log() : host->current_log();
    const ShardStamp one{ShardStamp::Era(log, parts_.home->gate()), log == nullptr ? host->unlogged_writes().Mark()
                                                                    : held         ? log->end()
                                                                                   : host->end()};
    stamp.append(reinterpret_cast<const char*>(&one), sizeof(one));
  }
  return stamp;
}

bool PartRunner::AreUnchangedSince(std::string_view stamp, std::span<const ShardWork> by_slot) const {
  if (stamp.size() != kTokenBytes + shards_.count() * sizeof(ShardStamp) || !stamp.starts_with(Token())) return false;
  return std::ranges::all_of(by_slot, [&](const ShardWork& work) {
    ShardHost& host = shards_.OfSlot(work.slot);
    const ShardHost::State& state = host.state();
    ShardStamp known{};
    std::memcpy(&known, stamp.data() + kTokenBytes + host.index * sizeof(known), sizeof(known));
    if (known.era != ShardStamp::Era(host.log(), state.gate)) return false;
    if (host.log() == nullptr) return !host.unlogged_writes().AnySince(known.end, work.slot);
    return std::max(state.slots[host.LocalOf(work.slot)], state.whole) <= known.end;
  });
}

}  // namespace skein::node
