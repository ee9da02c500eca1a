// MULTI, EXEC, DISCARD, WATCH, UNWATCH.
//
// A session queues what comes after MULTI. EXEC makes one unit of all that is about the data of one shard, which the
// shard's loop runs in one bracket: it is one record of the log, and nobody sees a part of it. What is no shard's
// business runs after that, each as if it had been sent then. Replies leave in the order of the queue.
#include "node/dispatch/transaction.h"

#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/dispatch/transaction_unit.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

constexpr char kBehindMigrate[] =
    "EXECABORT Transaction discarded because of: MIGRATE must come after all other commands on keys";
constexpr char kTwoSlots[] =
    "CROSSSLOT Keys of a transaction, and those that are watched for it, must be in one slot where a node has several "
    "storage shards";

void WriteSize(size_t size, char* to) {
  const auto stored = static_cast<uint64_t>(size);
  std::memcpy(to, &stored, sizeof(stored));
}

// Session commands of a transaction run after its unit, but SELECT, HELLO and CLIENT NO-TOUCH affect the commands
// queued after them. Returns the caller that these commands see, by running `call` on a scratch session.
Caller CallerAfter(Call call) {
  const std::string_view name = call.spec->name;
  if (name != "select" && name != "hello" && name != "no-touch") return call.caller;
  ClientSession scratch(/*loop=*/nullptr, /*fd=*/-1, Admission());
  scratch.st.authenticated = true;
  scratch.st.db = call.caller.db;
  scratch.st.resp = call.caller.resp;
  scratch.st.no_touch = call.caller.no_touch;
  ReplyWriter ignored(&scratch.out, call.caller.resp);
  call.session = &scratch;
  call.reply = &ignored;
  call.spec->run(call);
  call.caller.db = scratch.st.db;
  call.caller.resp = scratch.st.resp;
  call.caller.no_touch = scratch.st.no_touch;
  return call.caller;
}

}  // namespace

void SayDiscarded(Buffer* reply, size_t start) {
  std::string_view error = reply->view().substr(start);
  for (const char* word : {"-MOVED ", "-ASK ", "-CLUSTERDOWN ", "-CROSSSLOT ", "-TRYAGAIN "}) {
    if (error.starts_with(word)) return;
  }
  error.remove_prefix(error.starts_with("-ERR ") ? 5 : 1);
  const std::string why(error);
  reply->Truncate(start);
  reply->Append("-EXECABORT Transaction discarded because of: ");
  reply->Append(why);
}

// ---- The words -----------------------------------------------------------------------------------------------------

void LoopImpl::Emit(ClientSession& s, const std::function<void(ReplyWriter&)>& write) {
  Buffer* const buffer = s.ReplyBuffer(gating_);
  const size_t start = buffer->size();
  ReplyWriter reply(buffer, s.st.resp);
  write(reply);
  Finish(s, nullptr, /*executed=*/false, buffer, start, s.st.reply_mode);
}

LoopImpl::Outcome LoopImpl::ExecuteTransactionWord(ClientSession& s, Prepared& p, Args argv) {
  const bool queuing = s.queuing();
  const auto refuse = [&](const char* why) {
    Reject(s, p, [why](ReplyWriter& reply) { reply.Error(why); });
    return Outcome::kDone;
  };
  ++s.st.total_commands;
  s.last_spec = p.info->stats.spec;
  switch (p.info->word) {
    case TransactionWord::kMulti:
      if (queuing) return refuse("ERR MULTI calls can not be nested");
      transactions_.Of(&s.transaction).queuing = true;
      s.st.queued = 0;
      break;
    case TransactionWord::kExec:
      if (!queuing) return refuse("ERR EXEC without MULTI");
      return Exec(s, p);
    case TransactionWord::kDiscard:
      if (!queuing) return refuse("ERR DISCARD without MULTI");
      DropTransaction(s);
      break;
    case TransactionWord::kWatch:
      if (queuing) return refuse("ERR WATCH inside MULTI is not allowed");
      return Watch(s, p, argv);
    case TransactionWord::kUnwatch:
      DropTransaction(s);
      break;
    case TransactionWord::kNone:
      break;
  }
  ++p.info->stats.calls;
  ++stats_.commands;
  node_->monitors().Show(*s.last_spec, CallerOf(s), argv);
  Emit(s, [](ReplyWriter& reply) { reply.Ok(); });
  return Outcome::kDone;
}

void LoopImpl::DropTransaction(ClientSession& s) {
  if (s.transaction != nullptr && s.transaction->watched.has_value()) ForgetWatched(*s.transaction->watched, s.st.id);
  s.st.queued = -1;
  s.st.asking = false;  // said before MULTI, it has held until now
  transactions_.End(std::move(s.transaction));
}

void LoopImpl::ForgetWatched(uint16_t slot, uint64_t client) {
  if (HostOf(slot) != nullptr) return watched_.Forget(client);
  node_->Post(node_->LoopOf(slot % node_->shard_count()), [client](LoopImpl& loop) { loop.watched_.Forget(client); });
}

// ---- Queuing -------------------------------------------------------------------------------------------------------

LoopImpl::Outcome LoopImpl::Queue(ClientSession& s, Prepared& p, Args argv) {
  Transaction& t = *s.transaction;
  const auto refuse = [&](const std::function<void(ReplyWriter&)>& write) {
    t.broken = true;
    Reject(s, p, write);
    return Outcome::kDone;
  };
  if (RejectUnprepared(s, p, argv)) {
    t.broken = true;
    return Outcome::kDone;
  }
  const CommandSpec& spec = *p.info->stats.spec;
  const bool write = spec.flags & kFlagWrite;
  if (spec.flags & kFlagNoMulti) {
    return refuse([](ReplyWriter& reply) { reply.Error("ERR Command not allowed inside a transaction"); });
  }
  if (write && p.kind == Prepared::Kind::kAllShards && node_->shard_count() > 1) {
    return refuse([&](ReplyWriter& reply) {
      reply.Error("ERR '" + std::string(spec.parent != nullptr ? spec.parent : spec.name) + "' is about all " +
                  (spec.parent != nullptr ? "shards" : "keys") +
                  ", and cannot be part of a transaction where a node has several storage shards");
    });
  }
  // What would be refused now is, as if it were to run.
  Buffer error;
  ReplyWriter refusal(&error, s.st.resp);
  if (cluster_ && p.keyed && !routing_.Plain(p.slot)) {
    const Verdict verdict = routing_.Moving(p.slot) ? Verdict::kServe
                                                    : routing_.Decide(p.slot, spec, CallerOf(s), p.multiple_keys,
                                                                      config_->cluster_allow_reads_when_down,
                                                                      [] { return Routing::Presence(); });
    if (verdict != Verdict::kServe) routing_.WriteRedirect(verdict, p.slot, *config_, s.st.tls, &refusal);
  }
  const ShardHost* const host = p.kind == Prepared::Kind::kHere ? hosts_[p.shard].get() : nullptr;
  if (error.empty() && guard_.any()) PassesGuard(spec, host, &refusal);
  if (error.empty() && OverMemory(spec, host)) refusal.Error(kOutOfMemory);
  if (error.empty() && t.queued.bytes() > config_->client_query_buffer_limit) {
    refusal.Error("ERR the transaction has grown past client-query-buffer-limit");
  }
  if (!error.empty()) return refuse([&](ReplyWriter& reply) { reply.Raw(error.view()); });
  t.queued.Add(spec, argv, static_cast<uint32_t>(p.info->single_key), p.slot);
  s.st.queued = static_cast<int32_t>(t.queued.commands().size());
  ++s.st.total_commands;
  Emit(s, [](ReplyWriter& reply) { reply.Status("QUEUED"); });
  p.info = nullptr;  // it is timed when it runs
  return Outcome::kDone;
}

// ---- EXEC ----------------------------------------------------------------------------------------------------------

LoopImpl::Outcome LoopImpl::Exec(ClientSession& s, Prepared& p) {
  Transaction& t = *s.transaction;
  const auto abort = [&](const char* why) {
    Reject(s, p, [why](ReplyWriter& reply) { reply.Error(why); });
    DropTransaction(s);
    return Outcome::kDone;
  };
  if (t.broken) return abort("EXECABORT Transaction discarded because of previous errors.");

  const uint32_t shards = node_->shard_count();
  const std::vector<std::string_view> words = t.queued.Words();
  TransactionUnitWriter unit(t.queued.commands().size(), words.size());
  std::vector<bool> in_unit;
  in_unit.reserve(t.queued.commands().size());
  std::optional<uint16_t> slot = t.watched;
  uint32_t flags = 0;
  Caller caller = CallerOf(s);
  bool keyed = false;
  bool whole = false;
  bool migrates = false;
  for (const QueuedCommands::Command& c : t.queued.commands()) {
    const Args argv(words.data() + c.begin, c.argc);
    Prepared q;
    if (c.key != 0) {
      // Where its key belongs has been found out when it was queued.
      q.kind = Prepared::Kind::kHere;
      q.keyed = true;
      q.slot = c.slot;
    } else {
      Prepare(s, argv, &q);
    }
    if (q.kind == Prepared::Kind::kCrossSlot) return abort(kTwoSlots);
    const bool of_shard = q.kind == Prepared::Kind::kHere || q.kind == Prepared::Kind::kElsewhere;
    const bool script = RunsScript(*c.spec);
    const bool joins = script || (c.spec->flags & kFlagAnyLoop) != 0 ||
                       (of_shard ? q.keyed || shards == 1 : q.kind == Prepared::Kind::kAllShards && shards == 1);
    in_unit.push_back(joins);
    // MIGRATE runs after the unit, so what stands behind it would overtake it.
    if (joins && migrates) return abort(kBehindMigrate);
    migrates = migrates || (!joins && std::string_view(c.spec->name) == "migrate");
    if (!joins) {
      caller = CallerAfter(CallOf(*c.spec, argv, nullptr, caller));
      continue;
    }
    whole = whole || !q.keyed;
    if (q.keyed) {
      if (slot.has_value() && *slot != q.slot && (cluster_ || shards > 1)) {
        const bool redirect = cluster_ && shards == 1;
        return abort(redirect ? "CROSSSLOT Keys in request don't hash to the same slot" : kTwoSlots);
      }
      slot = q.slot;
      keyed = true;
    }
    flags |= script ? scripts_->CommandFlags(*c.spec, argv) : c.spec->flags;
    unit.Add({c.spec, caller.db, caller.resp, caller.no_touch, argv, c.key, c.slot});
  }
  const bool mixed = unit.size() != t.queued.commands().size();

  Prepared q = p;
  q.judged_as = &JudgedAs(flags & ~kFlagStale);
  q.keyed = keyed;
  q.whole = whole;
  q.key_index = -1;
  q.multiple_keys = true;  // the keys are compared where it matters
  q.slot = slot.value_or(0);
  q.shard = q.slot % shards;
  q.kind = hosts_[q.shard] != nullptr ? Prepared::Kind::kHere : Prepared::Kind::kElsewhere;
  const Args exec = unit.Words(t.watched.has_value(), mixed);
  if (mixed) return ExecInParts(s, q, exec, std::move(in_unit));
  const Outcome outcome = q.kind == Prepared::Kind::kHere ? ExecuteHere(s, q, exec) : HandOver(s, q, exec);
  if (outcome == Outcome::kAgain) return outcome;
  // The watched keys have been forgotten where they were looked at.
  s.st.queued = -1;
  transactions_.End(std::move(s.transaction));
  return outcome;
}

void LoopImpl::RunTransaction(Call& call) {
  const TransactionUnit unit(call.argv);
  const bool in_parts = unit.head().in_parts;
  bool changed = false;
  if (unit.head().watches) {
    changed = watched_.Changed(call.caller.client_id);
    watched_.Forget(call.caller.client_id);
  }
  Buffer* const out = call.reply->buffer();
  if (in_parts) out->Append(changed ? Playlist::kChanged : Playlist::kRan);
  if (changed) {
    if (!in_parts) call.reply->NullArray();
    return node_->monitors().Show(*call.spec, call.caller, call.argv.first(1));
  }
  if (!in_parts) call.reply->Array(unit.head().commands);
  unit.ForEach([&](const TransactionUnit::Command& command) {
    const size_t head = out->size();
    if (in_parts) out->Advance((out->Reserve(sizeof(uint64_t)), sizeof(uint64_t)));
    const size_t start = out->size();
    Call one = call;
    one.spec = command.spec;
    one.argv = command.argv;
    std::optional<storage::Key> key;
    if (command.key != 0) key.emplace(command.argv[command.key], command.slot);
    one.first_key = key.has_value() ? &*key : nullptr;
    one.caller.db = command.db;
    one.caller.resp = command.resp;
    one.caller.no_touch = command.no_touch;
    one.reply->set_resp(command.resp);
    RunInside(one, *commands_.Find(command.argv));
    if (in_parts) WriteSize(out->size() - start, out->data() + head);
  });
  node_->monitors().Show(*call.spec, call.caller, call.argv.first(1));
}

// ---- WATCH ---------------------------------------------------------------------------------------------------------

LoopImpl::Outcome LoopImpl::Watch(ClientSession& s, Prepared& p, Args argv) {
  if (!s.segments.empty()) {
    ParkSession(s, Park::kOrder);
    return Outcome::kAgain;
  }
  const uint32_t shards = node_->shard_count();
  const uint16_t slot = storage::KeySlot(argv[1]);
  const bool one_slot = cluster_ || shards > 1;
  for (size_t i = 2; i < argv.size(); ++i) {
    if (!one_slot || storage::KeySlot(argv[i]) == slot) continue;
    Reject(s, p, [&](ReplyWriter& r) { routing_.WriteRedirect(Verdict::kCrossSlot, slot, *config_, s.st.tls, &r); });
    return Outcome::kDone;
  }
  if (shards > 1 && s.transaction != nullptr && s.transaction->watched.value_or(slot) != slot) {
    Reject(s, p, [](ReplyWriter& reply) { reply.Error(kTwoSlots); });
    return Outcome::kDone;
  }
  if (s.transaction != nullptr && s.transaction->watched_bytes > config_->client_query_buffer_limit) {
    Reject(s, p, [](ReplyWriter& reply) {
      reply.Error("ERR the watched keys have grown past client-query-buffer-limit: UNWATCH them first");
    });
    return Outcome::kDone;
  }
  const uint32_t shard = slot % shards;
  struct Watched {
    ShardWork work;
    std::unique_ptr<KeptWords> words;
    size_t bytes = 0;  // that they take
  };
  auto watched = std::make_shared<Watched>();
  watched->words = std::make_unique<KeptWords>(argv);
  watched->work = {.spec = p.info->stats.spec,
                   .judged_as = &JudgedAs(0),
                   .caller = CallerOf(s),
                   .argv = watched->words->args(),
                   .first_key = nullptr,
                   .slot = slot,
                   .multiple_keys = argv.size() > 2};
  s.st.asking = false;
  // Empty: they are watched; else why not.
  const auto watch = [watched](LoopImpl& loop) {
    Buffer error;
    ReplyWriter refusal(&error, watched->work.caller.resp);
    ShardHost* const host = loop.HostOf(watched->work.slot);
    if (host == nullptr || loop.busy_ != nullptr) {
      refusal.Error(host == nullptr ? kReshaping : loop.busy_);
      return std::string(error.view());
    }
    loop.FreshenClock();
    if (loop.checked_ && !loop.MayServe(watched->work, *host, &refusal)) {
      return std::string(error.view());
    }
    host->shard->Begin(loop.unix_ms_, /*admitted=*/false);
    for (const std::string_view key : watched->work.argv.subspan(1)) {
      watched->bytes += loop.watched_.Watch(watched->work.caller.client_id, host->shard, watched->work.caller.db, key);
    }
    if (host->shard->End() != 0) host->dirty = true;
    return std::string();
  };
  const auto answer = [slot, watched](ClientSession& session, ReplyWriter& reply, const std::string& error) {
    if (!error.empty()) return reply.Raw(error);
    Transaction& t = session.loop->transactions_.Of(&session.transaction);
    if (!t.watched.has_value()) t.watched = slot;
    t.watched_bytes += watched->bytes;
    reply.Ok();
  };
  ++p.info->stats.calls;
  ++stats_.commands;
  node_->monitors().Show(*p.info->stats.spec, CallerOf(s), argv);
  if (hosts_[shard] != nullptr) {
    const std::string error = watch(*this);
    Emit(s, [&](ReplyWriter& reply) { answer(s, reply, error); });
    return Outcome::kDone;
  }
  const uint64_t ticket = DeferReply(s);
  node_->Post(
      node_->LoopOf(shard),
      [this, watch, answer, ticket, id = s.st.id, home = index_, watched_slot = slot](LoopImpl& loop) {
        node_->Post(home, [answer, ticket, id, slot = watched_slot, error = watch(loop)](LoopImpl& home_loop) {
          bool gone = true;
          home_loop.CompleteDeferred(id, ticket, [&](ClientSession& session, ReplyWriter& reply) {
            gone = false;
            answer(session, reply, error);
          });
          if (gone) home_loop.ForgetWatched(slot, id);
        });
      },
      DuringScript::kOnceBusy);
  return Outcome::kStop;
}

}  // namespace skein::node
