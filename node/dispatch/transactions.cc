#include "node/dispatch/transactions.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "node/api/refusals.h"
#include "node/api/unsupported_commands.h"
#include "node/dispatch/slot_reassignment.h"
#include "node/runtime/loops.h"
#include "node/shards/admission.h"

namespace skein::node {
namespace {

constexpr char kBehindMigrate[] =
    "EXECABORT Transaction discarded because of: MIGRATE must come after all other commands on keys";

// Behind `start` stands the error for which an EXEC was refused: it becomes EXECABORT and names that. Errors that send
// a client to another node stay as they are, for it to follow.
void SayDiscarded(Buffer* reply, size_t start) {
  std::string_view error = reply->view().substr(start);
  for (const char* word :
       {"-MOVED ", "-ASK ", "-REDIRECT ", "-CLUSTERDOWN ", "-CROSSSLOT ", "-TRYAGAIN ", "-EXECABORT "}) {
    if (error.starts_with(word)) return;
  }
  error.remove_prefix(error.starts_with("-ERR ") ? 5 : 1);
  const std::string why(error);
  reply->Truncate(start);
  reply->Append("-EXECABORT Transaction discarded because of: ");
  reply->Append(why);
}

// The arguments of SPUBLISH, SSUBSCRIBE and SUNSUBSCRIBE that are routed like keys.
Args ShardChannelsOf(const CommandInfo& info, Args argv) {
  const CommandSpec& spec = *info.stats.spec;
  if ((spec.flags & kFlagPubsub) == 0 || spec.keys.empty()) return {};
  return info.publishes ? argv.subspan(1, 1) : argv.subspan(1);
}

bool AdministersCluster(const QueuedCall& call) {
  const CommandSpec& spec = *call.spec;
  return spec.parent != nullptr && std::string_view(spec.parent) == "cluster" && spec.scope == Scope::kSession &&
         (spec.flags & (kFlagAdmin | kFlagWrite)) == kFlagAdmin;
}

bool Watches(const ClientSession& s) { return s.transaction != nullptr && s.transaction->watch_id != 0; }

}  // namespace

Transactions::Transactions(EventLoop* loop, Responder* responder, ShardLocks* locks, HomeShards* home,
                           Executor* executor, CommandMeter* meter, CommitQueue* commits, Blocking* blocking,
                           ScriptEngine* scripts, KeyLocks* keys)
    : loop_(loop),
      responder_(responder),
      locks_(locks),
      shards_(locks->shards()),
      home_(home),
      executor_(executor),
      meter_(meter),
      commits_(commits),
      blocking_(blocking),
      scripts_(scripts),
      keys_(keys) {}

Transaction& Transactions::Of(ClientSession& s) {
  if (s.transaction == nullptr) s.transaction = spare_ != nullptr ? std::move(spare_) : std::make_unique<Transaction>();
  return *s.transaction;
}

void Transactions::Discard(ClientSession& s) {
  s.st.queued = -1;
  s.st.asking = false;  // said before MULTI, it has held until now
  if (s.transaction == nullptr) return;
  watchers_ -= Watches(s) ? 1 : 0;
  std::unique_ptr<Transaction> ended = std::move(s.transaction);
  for (const uint16_t slot : ended->watched_slots) shards_.OfSlot(slot).watched().Forget(ended->watch_id);
  constexpr size_t kMostKept = size_t{16} << 10;
  if (ended->queued.bytes() > kMostKept) return;
  ended->queued.Clear();
  ended->watched_slots.clear();
  ended->queuing = ended->broken = false;
  ended->watch_id = ended->watched_bytes = ended->watched_keys = 0;
  spare_ = std::move(ended);
}

void Transactions::OnLeave(const ClientSession& s) { watchers_ -= Watches(s) ? 1 : 0; }

void Transactions::OnArrive(ClientSession& s) {
  watchers_ += Watches(s) ? 1 : 0;
  if (s.transaction != nullptr) s.transaction->queued.Rebind(&meter_->commands());
}

Outcome Transactions::Execute(ClientSession& s, Prepared& p, Args argv) {
  const bool queuing = s.queuing();
  switch (p.info->word) {
    case TransactionWord::kMulti:
      if (queuing) return responder_->Fail(s, p, "ERR MULTI calls can not be nested");
      Of(s).queuing = true;
      s.transaction->db = s.st.db;
      s.st.queued = 0;
      break;
    case TransactionWord::kExec:
      return queuing ? Exec(s, p, argv) : responder_->Fail(s, p, "ERR EXEC without MULTI");
    case TransactionWord::kWatch:
      return queuing ? responder_->Fail(s, p, "ERR WATCH inside MULTI is not allowed") : Watch(s, p, argv);
    case TransactionWord::kDiscard:
      if (!queuing) return responder_->Fail(s, p, "ERR DISCARD without MULTI");
      [[fallthrough]];
    default:
      Discard(s);
  }
  const Caller caller = s.caller();
  Responder::Reply reply(responder_, s, caller);
  meter_->Show(p.spec(), caller, argv);
  reply.writer()->Ok();
  reply.End(p.info);
  return Outcome::kDone;
}

// ---- WATCH

Outcome Transactions::Watch(ClientSession& s, Prepared& p, Args argv) {
  const Config& config = loop_->config();
  const Args keys = argv.subspan(1);
  const uint16_t slot = storage::KeySlot(s.st.db, keys.front());
  if (Sharded(config) && std::ranges::any_of(keys, [&](auto key) { return storage::KeySlot(s.st.db, key) != slot; })) {
    return responder_->Reject(s, p, kCrossSlot);
  }
  if (s.transaction != nullptr && s.transaction->watched_bytes > config.client_query_buffer_limit) {
    return responder_->Reject(s, p,
                              "ERR the watched keys have grown past client-query-buffer-limit: UNWATCH them first");
  }
  ShardHost& host = shards_.OfSlot(slot);
  auto locked = KeyLocks::Result::kNeedsExclusive;
  if (locks_->shared().enabled()) {
    keys_->Clear();
    keys_->Add(*p.info, argv, slot);
    locked = keys_->Lock(host, s.st.db, /*flags=*/0, p.end - p.begin);
    if (locked == KeyLocks::Result::kMustWait) return responder_->Park(s, Park::kProgress);
  }
  if (locked != KeyLocks::Result::kLocked && !locks_->SwitchTo(host))
    return responder_->ParkUnlessBusy(s, p, Park::kProgress, host.lock().busy());

  const ShardWork work{&p.spec(), &JudgedAs(0), s.caller(), argv, nullptr, slot, keys.size() > 1};
  Responder::Reply reply(responder_, s, work.caller);
  const ShardDone admitted = admission::Check<admission::kAtWatch>(*executor_, work, &host, reply.writer());
  if (admitted.how == WorkResult::kNoRoom) return responder_->Park(s, Park::kProgress);
  s.st.asking = false;
  if (admitted.how == WorkResult::kRan) {
    Transaction& t = Of(s);
    if (t.watch_id == 0) {
      t.watch_id = ++watches_ * loop_->loops().count() + loop_->index();
      ++watchers_;
    }
    const auto same_shard = [&](uint16_t other) { return &shards_.OfSlot(other) == &host; };
    if (std::ranges::none_of(t.watched_slots, same_shard)) t.watched_slots.push_back(slot);
    meter_->Show(p.spec(), work.caller, argv);
    storage::Shard* const shard = locks_->ShardOf(host);
    shard->Begin(loop_->now_unix_ms(), /*admitted=*/false);
    for (const std::string_view key : keys) t.CountWatch(host.watched().Watch(t.watch_id, shard, s.st.db, key));
    executor_->PointOf(host, storage::kNoSlot, executor_->EndRecord(host), /*write=*/false);
    executor_->CountLocked(1);
    reply.writer()->Ok();
  }
  reply.End(p.info, {}, admitted.refusal);
  return Outcome::kDone;
}

bool Transactions::WatchedKeyChanged(const Transaction& t) {
  return std::ranges::any_of(t.watched_slots, [&](uint16_t slot) {
    ShardHost& host = shards_.OfSlot(slot);
    return host.watched().Changed(t.watch_id, locks_->ShardOf(host));
  });
}

bool Transactions::WatchesLockedKey(const Transaction& t) {
  bool locked = false;
  for (const uint16_t slot : t.watched_slots) {
    ShardHost& host = shards_.OfSlot(slot);
    const storage::PendingTransactions& parts = host.shared_shard().transactions();
    if (!parts.any_locks()) continue;
    host.watched().ForEachKey(t.watch_id, [&](std::string_view name, uint16_t) {
      locked = locked || parts.KeyLockedSince(name, /*write=*/false).has_value();
    });
  }
  return locked;
}

// ---- Queuing

Outcome Transactions::Queue(ClientSession& s, Prepared& p, Args argv) {
  Transaction& t = *s.transaction;
  const CommandSpec& spec = p.spec();
  const Config& config = loop_->config();
  const ShardWork work = p.Work(s.caller(), argv);
  const Args channels = ShardChannelsOf(*p.info, argv);
  // What would be refused now is, as if it were to run.
  Buffer error;
  ReplyWriter refusal(&error, s.st.resp);
  if (const char* const busy = shards_.AllBusy(); busy != nullptr && (spec.flags & kFlagAllowBusy) == 0) {
    refusal.Error(busy);
  } else if ((spec.flags & kFlagNoMulti) != 0) {
    refusal.Error("ERR Command not allowed inside a transaction");
  } else if ((spec.flags & kFlagAsksOwners) != 0 && Sharded(config)) {
    refusal.Error(kSearchSpansShards);
  } else if (const char* const crosses = CheckQueuedSelect(home_->topology(), t.db, spec, argv)) {
    refusal.Error(crosses);
  } else if ((!channels.empty() &&
              !home_->gate().ServesChannels(storage::KeySlot(channels[0]), work.caller, config, &refusal)) ||
             admission::Check<admission::kAtQueue>(*executor_, work, nullptr, &refusal).how == WorkResult::kRefused) {
    // They have written the error.
  } else if (t.queued.bytes() > config.client_query_buffer_limit) {
    refusal.Error("ERR the transaction has grown past client-query-buffer-limit");
  }
  if (!error.empty()) {
    t.broken = true;
    return responder_->Reject(s, p, [&](ReplyWriter& reply) { reply.Raw(error.view()); });
  }
  t.db = DatabaseAfter({&spec, argv}, t.db, config);
  // It is timed when it runs.
  CommandInfo* const info = std::exchange(p.info, nullptr);
  if (!s.Reserve(t.queued.buffer(), p.end - p.begin)) return Outcome::kDone;
  t.queued.Add(info, argv, p.key_index, p.slot);
  s.st.queued = static_cast<int32_t>(t.queued.commands().size());
  responder_->Emit(s, [](ReplyWriter& reply) { reply.Raw("+QUEUED\r\n"); });
  return Outcome::kDone;
}

// ---- EXEC

Outcome Transactions::Abort(ClientSession& s, Prepared& p, Responder::Write write) {
  Discard(s);
  return responder_->Reject(s, p, [&](ReplyWriter& reply) {
    const size_t start = reply.buffer()->size();
    write(reply);
    if (!reply.overflowed()) SayDiscarded(reply.buffer(), start);
  });
}

const char* Transactions::MakePlan(const Transaction& t, Plan* plan) {
  plan->words = t.queued.Words();
  plan->calls.reserve(t.queued.commands().size());
  const auto need = [&](uint16_t slot) {
    ShardHost* const host = &shards_.OfSlot(slot);
    if (std::ranges::find(plan->hosts, host) == plan->hosts.end()) plan->hosts.push_back(host);
  };
  auto crosses = [this, plan, last = storage::kNoSlot](uint16_t slot) mutable {
    const uint16_t before = std::exchange(last, slot);
    return Sharded(loop_->config()) && !plan->several_slots && before != storage::kNoSlot && before != slot;
  };
  bool all_shards = false, migrates = false, may_cross = false, has_plain_script = false;
  plan->keeps_to_slots = locks_->shared().enabled() && !plan->several_slots;
  keys_->Clear();
  for (const QueuedCommands::Command& c : t.queued.commands()) {
    const CommandSpec& spec = *c.spec;
    const Args argv = plan->calls.emplace_back(QueuedCall{&spec, Args(plan->words).subspan(c.begin, c.argc)}).argv;
    if (spec.scope == Scope::kSession) {
      for (const std::string_view channel : ShardChannelsOf(*c.info, argv)) {
        plan->channel_slot = storage::KeySlot(channel);
        if (crosses(plan->channel_slot)) return kCrossSlot;
      }
      // Whatever it reports or changes may be about any shard.
      all_shards = all_shards || (spec.flags & (kFlagFast | kFlagScriptCache)) == 0 || (spec.flags & kFlagAdmin) != 0;
      plan->keeps_to_slots = plan->keeps_to_slots && c.info->publishes;
      migrates = migrates || (spec.flags & kFlagWrite) != 0;
      continue;
    }
    // MIGRATE finishes after the unit, so this would overtake it.
    if (migrates) return kBehindMigrate;
    if (c.key_index >= 0 || (storage::IsWhole(t.db) && c.slot == storage::WholeSlot(t.db))) {
      if (crosses(c.slot)) return kCrossSlot;
      plan->slot = c.slot;
    }
    if (c.key_index < 0) {
      plan->whole = true;
      all_shards = all_shards || spec.scope == Scope::kAllShards || c.info->script;
    }
    if (c.slot != storage::kNoSlot) need(c.slot);
    // Nothing can be compiled in the middle of another script. Exec then only waits for the plan's locks.
    const ScriptEngine::Traits traits = c.info->script && !loop_->in_script() ? scripts_->Inspect(spec, argv, t.db)
                                                                              : ScriptEngine::Traits{spec.flags, false};
    plan->flags |= traits.flags;
    if (c.info->script) plan->reach = std::max(plan->reach, c.key_index < 0 ? Reach::kAnyKey : traits.reach());
    plan->keeps_to_slots = plan->keeps_to_slots && AddKeys(c, argv, traits);
    plan->writes_undeclared = plan->writes_undeclared || traits.writes_undeclared;
    plan->calls_function = plan->calls_function || traits.is_function;
    plan->keeps_state = plan->keeps_state || traits.keeps_state;
    may_cross = may_cross || traits.may_cross;
    has_plain_script = has_plain_script || (c.info->script && (traits.flags & kFlagMayReplicate) != 0);
  }
  // Without a shebang, the script would learn of maxmemory only when the other commands write regardless.
  if (has_plain_script && (plan->flags & kFlagWrite) != 0) plan->flags |= kFlagDenyOom;
  // The transaction may load the function that it calls.
  plan->keeps_state = plan->keeps_state || (plan->calls_function && all_shards);
  std::ranges::for_each(t.watched_slots, need);
  std::ranges::sort(plan->hosts, {}, &ShardHost::index);
  // Its scripts cannot start again with more locks, because earlier commands will have run.
  if (all_shards || may_cross) plan->hosts.assign(shards_.hosts().begin(), shards_.hosts().end());
  return nullptr;
}

bool Transactions::AddKeys(const QueuedCommands::Command& command, Args argv, const ScriptEngine::Traits& traits) {
  const CommandInfo& info = *command.info;
  // Unlike a script, a function can be replaced before the transaction reaches it.
  const bool keeps_to_slots = info.script ? traits.keeps_to_slots && command.spec->name[0] == 'e' : info.keeps_to_keys;
  if (command.key_index < 0 || !keeps_to_slots) return false;
  info.script && !traits.keeps_to_keys ? keys_->Add(command.slot, std::nullopt) : keys_->Add(info, argv, command.slot);
  return true;
}

KeyLocks::Result Transactions::LockSlots(const Transaction& t, const Plan& plan) {
  if (!plan.keeps_to_slots || plan.hosts.size() != 1 || plan.slot == storage::kNoSlot)
    return KeyLocks::Result::kNeedsExclusive;
  ShardHost& host = *plan.hosts.front();
  if (t.watch_id != 0)
    host.watched().ForEachKey(t.watch_id, [this](std::string_view name, uint16_t slot) { keys_->Add(slot, name); });
  return keys_->Lock(host, t.db, plan.flags, t.queued.bytes(), /*only_this_shard=*/true);
}

const ShardLock* Transactions::Lock(Plan* plan) {
  if (plan->hosts.empty()) {
    ShardHost* const any = locks_->TryLockAny();
    if (any == nullptr) return &shards_.at(0).lock();
    plan->hosts.push_back(any);
  }
  return locks_->TryLockAll(plan->hosts, plan->keeps_state);
}

std::optional<Outcome> Transactions::Acquire(ClientSession& s, const Transaction& t, Plan* plan,
                                             absl::FunctionRef<Outcome(const char*)> abort) {
  // A database may have been closed since its SELECT was queued. The later commands must not run in another one.
  uint32_t db = s.st.db;
  for (const QueuedCall& call : plan->calls) {
    if (call.spec->scope != Scope::kSession) continue;
    if (const char* const error = CheckQueuedSelect(home_->topology(), db, *call.spec, call.argv)) return abort(error);
    db = DatabaseAfter(call, db, loop_->config());
  }
  if (const std::optional<std::string> denial = FindDenial(s, *plan)) return abort(denial->c_str());
  if (loop_->in_script() &&
      !std::ranges::all_of(t.queued.commands(), [](const auto& c) { return c.info->runs_in_script; })) {
    const char* const busy = responder_->ParkBehindScript(s, locks_, plan->hosts);
    return busy != nullptr ? abort(busy) : Outcome::kAgain;
  }
  if (responder_->Paused(plan->flags)) return responder_->Park(s, Park::kPause);
  bool waits = false;
  for (size_t i = 0; i < plan->calls.size(); ++i) {
    waits |= responder_->WaitsForPubSub(s, *t.queued.commands()[i].info, plan->calls[i].argv);
  }
  if (waits) return responder_->Park(s, Park::kProgress);
  const KeyLocks::Result locked = LockSlots(t, *plan);
  if (locked == KeyLocks::Result::kMustWait) return responder_->Park(s, Park::kProgress);
  if (const ShardLock* const missing = locked == KeyLocks::Result::kLocked ? nullptr : Lock(plan)) {
    const char* const busy = missing->busy();
    return busy != nullptr ? abort(busy) : responder_->Park(s, Park::kProgress);
  }
  if (s.LacksLinkLease()) [[unlikely]]
    return responder_->Park(s, Park::kForward);
  if (plan->calls_function && scripts_->LibrariesChanged()) return responder_->Park(s, Park::kTurn);
  return std::nullopt;
}

Outcome Transactions::Exec(ClientSession& s, Prepared& p, Args argv) {
  const Transaction& t = *s.transaction;
  const auto abort = [&](const char* why) { return Abort(s, p, [why](ReplyWriter& reply) { reply.Error(why); }); };
  if (t.broken) {
    Discard(s);
    return responder_->Fail(s, p, "EXECABORT Transaction discarded because of previous errors.");
  }
  Plan plan;
  if (const char* const error = MakePlan(t, &plan)) return abort(error);
  const absl::Cleanup unlock = [this] { locks_->UnlockLuaState(); };
  if (const std::optional<Outcome> stopped = Acquire(s, t, &plan, abort)) return *stopped;
  const Outcome outcome = Run(s, p, argv, plan);
  blocking_->SendAnswers();
  return outcome;
}

std::optional<ShardWork> Transactions::WorkOf(const CommandSpec& exec, Args argv, const Caller& caller,
                                              const Plan& plan, ReplyWriter* reply) const {
  if (plan.channel_slot != storage::kNoSlot &&
      !home_->gate().ServesChannels(plan.channel_slot, caller, loop_->config(), reply)) {
    return std::nullopt;
  }
  return ShardWork{.spec = &exec,
                   .judged_as = &JudgedAs(plan.flags & ~kFlagStale),
                   .caller = caller,
                   .argv = argv,
                   .first_key = nullptr,
                   .slot = plan.slot,
                   .multiple_keys = true,  // the keys are compared where it matters
                   .whole = plan.whole,
                   .queued = plan.calls,
                   .writes_undeclared = plan.writes_undeclared,
                   .reach = plan.reach};
}

Outcome Transactions::Run(ClientSession& s, Prepared& p, Args argv, const Plan& plan) {
  const Caller caller = s.caller();
  Responder::Reply reply(responder_, s, caller);
  std::optional<ShardWork> work = WorkOf(p.spec(), argv, caller, plan, reply.writer());
  // A watched key is in the same slot. It must not count as unchanged while a transaction is about to change it.
  if (work.has_value() && WatchesLockedKey(*s.transaction)) work->reach = std::max(work->reach, Reach::kSlot);
  const ShardDone admitted = work.has_value() ? executor_->BeginUnit(*work, plan.hosts, reply.writer())
                                              : ShardDone{WorkResult::kRefused, RefusalKind::kReroute};
  if (admitted.how == WorkResult::kNoRoom) return responder_->Park(s, Park::kProgress);
  if (admitted.how == WorkResult::kRefused) {
    SayDiscarded(&s.out, reply.start());
    Discard(s);
    // READONLY and MASTERDOWN have become EXECABORT.
    reply.End(p.info, {&admitted.point, 1},
              admitted.refusal == RefusalKind::kNotPrimary ? RefusalKind::kOther : admitted.refusal);
    return Outcome::kDone;
  }

  std::unique_ptr<PendingExec> rest;
  if (WatchedKeyChanged(*s.transaction)) {
    reply.writer()->NullArray();
  } else {
    rest = RunCommands(s, plan, reply.writer());
  }
  meter_->Show(p.spec(), s.caller(), argv);
  LogPoints points = executor_->EndUnit(*work);
  // Their replies show no data, and the node may no longer lead its shard when they have run.
  if (!Watches(s) && std::ranges::all_of(plan.calls, AdministersCluster)) points.clear();
  blocking_->ServeHeld();
  if (rest == nullptr) {
    Discard(s);
    reply.End(p.info, points);
    return Outcome::kDone;
  }

  // The reply so far moves out of the output, up to the place of the one that is owed.
  s.exec = std::move(rest);
  PendingExec& exec = *s.exec;
  exec.muted = s.muted() || reply.writer()->overflowed() || !s.Append(&exec.made, s.out.view().substr(reply.start()));
  s.out.Truncate(reply.start());
  for (size_t i = 0; i < exec.postponed.size(); ++i) exec.postponed[i].offset -= reply.start();
  exec.copied = exec.muted ? 0 : exec.copied - reply.start();
  s.Append(&exec.reply, exec.made.view().substr(0, exec.copied));
  exec.queued = std::exchange(s.transaction->queued, {});
  exec.words = exec.queued.Words();
  commits_->Hold(s, 0, points);
  Discard(s);
  reply.EndDeferred(p.info);
  return Outcome::kStop;
}

std::optional<std::string> Transactions::FindDenial(ClientSession& s, const Plan& plan) {
  if (s.st.account->allows_all()) return std::nullopt;
  uint32_t db = s.st.db;
  for (const QueuedCall& call : plan.calls) {
    std::optional<std::string> error =
        loop_->loops().acl().Authorize(*s.st.account, *call.spec, call.argv, db, AclContext::kExec, &s);
    if (error.has_value()) return error;
    db = DatabaseAfter(call, db, loop_->config());
  }
  return std::nullopt;
}

bool Transactions::Authorize(ClientSession& s, const QueuedCommands::Command& command, Args argv, ReplyWriter* reply) {
  const std::optional<std::string> error =
      loop_->loops().acl().Authorize(*s.st.account, *command.spec, argv, s.st.db, AclContext::kExec, &s);
  if (!error.has_value()) return true;
  reply->Error(*error);
  ++command.info->stats.rejected_calls;
  meter_->CountError("-" + *error, command.info, /*executed=*/false, &s.st);
  return false;
}

bool Transactions::SkipReassignment(ClientSession& s, const Plan& plan, size_t first, ReplyWriter* reply) {
  const bus::Topology* const topology = home_->topology();
  if (first + 1 == plan.calls.size() || topology == nullptr || !Sharded(loop_->config())) return false;
  if (!ReassignsOwnSlots(*topology, plan.calls[first], plan.calls[first + 1])) return false;
  for (const size_t i : {first, first + 1}) {
    if (s.st.account->Check(*plan.calls[i].spec, plan.calls[i].argv, s.st.db)) return false;
  }
  for (const size_t i : {first, first + 1}) {
    // The commands still appear in MONITOR and in the statistics.
    CommandSpec spec = *plan.calls[i].spec;
    spec.run = [](Call& call) { call.reply->Ok(); };
    Call call = executor_->CallOf(spec, plan.calls[i].argv, reply, s.caller());
    call.caller.queued = true;
    call.session = &s;
    executor_->RunInside(call, *s.transaction->queued.commands()[i].info);
  }
  return true;
}

void Transactions::RunCommand(ClientSession& s, const Caller& caller, const QueuedCommands::Command& command, Args argv,
                              ReplyWriter* reply) {
  Call call = executor_->CallOf(*command.spec, argv, reply, caller);
  call.caller.queued = true;
  call.session = &s;
  if (command.slot != storage::kNoSlot) call.shard = locks_->ShardOf(shards_.OfSlot(command.slot));
  std::optional<storage::Key> key;
  if (command.key_index >= 0) call.first_key = &key.emplace(argv[command.key_index], command.slot);
  caller.dry_run ? RunConfined(call, command.slot) : executor_->RunInside(call, *command.info);
}

std::unique_ptr<PendingExec> Transactions::RunCommands(ClientSession& s, const Plan& plan, ReplyWriter* reply) {
  const std::vector<QueuedCommands::Command>& commands = s.transaction->queued.commands();
  std::unique_ptr<PendingExec> rest;
  bool ran_session_command = false;  // Only such a command can change the permissions that FindDenial has checked.
  reply->Array(commands.size());
  for (size_t i = 0; i < commands.size(); ++i) {
    const QueuedCommands::Command& c = commands[i];
    if (rest != nullptr && c.spec->scope == Scope::kSession && !c.info->answers_at_once) {
      rest->postponed.Push(PendingExec::Postponed{s.out.size(), i});
      continue;
    }
    if (c.spec->parent != nullptr && SkipReassignment(s, plan, i, reply)) [[unlikely]] {
      ++i;
      continue;
    }
    if (ran_session_command && !s.st.account->allows_all() && !Authorize(s, c, plan.calls[i].argv, reply)) continue;
    reply->set_resp(s.st.resp);
    RunCommand(s, s.caller(), c, plan.calls[i].argv, reply);
    if (c.spec->scope != Scope::kSession || locks_->shared().active()) continue;
    ran_session_command = true;
    // The transaction sees its own changes of permissions.
    if ((c.spec->flags & kFlagAdmin) != 0) loop_->loops().acl().Refresh(&s.st);
    for (ShardHost* host : plan.hosts) {
      if (host->state().config_version < loop_->config_version())
        host->Configure(loop_->config(), loop_->config_version());
    }
    if (rest == nullptr && s.park == Park::kDeferred) {
      rest = std::make_unique<PendingExec>();
      rest->copied = s.out.size();
    }
  }
  return rest;
}

std::optional<Args> Transactions::NextPostponed(ClientSession& s) {
  PendingExec& rest = *s.exec;
  const size_t until = std::min(rest.made.size(), rest.postponed.empty() ? SIZE_MAX : rest.postponed.front().offset);
  if (!s.Append(&rest.reply, rest.made.view().substr(rest.copied, until - rest.copied)) || !s.MakeRoomForReply())
    rest.reply.Release();  // the client has been dropped, but the rest of its transaction runs
  rest.copied = until;
  if (!rest.postponed.empty()) {
    const QueuedCommands::Command& c = rest.queued.commands()[rest.postponed.front().command];
    return Args(rest.words).subspan(c.begin, c.argc);
  }
  const std::unique_ptr<PendingExec> ended = std::move(s.exec);
  const size_t start = s.out.size();
  if (!ended->muted) s.Append(&s.out, ended->reply.view());
  commits_->Hold(s, start, ended->points);
  s.TakePushes();
  if (s.dropped) s.Close(/*after_replies=*/false);
  return std::nullopt;
}

}  // namespace skein::node
