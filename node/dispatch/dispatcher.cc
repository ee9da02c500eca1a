// From bytes to executed commands: parse a batch, prefetch what it will touch, execute it in order.
#include <algorithm>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/config/text.h"
#include "node/dispatch/transaction.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "storage/base/limits.h"

namespace skein::node {
namespace {

// A backlog of input is executed in slices of this size, with other clients in between.
constexpr size_t kInputSlice = 128u << 10;

RespLimits RequestLimits(const ClientState& client, const Config& config) {
  return {std::min(config.proto_max_bulk_len, storage::kMaxArgument),
          client.authenticated || config.requirepass.empty()};
}

}  // namespace

size_t LoopImpl::Execute(ClientSession& s, char* data, size_t size) {
  if (node_->monitors().any()) [[unlikely]]
    node_->monitors().Introduce(s);
  if (s.playlist != nullptr && !Play(s)) return s.closing ? size : 0;
  if (s.st.close_after_reply || s.st.close_now || s.dropped) return size;
  size_t pos = 0;
  while (pos < size) {
    if (pos >= kInputSlice) [[unlikely]] {
      ParkSession(s, Park::kTurn);
      break;
    }
    // 1. Parse. Without a password given, one at a time: AUTH changes the limits of what follows.
    const RespLimits limits = RequestLimits(s.st, *config_);
    if (limits.authenticated) s.was_authenticated = true;
    const size_t most = limits.authenticated ? kBatch : 1;
    size_t n = 0;
    bool incomplete = false, failed = false;
    args_.clear();
    parser_.ReleaseUnquoted();
    while (n < most && pos < size) {
      Prepared& p = batch_[n];
      p.begin = pos;
      p.argv_begin = static_cast<uint32_t>(args_.size());
      size_t used = 0;
      const std::string_view in(data + pos, size - pos);
      ParseResult result;
      if (s.partial != nullptr) {
        result = parser_.Parse(in, limits, s.partial.get(), &args_, &used);
        if (result != ParseResult::kIncomplete) s.partial.reset();
      } else {
        result = parser_.ParseFresh(in, limits, &scratch_partial_, &args_, &used);
        if (result == ParseResult::kIncomplete && n == 0) {
          // Kept only where it is known that the remainder starts here.
          s.partial = std::make_unique<PartialCommand>(std::move(scratch_partial_));
        }
      }
      if (result == ParseResult::kCommand) {
        pos += used;
        p.argc = static_cast<uint32_t>(args_.size()) - p.argv_begin;
        p.end = pos;
        if (p.argc != 0) ++n;
        continue;
      }
      incomplete = result == ParseResult::kIncomplete;
      failed = result == ParseResult::kError;
      break;
    }
    gathering_.CountCommands(n);
    // 2. Look up, and fetch what will be touched.
    for (size_t i = 0; i < n; ++i) {
      Prepare(s, Args(args_.data() + batch_[i].argv_begin, batch_[i].argc), &batch_[i]);
    }
    if (n > 1) PrefetchBatch(s, n);
    // 3. Execute. Cheap commands are timed in runs.
    constexpr size_t kRun = 8;
    uint64_t start = n != 0 ? latest_cycles_ = ReadCycles() : 0;
    size_t run_begin = 0;
    for (size_t i = 0; i < n; ++i) {
      Prepared& p = batch_[i];
      if (!answered_.empty() && MayTakeLong(p)) [[unlikely]] {
        FlushAnswered();
        if (s.closing) return size;
        start = ReadCycles();  // that was not the command's time; what is before it has been counted
      }
      if (s.output_bytes() > SessionLimits::kMinOutputMark) [[unlikely]] {
        if (!limits_.Check(s)) return size;
        if (limits_.Postpones(s, size - p.begin)) {
          ParkSession(s, Park::kOutput);
          return p.begin;
        }
      }
      const Outcome outcome = ExecuteOne(s, p);
      if (p.kind == Prepared::Kind::kSession && RequestLimits(s.st, *config_) != limits) [[unlikely]] {
        // RESET or CONFIG SET has changed what the client may send. The rest of the batch is parsed and checked again.
        n = i + 1;
        pos = p.end;
        failed = incomplete = false;
      }
      const bool flush_run = i + 1 == n || outcome != Outcome::kDone || i + 1 - run_begin == kRun ||
                             p.info == nullptr || !p.info->cheap || batch_[i + 1].info == nullptr ||
                             !batch_[i + 1].info->cheap;
      if (flush_run) {
        const uint64_t now = latest_cycles_ = ReadCycles();
        const size_t end = outcome == Outcome::kAgain ? i : i + 1;  // what has run: [run_begin, end)
        if (end > run_begin) CountTime(s, run_begin, end, now - start);
        start = now;
        run_begin = i + 1;
      }
      if (s.closing) return size;
      if (outcome == Outcome::kAgain) return p.begin;
      if (s.st.close_after_reply || s.st.close_now) return size;
      if (outcome == Outcome::kStop) return p.end;
    }
    if (failed) {
      ProtocolError(s, parser_.error());
      return size;
    }
    if (incomplete) {
      if (n == 0 || s.partial != nullptr) break;
      // The remainder starts here; the next pass over it, with n == 0, keeps how far it got.
    }
  }
  return pos;
}

namespace {

// With RESP2 a subscribed client could not tell a reply from a message, so it may not ask for any other.
bool OnlySubscribing(const ClientSession& s, const Prepared& p) {
  if (s.st.resp != 2 || p.kind == Prepared::Kind::kUnknown || p.kind == Prepared::Kind::kArity ||
      p.kind == Prepared::Kind::kNoAuth || p.kind == Prepared::Kind::kHostile) {
    return false;
  }
  const std::string_view name = p.info->stats.spec->name;
  return !name.ends_with("subscribe") && name != "ping" && name != "quit" && name != "reset";
}

// A known command that may run, and does not have the flag.
bool Lacks(const Prepared& p, CommandFlag flag) {
  switch (p.kind) {
    case Prepared::Kind::kUnknown:
    case Prepared::Kind::kArity:
    case Prepared::Kind::kNoAuth:
    case Prepared::Kind::kHostile:
      return false;
    default:
      return (p.info->stats.spec->flags & flag) == 0;
  }
}

// What is not queued since MULTI, but ends it. (EXEC only comes here if it is refused.)
bool EndsTransaction(const Prepared& p) {
  if (p.info != nullptr && p.info->word == TransactionWord::kExec) return true;
  if (p.kind != Prepared::Kind::kSession) return false;
  const std::string_view name = p.info->stats.spec->name;
  return p.info->stats.spec->parent == nullptr && (name == "reset" || name == "quit");
}

void WriteOnlySubscribing(const CommandSpec& spec, ReplyWriter* reply) {
  std::string text = "ERR Can't execute '";
  if (spec.parent != nullptr) text.append(spec.parent).append("|");
  text.append(spec.name).append(
      "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
  reply->Error(text);
}

}  // namespace

bool LoopImpl::RejectUnprepared(ClientSession& s, Prepared& p, Args argv) {
  switch (p.kind) {
    case Prepared::Kind::kHostile:
      LOG(WARNING) << "possible SECURITY ATTACK detected from " << s.st.addr
                   << ": it sends HTTP (POST or Host:), as a web page would that is made to attack a server. Aborted.";
      s.st.close_now = true;
      return true;
    case Prepared::Kind::kUnknown:
      Reject(s, p, [&](ReplyWriter& r) { UnknownCommand(argv, &r); });
      return true;
    case Prepared::Kind::kArity:
      RejectEarly(s, p, [&](ReplyWriter& r) { WrongArity(*p.info->stats.spec, &r); });
      return true;
    case Prepared::Kind::kNoAuth:
      RejectEarly(s, p, [](ReplyWriter& r) { r.Error("NOAUTH Authentication required."); });
      return true;
    case Prepared::Kind::kCrossSlot:
      Reject(s, p,
             [&](ReplyWriter& r) { routing_.WriteRedirect(Verdict::kCrossSlot, p.slot, *config_, s.st.tls, &r); });
      return true;
    default:
      return false;
  }
}

LoopImpl::Outcome LoopImpl::ExecuteOne(ClientSession& s, Prepared& p) {
  const Args argv(args_.data() + p.argv_begin, p.argc);
  const bool plain = p.kind == Prepared::Kind::kHere && !s.st.subscribed() && !s.queuing() && !p.info->script;
  return plain ? ExecuteHere(s, p, argv) : ExecuteAny(s, p, argv);
}

LoopImpl::Outcome LoopImpl::ExecuteAny(ClientSession& s, Prepared& p, Args argv) {
  const bool queuing = s.queuing();
  if (s.st.script_debug == ScriptDebug::kRunning) {
    scripts_->Debug(s, nullptr, argv);
    return Outcome::kStop;
  }
  if (busy_ != nullptr && Lacks(p, kFlagAllowBusy)) {
    if (queuing) s.transaction->broken = true;
    RejectEarly(s, p, [this](ReplyWriter& r) { r.Error(busy_); });
    return Outcome::kDone;
  }
  if (s.st.subscribed() && OnlySubscribing(s, p)) {
    RejectEarly(s, p, [&](ReplyWriter& r) { WriteOnlySubscribing(*p.info->stats.spec, &r); });
    return Outcome::kDone;
  }
  if (starting_ && Lacks(p, kFlagLoading)) {
    RejectEarly(s, p, [](ReplyWriter& r) { r.Error(kLoading); });
    return Outcome::kDone;
  }
  // (UNWATCH waits for its turn like any other.)
  if (p.kind == Prepared::Kind::kSession && p.info->word != TransactionWord::kNone &&
      !(queuing && p.info->word == TransactionWord::kUnwatch)) {
    return ExecuteTransactionWord(s, p, argv);
  }
  if (queuing && !EndsTransaction(p)) return Queue(s, p, argv);
  if (RejectUnprepared(s, p, argv)) return Outcome::kDone;
  if (p.info->script) return ExecuteScript(s, p, argv);
  switch (p.kind) {
    case Prepared::Kind::kElsewhere:
      return HandOver(s, p, argv);
    case Prepared::Kind::kSession:
      return ExecuteSession(s, p, argv);
    case Prepared::Kind::kAllShards:
      return ExecuteAllShards(s, p, argv);
    case Prepared::Kind::kHere:
      return ExecuteHere(s, p, argv);
    default:
      break;
  }
  // kNowhere: on the session's loop, without a shard, to write the error.
  Buffer* buffer = s.ReplyBuffer(gating_);
  const size_t start = buffer->size();
  ReplyWriter reply(buffer, s.st.resp);
  Call call = CallOf(*p.info->stats.spec, argv, &reply, CallerOf(s));
  call.session = &s;
  const ClientReplyMode before = s.st.reply_mode;
  call.spec->run(call);
  Finish(s, p.info, /*executed=*/true, buffer, start, before);
  return Outcome::kDone;
}

Caller LoopImpl::CallerOf(const ClientSession& s) const {
  return {.client_id = s.st.id,
          .db = s.st.db,
          .resp = s.st.resp,
          .asking = s.st.asking,
          .readonly = s.st.readonly,
          .no_touch = s.st.no_touch,
          .tls = s.st.tls,
          .no_evict = s.st.no_evict,
          .listens = s.st.listens(),
          .muted = s.muted()};
}

ShardWork LoopImpl::WorkOf(const Caller& caller, const Prepared& p, Args argv) {
  return {.spec = p.info->stats.spec,
          .judged_as = p.judged_as,
          .caller = caller,
          .argv = argv,
          .first_key = p.key.has_value() && p.key_index >= 0 ? &*p.key : nullptr,
          .slot = p.keyed ? p.slot : storage::kNoSlot,
          .multiple_keys = p.multiple_keys,
          .whole = p.whole};
}

bool LoopImpl::PausedFor(const CommandSpec& spec) const {
  if (pause_.until_ms == 0 || pause_.until_ms <= mono_ms_ || busy_ != nullptr) return false;
  return !pause_.writes_only || (spec.flags & (kFlagWrite | kFlagMayReplicate));
}

bool LoopImpl::MustPark(ClientSession& s, const CommandSpec& judged_as) {
  const bool outstanding = !s.segments.empty();
  if (!outstanding && !PausedFor(judged_as)) return false;
  ParkSession(s, outstanding ? Park::kOrder : Park::kPause);
  return true;
}

bool LoopImpl::WritableNow() {
  if (!cluster_) return true;
  if (writable_checked_ms_ != mono_ms_) {
    writable_checked_ms_ = mono_ms_;
    writable_ = node_->bus()->writable_until_ms() > mono_ms_;
  }
  return writable_;
}

LoopImpl::Outcome LoopImpl::ExecuteSession(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = *p.info->stats.spec;
  if (MustPark(s, spec)) return Outcome::kAgain;
  const size_t start = s.out.size();
  ReplyBudget budget = limits_.Budget(CallerOf(s), s.output_bytes());
  ReplyWriter reply(&s.out, s.st.resp, &budget);
  // Whatever else is refused, a script can be ended.
  const bool kills = (spec.flags & kFlagAllowBusy) != 0 && (spec.acl & kAclScripting) != 0;
  if (guard_.any() && !kills && !PassesGuard(spec, nullptr, &reply)) {
    s.st.asking = false;
    Finish(s, p.info, /*executed=*/false, &s.out, start, s.st.reply_mode);
    return Outcome::kDone;
  }
  Call call = CallOf(spec, argv, &reply, CallerOf(s));
  call.session = &s;
  const ClientReplyMode before = s.st.reply_mode;
  s.st.asking = false;  // one command long; ASKING itself sets it again
  s.last_spec = &spec;
  ++s.st.total_commands;
  executing_ = &s;
  spec.run(call);
  executing_ = nullptr;
  node_->monitors().Show(spec, CallerOf(s), argv);
  retired_config_.reset();
  limits_.Settle(s, budget, reply);
  if (s.park == Park::kDeferred) {
    TakePushes(s);
    ++p.info->stats.calls;
    ++stats_.commands;
    return Outcome::kStop;
  }
  Finish(s, p.info, /*executed=*/true, &s.out, start, before);
  TakePushes(s);
  return Outcome::kDone;
}

LoopImpl::Outcome LoopImpl::ExecuteHere(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = *p.info->stats.spec;
  const bool waits = p.info->waits;
  if (waits && MustPark(s, *p.judged_as)) return Outcome::kAgain;
  if (pause_.until_ms != 0 && PausedFor(*p.judged_as)) {
    ParkSession(s, Park::kPause);
    return Outcome::kAgain;
  }
  Buffer* buffer = s.ReplyBuffer(gating_);
  const size_t start = buffer->size();
  const ShardWork work = WorkOf(CallerOf(s), p, argv);
  ReplyBudget budget = limits_.Budget(work.caller, s.output_bytes());
  ReplyWriter reply(buffer, s.st.resp, &budget);
  const ClientReplyMode before = s.st.reply_mode;
  if (waits) first_wait_.awaited.reset();
  executing_ = &s;
  const ShardDone done = Run(work, *hosts_[p.shard], &reply, waits ? &first_wait_ : nullptr);
  executing_ = nullptr;
  if (done.how == ShardDone::How::kWaits) {
    blocking_.BeginHere(s, p, work, *first_wait_.awaited);
    TakePushes(s);
    return Outcome::kStop;
  }
  if (done.how == ShardDone::How::kNoRoom) {
    if (buffer != &s.out && buffer->empty()) s.segments.PopBack();
    ParkSession(s, Park::kRoom);
    return Outcome::kAgain;
  }
  s.st.asking = false;
  s.last_spec = &spec;
  ++s.st.total_commands;
  if (done.wrote != 0) s.NoteWrite(p.shard, done.wrote);
  limits_.Settle(s, budget, reply);
  Finish(s, p.info, done.how == ShardDone::How::kRan, buffer, start, before);
  if (done.need != 0 && buffer->size() > start) {
    if (s.segments.empty()) {
      s.AddBarrier(start, p.shard, done.need, done.write);
    } else {
      s.segments.back().shard = p.shard;
      s.segments.back().lsn = done.need;
      s.segments.back().write = done.write;
    }
  }
  TakePushes(s);
  return Outcome::kDone;
}

LoopImpl::Outcome LoopImpl::ExecuteAllShards(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = *p.info->stats.spec;
  if (MustPark(s, spec)) return Outcome::kAgain;
  const bool write = spec.flags & kFlagWrite;
  if (cluster_ && write && (!routing_.is_primary() || !WritableNow())) {
    const bool replica = !routing_.is_primary();
    Reject(s, p, [&](ReplyWriter& r) {
      if (replica) return r.Error("READONLY You can't write against a read only replica.");
      routing_.WriteRedirect(Verdict::kDown, 0, *config_, s.st.tls, &r);
    });
    return Outcome::kDone;
  }
  if (write && frozen_until_ms_ != 0) {
    ParkSession(s, Park::kRoom);
    return Outcome::kAgain;
  }
  if (guard_.any()) {
    Buffer error;
    ReplyWriter refusal(&error, s.st.resp);
    if (!PassesGuard(spec, nullptr, &refusal)) {
      Reject(s, p, [&](ReplyWriter& r) { r.Raw(error.view()); });
      return Outcome::kDone;
    }
  }
  if (OverMemory(spec, nullptr)) {
    Reject(s, p, [](ReplyWriter& r) { r.Error(kOutOfMemory); });
    return Outcome::kDone;
  }
  s.last_spec = &spec;
  ++s.st.total_commands;
  s.st.asking = false;
  const Caller caller = CallerOf(s);
  node_->monitors().Show(spec, caller, argv);
  // One for each shard, used by that shard's loop until the merge.
  const auto budgets = std::make_shared<std::vector<ReplyBudget>>();
  budgets->reserve(hosts_.size());
  while (budgets->size() < hosts_.size()) budgets->push_back(limits_.Budget(caller));
  const auto run = [&spec, caller, budgets](LoopImpl& loop, storage::Shard& shard, Args words) {
    Buffer out;
    ReplyWriter reply(&out, caller.resp, &(*budgets)[shard.index()]);
    Call call = loop.CallOf(spec, words, &reply, caller);
    call.shard = &shard;
    spec.run(call);
    return reply.overflowed() ? std::string() : std::string(out.view());
  };
  const auto merge = [&spec, caller, budgets](ClientSession& session, ReplyWriter& reply, Args words,
                                              const std::vector<ShardPart>& parts) {
    for (const ReplyBudget& budget : std::exchange(*budgets, {})) {
      if (budget.overflow() == Overflow::kNone) continue;
      if (!session.muted()) session.loop->limits_.Drop(session, budget.overflow());
      return;
    }
    std::vector<std::string_view> partials;
    for (const ShardPart& part : parts) {
      if (!part.error.empty()) {
        if (spec.flags & kFlagWrite) ++session.loop->stats().writes_refused;
        return reply.Error(part.error);
      }
      partials.push_back(part.bytes);
    }
    Call call = session.loop->CallOf(spec, words, &reply, caller);
    call.session = &session;
    spec.merge(call, partials);
  };

  if (own_hosts_.size() == hosts_.size()) {
    const size_t start = s.out.size();
    const ClientReplyMode before = s.st.reply_mode;
    std::vector<ShardPart> parts;
    RunOnShards([&](LoopImpl& loop, storage::Shard& shard) { return run(loop, shard, argv); }, write, &parts);
    ReplyWriter reply(&s.out, s.st.resp);
    merge(s, reply, argv, parts);
    Finish(s, p.info, /*executed=*/true, &s.out, start, before);
    AddBarriers(s, start, parts);
    return Outcome::kDone;
  }
  ++p.info->stats.calls;
  ++stats_.commands;
  // Other loops outlive this stack: they get the words of their own.
  auto words = std::make_shared<const KeptWords>(argv);
  node_->AskShards(
      *this, write, [run, words](LoopImpl& loop, storage::Shard& shard) { return run(loop, shard, words->args()); },
      [merge, words, id = s.st.id, ticket = DeferReply(s)](LoopImpl& loop, std::vector<ShardPart> parts) {
        loop.CompleteDeferred(id, ticket, [&](ClientSession& session, ReplyWriter& reply) {
          const size_t start = session.out.size();
          merge(session, reply, words->args(), parts);
          loop.AddBarriers(session, start, parts);
        });
      },
      // A write that other shards take is not refused by one.
      write && hosts_.size() > 1 ? DuringScript::kWaits : DuringScript::kOnceBusy);
  return Outcome::kStop;
}

// ---- Around a command ----------------------------------------------------------------------------------------------

void LoopImpl::Reject(ClientSession& s, Prepared& p, const std::function<void(ReplyWriter&)>& write) {
  Buffer* buffer = s.ReplyBuffer(gating_);
  const size_t start = buffer->size();
  const ClientReplyMode before = s.st.reply_mode;
  ReplyWriter reply(buffer, s.st.resp);
  write(reply);
  s.st.asking = false;
  Finish(s, p.info, /*executed=*/false, buffer, start, before);
  p.info = nullptr;  // what this took is not the time of a call
}

void LoopImpl::RejectEarly(ClientSession& s, Prepared& p, const std::function<void(ReplyWriter&)>& write) {
  if (p.info == nullptr || p.info->word != TransactionWord::kExec) return Reject(s, p, write);
  DropTransaction(s);
  Reject(s, p, [&](ReplyWriter& r) {
    const size_t start = r.buffer()->size();
    write(r);
    SayDiscarded(r.buffer(), start);
  });
}

void LoopImpl::Finish(ClientSession& s, CommandInfo* info, bool executed, Buffer* buffer, size_t start,
                      ClientReplyMode before) {
  if (executed) [[likely]] {
    ++info->stats.calls;
    ++stats_.commands;
  } else if (info != nullptr) {
    ++info->stats.rejected_calls;
  }
  if (buffer->size() > start && buffer->data()[start] == '-') [[unlikely]] {
    if (executed) ++info->stats.failed_calls;
    CountError(std::string_view(buffer->data() + start, buffer->size() - start));
  }
  const ClientReplyMode after = s.st.reply_mode;
  if (before == ClientReplyMode::kOn && after == ClientReplyMode::kOn) [[likely]] {
    if (buffer != &s.out) s.held_bytes += buffer->size() - start;
    return;
  }
  if (after == ClientReplyMode::kOff || (before == ClientReplyMode::kSkipThis && after == ClientReplyMode::kSkipThis)) {
    buffer->Truncate(start);
  }
  if (after == ClientReplyMode::kSkipNext) {
    s.st.reply_mode = ClientReplyMode::kSkipThis;
  } else if (before == ClientReplyMode::kSkipThis && after == ClientReplyMode::kSkipThis) {
    s.st.reply_mode = ClientReplyMode::kOn;
  }
  if (buffer != &s.out) s.held_bytes += buffer->size() - start;
}

void LoopImpl::ProtocolError(ClientSession& s, const std::string& text) {
  Buffer* buffer = s.ReplyBuffer(gating_);
  const size_t start = buffer->size();
  ReplyWriter(buffer, s.st.resp).Error("ERR " + text);
  CountError(std::string_view(buffer->data() + start, buffer->size() - start));
  if (buffer != &s.out) s.held_bytes += buffer->size() - start;
  LOG(INFO) << "protocol error from client " << s.st.addr << ": " << text;
  s.st.close_after_reply = true;
}

}  // namespace skein::node
