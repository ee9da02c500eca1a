// Single commands: which locks each needs, and how it runs.
#include <string>
#include <tuple>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "glog/logging.h"
#include "node/api/allocation_check.h"
#include "node/api/refusals.h"
#include "node/config/keyspace_events.h"
#include "node/dispatch/dispatcher.h"
#include "node/shards/admission.h"
#include "storage/base/copy_once.h"

namespace skein::node {
namespace {

// With RESP2 a subscribed client could not tell a reply from a message, so it may not ask for any other.
bool AllowedToSubscriber(const CommandSpec& spec) {
  const std::string_view name = spec.name;
  return name.ends_with("subscribe") || name == "ping" || name == "quit" || name == "reset";
}

std::string SubscriberError(const CommandSpec& spec) {
  std::string text = "ERR Can't execute '";
  if (spec.parent != nullptr) text.append(spec.parent).append("|");
  return text.append(spec.name).append(
      "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
}

// Such a command asks the owners of all slots, so it needs no access to this node's data.
bool AsksOwners(const ClientSession& s, const Prepared& p, Args argv, const Config& config) {
  return (p.spec().flags & kFlagAsksOwners) != 0 && Sharded(config) &&
         !(s.st.forwarded && argv.back().starts_with(kShardRequestMark));
}

// Whether it waits for EXEC if it comes after MULTI.
bool IsQueued(const Prepared& p) {
  if (p.kind != Prepared::Kind::kSession) return true;
  if (p.info->word != TransactionWord::kNone) return p.info->word == TransactionWord::kUnwatch;
  const std::string_view name = p.spec().name;
  return p.spec().parent != nullptr || (name != "reset" && name != "quit");
}

}  // namespace

Outcome Dispatcher::Execute(ClientSession& s, Prepared& p, Args argv) {
  const bool debugging = s.st.script_debug == ScriptDebug::kRunning;
  if (!s.st.account->needs_no_check() && p.recognized() && !debugging) [[unlikely]] {
    if (!Authorize(s, p, argv, s.queuing() ? AclContext::kQueued : AclContext::kTopLevel)) return Outcome::kDone;
  }
  if (storage::MayRefuseMemory()) [[unlikely]] {
    if (const size_t bytes = MemoryToWrite(argv); !FitsAddressSpace(bytes)) {
      Reject(s, p, [bytes](ReplyWriter& reply) { reply.Error(AllocationError(bytes)); });
      return Outcome::kDone;
    }
  }
  if (p.kind == Prepared::Kind::kShard && !p.info->script && !s.st.subscribed() && !s.queuing() && !debugging)
      [[likely]]
    return ExecuteOnShard(s, p, argv);
  if (debugging) {
    parts_.scripts->Debug(s, nullptr, argv);
    return Outcome::kStop;
  }
  if (p.kind == Prepared::Kind::kUnknown && s.st.forwarded && argv[0] == kPartCommand)
    return part_runner_.Execute(s, p, argv);
  if (p.kind == Prepared::Kind::kUnknown && parts_.forward->AcceptLink(s, argv)) return Outcome::kStop;
  if (Refuse(s, p, argv)) return Outcome::kDone;
  if (s.queuing() && IsQueued(p)) return transactions_.Queue(s, p, argv);
  // A forwarded command has passed this checkpoint on its entry.
  if (!s.st.forwarded &&
      admission::Check<admission::kBeforeLocks>(*parts_.executor, p.Work(s.caller(), argv), nullptr, nullptr).how ==
          WorkResult::kNoRoom)
    return responder_.Park(s, Park::kProgress);
  if (p.info->word != TransactionWord::kNone) return transactions_.Execute(s, p, argv);
  if (p.kind == Prepared::Kind::kSession || AsksOwners(s, p, argv, parts_.loop->config()))
    return ExecuteOnSession(s, p, argv);
  return p.kind == Prepared::Kind::kAllShards || p.info->script ? ExecuteUnit(s, p, argv) : ExecuteOnShard(s, p, argv);
}

bool Dispatcher::Refuse(ClientSession& s, Prepared& p, Args argv) {
  using Kind = Prepared::Kind;
  if (p.kind == Kind::kHostile) {
    LOG(WARNING) << "possible SECURITY ATTACK detected from " << s.st.addr
                 << ": it sent an HTTP request (POST or Host:), which suggests cross-protocol scripting. Closing the "
                    "connection.";
    s.st.close_now = true;
    return true;
  }
  const bool subscriber = p.recognized() && s.st.subscribed() && s.st.resp == 2 && !AllowedToSubscriber(p.spec());
  const bool loading = p.recognized() && parts_.home->gate().starting && (p.spec().flags & kFlagLoading) == 0;
  if (p.recognized() && p.kind != Kind::kCrossSlot && !subscriber && !loading) return false;

  const auto write = [&, spec = p.info != nullptr ? &p.spec() : nullptr](ReplyWriter& reply) {
    const auto lookup = [this](Args words) { return parts_.meter->commands().Lookup(words); };
    if (p.kind == Kind::kUnknown) return UnknownCommand(argv, lookup, &reply);
    if (p.kind == Kind::kArity) return WrongArity(*spec, &reply);
    if (p.kind == Kind::kNoAuth) return reply.Error("NOAUTH Authentication required.");
    subscriber ? reply.Error(SubscriberError(*spec)) : reply.Error(loading ? kLoading : kCrossSlot);
  };
  Reject(s, p, write);
  return true;
}

bool Dispatcher::Authorize(ClientSession& s, Prepared& p, Args argv, AclContext context) {
  // A client of a deleted user is disconnected, but a transaction that has begun is answered first.
  if (!acl_.Refresh(&s.st) && context != AclContext::kExec) {
    s.st.close_after_reply = true;
    p.info = nullptr;
    return false;
  }
  const uint32_t db = context == AclContext::kQueued ? s.transaction->db : s.st.db;
  const CommandSpec& spec = s.st.forwarded ? RequestedCommand(p) : p.spec();
  const std::optional<std::string> error = acl_.Authorize(*s.st.account, spec, argv, db, context, &s);
  if (error.has_value()) Reject(s, p, [&](ReplyWriter& reply) { reply.Error(*error); });
  return !error.has_value();
}

void Dispatcher::Reject(ClientSession& s, Prepared& p, Responder::Write write) {
  if (p.info != nullptr && p.info->word == TransactionWord::kExec) {
    transactions_.Abort(s, p, write);
    return;
  }
  if (s.queuing()) s.transaction->broken = true;
  responder_.Reject(s, p, write);
}

Outcome Dispatcher::ExecuteOnShard(ClientSession& s, Prepared& p, Args argv) {
  if (responder_.Paused(p.spec().flags)) return responder_.Park(s, Park::kPause);
  ShardHost& host = shards_.at(p.shard);
  // A cheap command costs less than giving up the exclusive lock of the one before it.
  if (locks_.shared().enabled() && p.info->keeps_to_keys && p.key_index >= 0 &&
      !(p.info->cheap && locks_.Holds(host) && !locks_.contended())) {
    if (const std::optional<Outcome> outcome = ExecuteOnSlots(s, p, argv, host)) return *outcome;
  }
  if (!locks_.SwitchTo(host)) [[unlikely]]
    return responder_.ParkUnlessBusy(s, p, Park::kProgress, host.lock().busy());
  return *RunOnShard(s, p, argv, host);
}

std::optional<Outcome> Dispatcher::ExecuteOnSlots(ClientSession& s, Prepared& p, Args argv, ShardHost& host) {
  // A command that has to block may run a second time, which must not show.
  if (p.info->waits &&
      (parts_.meter->has_monitors() || (parts_.loop->config().notify_keyspace_events & kKeyMisses) != 0 ||
       parts_.loop->config().cluster_slot_stats_enabled))
    return std::nullopt;
  keys_.Clear();
  keys_.Add(p, argv);
  const KeyLocks::Result locked = keys_.Lock(host, s.st.db, p.spec().flags, p.end - p.begin);
  if (locked == KeyLocks::Result::kNeedsExclusive) return std::nullopt;
  if (locked == KeyLocks::Result::kMustWait) return responder_.Park(s, Park::kProgress);
  LoopStats& stats = parts_.loop->stats();
  const std::pair lookups(stats.keyspace_hits, stats.keyspace_misses);
  const std::optional<Outcome> outcome = RunOnShard(s, p, argv, host);
  if (!outcome.has_value()) std::tie(stats.keyspace_hits, stats.keyspace_misses) = lookups;
  return outcome;
}

std::optional<Outcome> Dispatcher::RunOnShard(ClientSession& s, Prepared& p, Args argv, ShardHost& host) {
  if (s.LacksLinkLease()) [[unlikely]]
    return responder_.Park(s, Park::kForward);
  ShardWork work = p.Work(s.caller(), argv);
  Waiting* const waiting = p.info->waits ? &first_wait_ : nullptr;
  // The command logs read the start of each argument afterwards.
  work.disposable_argv = p.end - p.begin >= storage::kLeastReleased && waiting == nullptr &&
                         parts_.loop->config().slowlog_entry_max_string_len <= storage::kKeptByCopyOnce;
  if (waiting != nullptr) waiting->awaited.reset();
  {
    Responder::Reply reply(&responder_, s, work.caller);
    // Other replies may still be removed, moved or encrypted.
    const bool may_refer = s.tls == nullptr && !work.caller.muted && !work.caller.listens;
    const ShardDone done =
        parts_.executor->Run(work, host, reply.writer(), waiting, may_refer ? &s.references : nullptr);
    if (done.how == WorkResult::kNoRoom) [[unlikely]]
      return responder_.Park(s, Park::kProgress);
    if (done.how == WorkResult::kWaits && locks_.shared().active()) {
      if (!waiting->awaited->pops || !locks_.shared().LockBlockedClients(host)) return std::nullopt;
      parts_.executor->CountLocked(1);
    }
    s.st.asking = false;
    parts_.loop->stats().handed_over += host.home != parts_.loop->index() ? 1 : 0;
    if (done.how == WorkResult::kWaits) [[unlikely]] {
      parts_.blocking->Begin(s, work, *waiting->awaited, host);
      reply.EndDeferred(p.info);
      return Outcome::kStop;
    }
    locks_.shared().active() ? parts_.blocking->ServeHeld() : parts_.blocking->Serve(host);
    reply.End(p.info, {&done.point, 1}, done.refusal);
  }
  parts_.blocking->SendAnswers();
  return Outcome::kDone;
}

Outcome Dispatcher::ExecuteOnSession(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = p.spec();
  // A new primary may need records that only this node has.
  if (responder_.Paused(spec.flags) && !IsReplicationHandshake(argv)) return responder_.Park(s, Park::kPause);
  if (parts_.loop->in_script() && !p.info->runs_in_script) {
    const auto hosts = shards_.hosts().first(p.info->locks == CommandLocks::kAll ? shards_.count() : 0);
    const char* const busy = responder_.ParkBehindScript(s, &locks_, hosts);
    return busy != nullptr ? responder_.Reject(s, p, busy) : Outcome::kAgain;
  }
  if (responder_.WaitsForPubSub(s, *p.info, argv)) return responder_.Park(s, Park::kProgress);
  // As in Redis, a node whose data is all held by a script answers next to nothing.
  const bool probes = shards_.any_held_long() && (spec.flags & kFlagAllowBusy) == 0 && !s.internal;
  const auto shares_any = [this] {
    return locks_.held().empty() && locks_.shared().enabled() && locks_.shared().TryEnterAny();
  };
  if (p.info->locks == CommandLocks::kAll) {
    if (const ShardLock* const missing = locks_.TryLockAll(shards_.hosts()))
      return responder_.ParkUnlessBusy(s, p, Park::kProgress, missing->busy());
  } else if ((p.info->locks == CommandLocks::kAny || probes) && !shares_any() && locks_.TryLockAny() == nullptr) {
    return responder_.ParkUnlessBusy(s, p, Park::kProgress, shards_.AllBusy());
  }
  if (p.info->locks == CommandLocks::kNone) locks_.UnlockAll();
  if (s.LacksLinkLease()) [[unlikely]]
    return responder_.Park(s, Park::kForward);

  const Caller caller = s.caller();
  Responder::Reply reply(&responder_, s, caller);
  s.st.asking = false;  // one command long; ASKING itself sets it again
  // Whatever else is refused, a script can be ended.
  const bool kills = (spec.flags & kFlagAllowBusy) != 0 && (spec.acl & kAclScripting) != 0;
  // Clients of proxy-port use the data of the primaries, so it does not matter if this node's is loading or stale.
  const bool exempt =
      kills || (spec.flags & kFlagAsksOwners) != 0 || (s.st.proxied && p.info->locks != CommandLocks::kAll);
  const auto check = exempt ? admission::Check<admission::kAtExemptSession> : admission::Check<admission::kAtSession>;
  const ShardDone admitted = check(*parts_.executor, p.Work(caller, argv), nullptr, reply.writer(), {});
  if (admitted.how == WorkResult::kNoRoom) return responder_.Park(s, Park::kProgress);
  if (admitted.how == WorkResult::kRefused) {
    reply.End(p.info, {}, admitted.refusal);
    return Outcome::kDone;
  }
  Call call = parts_.executor->CallOf(spec, argv, reply.writer(), caller);
  call.session = &s;
  s.last_spec = &spec;
  spec.run(call);
  if (s.continued != nullptr) return responder_.Park(s, Park::kWorkers);
  parts_.meter->Show(spec, s.caller(), argv);
  const LogPoints points = parts_.executor->TakeObserved();
  if (s.park == Park::kDeferred) {
    reply.EndDeferred(p.info);
    return Outcome::kStop;
  }
  reply.End(p.info, points);
  return Outcome::kDone;
}

Outcome Dispatcher::ExecuteUnit(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = p.spec();
  // A script that declares no keys may use any.
  bool all = !p.routed || p.kind == Prepared::Kind::kAllShards || s.script_restarts;
  const auto hosts = [&] { return all ? shards_.hosts() : shards_.hosts().subspan(p.shard, 1); };
  if (parts_.loop->in_script() && !p.info->runs_in_script) {
    const char* const busy = responder_.ParkBehindScript(s, &locks_, hosts());
    return busy != nullptr ? responder_.Reject(s, p, busy) : Outcome::kAgain;
  }
  ShardWork work = p.Work(s.caller(), argv);
  const ScriptEngine::Traits traits =
      p.info->script ? parts_.scripts->Inspect(spec, argv, s.st.db) : ScriptEngine::Traits{};
  if (p.info->script) work.judged_as = &JudgedAs(traits.flags);
  work.writes_undeclared = traits.writes_undeclared;
  if (p.info->script) work.reach = p.routed ? traits.reach() : Reach::kAnyKey;
  all = all || traits.starts_with_all;
  if (responder_.Paused(work.judged_as->flags)) return responder_.Park(s, Park::kPause);
  if (responder_.WaitsForPubSub(s, *p.info, argv)) return responder_.Park(s, Park::kProgress);
  if (p.info->script && s.st.script_debug != ScriptDebug::kNo && spec.name[0] == 'e') {
    parts_.scripts->Debug(s, &spec, argv);
    return Outcome::kStop;
  }

  const absl::Cleanup unlock = [this] { locks_.UnlockLuaState(); };
  auto locked = KeyLocks::Result::kNeedsExclusive;
  if (traits.keeps_to_slots && !all && locks_.shared().enabled()) {
    keys_.Clear();
    traits.keeps_to_keys ? keys_.Add(p, argv) : keys_.Add(p.slot, std::nullopt);
    locked = keys_.Lock(*hosts().front(), s.st.db, traits.flags, p.end - p.begin, /*only_this_shard=*/true);
    if (locked == KeyLocks::Result::kMustWait) return responder_.Park(s, Park::kProgress);
  }
  if (const ShardLock* const missing =
          locked == KeyLocks::Result::kLocked ? nullptr : locks_.TryLockAll(hosts(), traits.keeps_state))
    return responder_.ParkUnlessBusy(s, p, Park::kProgress, missing->busy());
  if (s.LacksLinkLease()) [[unlikely]]
    return responder_.Park(s, Park::kForward);
  if (traits.is_function && parts_.scripts->LibrariesChanged()) return responder_.Park(s, Park::kTurn);
  const Outcome outcome = RunUnit(s, p, work, hosts());
  parts_.blocking->SendAnswers();
  return outcome;
}

Outcome Dispatcher::RunUnit(ClientSession& s, Prepared& p, const ShardWork& work, std::span<ShardHost* const> hosts) {
  Executor& executor = *parts_.executor;
  Responder::Reply reply(&responder_, s, work.caller);
  const ShardDone admitted = executor.BeginUnit(work, hosts, reply.writer());
  if (admitted.how == WorkResult::kNoRoom) return responder_.Park(s, Park::kProgress);
  if (admitted.how == WorkResult::kRefused && s.continued != nullptr && (work.spec->flags & kFlagWrite) != 0) {
    // A flush has deleted the keys in its first run.
    Buffer& out = *reply.writer()->buffer();
    const std::string_view refusal = out.view().substr(reply.start());
    const std::string error = InDoubt(refusal.substr(0, refusal.find('\r')));
    out.Truncate(reply.start());
    reply.writer()->Error(error);
    reply.End(p.info);
    return Outcome::kDone;
  }
  LogPoints points{admitted.point};
  s.script_restarts = false;
  if (admitted.how == WorkResult::kRan) {
    DCHECK(!s.continued || !parts_.home->gate().guard.stale) << "query rule 4: a command runs again on stale data";
    if (s.continued == nullptr) parts_.meter->Show(*work.spec, work.caller, work.argv);
    Call call = executor.CallOf(*work.spec, work.argv, reply.writer(), work.caller);
    call.first_key = work.first_key;
    call.session = &s;
    p.info->script ? work.spec->run(call) : executor.RunOnAllShards(call);
    points = executor.EndUnit(work);
    DCHECK_GE(points.size(), hosts.size()) << "query rule 4: a reply skips the commit point of a storage shard";
    if (p.info->script) s.script_restarts = parts_.scripts->TakeRestart();
    if (s.continued != nullptr) {
      // A flush writes in its first run, and a later WAIT must cover that.
      for (const LogPoint& point : points)
        parts_.commits->Hold(s, reply.start(), LogPoint{.shard = point.shard, .wrote = point.wrote});
      return responder_.Park(s, Park::kWorkers);
    }
  }
  if (s.script_restarts) {
    ++parts_.loop->stats().script_restarts;
    parts_.outbox->Retract();
    s.replies()->Truncate(reply.start());
    return responder_.Park(s, Park::kTurn);
  }
  s.st.asking = false;
  parts_.blocking->ServeHeld();
  if (!p.info->script && s.park == Park::kDeferred) {
    reply.EndDeferred(p.info);
    return Outcome::kStop;
  }
  reply.End(p.info, points, admitted.refusal);
  return Outcome::kDone;
}

}  // namespace skein::node
