#include "node/dispatch/dispatcher.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "node/config/text.h"
#include "node/resp/error_for_log.h"
#include "storage/base/limits.h"

namespace skein::node {
namespace {

// A backlog of input is executed in slices of this size, with other clients in between.
constexpr size_t kInputSlice = size_t{128} << 10;
// Messages are delivered, and passed to the bus, at the end of the turn or when they are so many bytes.
constexpr size_t kMessageBytes = size_t{256} << 10;

bool IsOnlyHandshake(const CommandBatch& batch) {
  for (size_t i = 0; i < batch.size; ++i) {
    if (!IsReplicationHandshake(batch.argv(i)) && batch.argv(i)[0] != kLinkCommand) return false;
  }
  return true;
}

// Returns when the command first ran, so that its duration includes the work of other threads.
uint64_t TrackContinuation(ClientSession& s, Outcome outcome, uint64_t start) {
  if (s.continued != nullptr && s.continued_since == 0) s.continued_since = start;
  if (s.continued_since == 0 || outcome == Outcome::kAgain) return start;
  s.continued.reset();
  return std::exchange(s.continued_since, 0);
}

bool IsCheap(const Prepared& p) { return p.info != nullptr && p.info->cheap; }

}  // namespace

Dispatcher::Dispatcher(const Parts& parts)
    : parts_(parts),
      acl_(parts.loop->loops().acl()),
      locks_(*parts.locks),
      shards_(parts.locks->shards()),
      keys_(parts.loop, parts.locks, parts.executor),
      responder_(parts.loop, parts.connections, parts.commits, parts.publisher, parts.outbox, parts.meter,
                 parts.scripts),
      transactions_(parts.loop, &responder_, parts.locks, parts.home, parts.executor, parts.meter, parts.commits,
                    parts.blocking, parts.scripts, &keys_),
      part_runner_({parts.loop, &responder_, &transactions_, parts.locks, parts.home, parts.executor, parts.meter,
                    parts.blocking}),
      batch_(std::make_unique<CommandBatch>()),
      run_(parts.loop, parts.outbox, parts.locks, parts.home, parts.memory, parts.meter, parts.executor,
           &parts.connections->limits(), parts.commits, parts.blocking, &keys_),
      prefetch_(parts.locks) {}

Dispatcher::~Dispatcher() = default;

Dispatcher::Suspension::Suspension(Dispatcher* dispatcher)
    : dispatcher_(dispatcher),
      batch_(std::exchange(dispatcher->batch_, std::make_unique<CommandBatch>())),
      unit_(std::exchange(dispatcher->parts_.executor->unit(), {})) {}

Dispatcher::Suspension::~Suspension() {
  dispatcher_->batch_ = std::move(batch_);
  dispatcher_->parts_.executor->unit() = std::move(unit_);
}

RespLimits Dispatcher::RequestLimits(const ClientSession& s) const {
  // A channel without a client belongs to a member of the cluster.
  return {std::min(parts_.loop->config().proto_max_bulk_len, storage::kMaxArgument),
          s.st.authenticated || acl_.open() || (s.st.forwarded && s.st.addr.empty())};
}

bool Dispatcher::KeepsCaching(const ClientSession& s, const Prepared& p) {
  const std::string_view name = p.info == nullptr ? "" : p.spec().parent != nullptr ? p.spec().parent : p.spec().name;
  return (s.st.proxied ? s.st.queued >= 0 : s.queuing()) || name == "client" || name == "asking";
}

void Dispatcher::OnClose(ClientSession& s) {
  if (s.relay != nullptr) s.relay->OnClose();
  if (s.st.sentinel) parts_.sentinel->Forget(s);
  parts_.waits->Forget(s);
  parts_.blocking->Forget(s);
  s.continued.reset();
  transactions_.Discard(s);
  parts_.publisher->Forget(s);
  parts_.meter->Forget(s.st.id);
  if (s.st.script_debug == ScriptDebug::kRunning) parts_.scripts->EndDebugging(s.st.id);
}

void Dispatcher::OnLeave(ClientSession& s) {
  if (s.relay != nullptr) s.relay->OnLeave();
  transactions_.OnLeave(s);
}

void Dispatcher::OnArrive(ClientSession& s) {
  if (s.relay != nullptr) parts_.forward->OnArrive(s);
  transactions_.OnArrive(s);
}

size_t Dispatcher::OnInput(ClientSession& s, char* data, size_t size) {
  parts_.loop->RefreshConfig();
  if (s.locked_since_ms != 0 && s.exec == nullptr && HasGivenUp(s.fd, parts_.loop->now_mono_ms() - s.locked_since_ms))
      [[unlikely]] {
    s.Close(/*after_replies=*/true);
    return size;
  }
  size_t done = 0;
  if (s.exec == nullptr || ContinueExec(s)) done = ExecuteInput(s, data, size);
  if (done != 0) s.waiting_since_ms = s.locked_since_ms = 0;
  if (s.park == Park::kProgress && s.locked_since_ms == 0 &&
      std::ranges::any_of(shards_.hosts(), &ShardHost::has_transactions)) [[unlikely]] {
    s.locked_since_ms = parts_.loop->now_mono_ms();
  }
  locks_.UnlockAll();
  parts_.loop->FlushWakes();
  return done;
}

bool Dispatcher::ContinueExec(ClientSession& s) {
  while (const std::optional<Args> argv = transactions_.NextPostponed(s)) {
    Prepared p{};
    p.info = parts_.meter->commands().Find(*argv);
    const uint64_t began = ReadCycles();
    const Outcome outcome = Authorize(s, p, *argv, AclContext::kExec) ? ExecuteOnSession(s, p, *argv) : Outcome::kDone;
    if (outcome == Outcome::kAgain) return false;
    if (p.info != nullptr) parts_.meter->CountTime(*p.info, *argv, s.st.id, ReadCycles() - began);
    s.exec->postponed.Pop();
    if (outcome == Outcome::kStop) return false;
  }
  return true;
}

size_t Dispatcher::ExecuteInput(ClientSession& s, char* data, size_t size) {
  if (s.st.close_after_reply || s.st.close_now || s.dropped) return size;
  if (s.is_link()) [[unlikely]]
    return s.relay->OnInput({data, size});
  size_t position = 0;
  while (position < size) {
    if (position >= kInputSlice) [[unlikely]] {
      responder_.Park(s, Park::kTurn);
      break;
    }
    const RespLimits limits = RequestLimits(s);
    if (limits.authenticated) s.was_authenticated = true;
    const ParseResult stopped = Parse(s, limits, {data, size}, &position);
    CommandBatch& batch = *batch_;
    const size_t parsed = batch.size;
    if (s.admission.reserved() && !IsOnlyHandshake(batch)) [[unlikely]] {
      ++parts_.loop->stats().rejected;
      responder_.Emit(s, [](ReplyWriter& reply) { reply.Error(kMaxClientsReached); });
      s.st.close_after_reply = true;
      return size;
    }
    if (s.st.sentinel) [[unlikely]] {
      if (const std::optional<size_t> done = ExecuteSentinelBatch(s, size)) return *done;
    } else if (s.st.proxied) [[unlikely]] {
      PrepareBatch(s, limits.authenticated);
      if (const std::optional<size_t> done = ExecuteProxiedBatch(s, limits, {data, size})) return *done;
    } else {
      PrepareBatch(s, limits.authenticated);
      if (s.st.forwarded) [[unlikely]]
        ReplaceScans();
      if (const std::optional<size_t> done = ExecuteBatch(s, limits, size)) return *done;
    }
    locks_.UnlockAll();
    parts_.loop->FlushWakes();
    if (parts_.publisher->pending_bytes() > kMessageBytes) parts_.publisher->Deliver();

    if (RequestLimits(s) != limits && parsed != 0) [[unlikely]] {
      position = batch.commands[batch.size - 1].end;  // the rest is parsed and checked again
    } else if (stopped == ParseResult::kError && s.awaits_forwarded()) {
      responder_.Park(s, Park::kForward);  // the error comes after their replies
      break;
    } else if (stopped == ParseResult::kError) {
      const std::string& text = batch.parser.error();
      LOG(INFO) << "protocol error from client " << s.st.addr << ": " << ProtocolErrorForLog(text);
      s.st.reply_mode = ClientReplyMode::kOn;
      responder_.Emit(s, [&](ReplyWriter& reply) { reply.Error("ERR " + text); });
      s.st.close_after_reply = true;
      return size;
    } else if (stopped == ParseResult::kIncomplete && (parsed == 0 || s.partial != nullptr)) {
      break;  // otherwise the remainder starts here, and the next pass keeps how far it has got
    }
  }
  return position;
}

ParseResult Dispatcher::Parse(ClientSession& s, const RespLimits& limits, std::string_view input, size_t* position) {
  CommandBatch& batch = *batch_;
  batch.size = 0;
  batch.args.clear();
  batch.parser.ReleaseUnquoted();
  // Without a password given, one at a time: AUTH changes the limits of what follows.
  const size_t most = limits.authenticated ? CommandBatch::kMaxCommands : 1;
  ParseResult result = ParseResult::kCommand;
  while (result == ParseResult::kCommand && batch.size < most && *position < input.size()) {
    Prepared& p = batch.commands[batch.size];
    p.begin = *position;
    p.argv_begin = static_cast<uint32_t>(batch.args.size());
    size_t used = 0;
    const std::string_view rest(input.data() + *position, input.size() - *position);
    if (s.partial != nullptr) {
      result = batch.parser.Parse(rest, limits, s.partial.get(), &batch.args, &used);
      if (result != ParseResult::kIncomplete) s.partial.reset();
    } else {
      result = batch.parser.ParseFresh(rest, limits, &batch.partial, &batch.args, &used);
      // Kept only where it is known that the remainder starts here.
      if (result == ParseResult::kIncomplete && batch.size == 0)
        s.partial = std::make_unique<PartialCommand>(std::move(batch.partial));
    }
    if (result != ParseResult::kCommand) break;
    p.end = *position += used;
    p.argc = static_cast<uint32_t>(batch.args.size()) - p.argv_begin;
    if (p.argc != 0) ++batch.size;
  }
  return result;
}

void Dispatcher::PrepareBatch(const ClientSession& s, bool authenticated, size_t from) {
  CommandBatch& batch = *batch_;
  const Config& config = parts_.loop->config();
  CommandInfos& infos = parts_.meter->commands();
  batch.further_keys.clear();
  for (size_t i = from; i < batch.size; ++i) {
    const Args argv = batch.argv(i);
    Prepared& p = batch.commands[i];
    Prepare(argv, s.internal ? infos.FindOriginal(argv) : infos.Find(argv), authenticated, s.st.db, config,
            shards_.count(), &positions_, &p);
    if (!p.multiple_keys || p.kind != Prepared::Kind::kShard) continue;
    const size_t first = batch.further_keys.size();
    for (size_t k = 1; k < positions_.size() && batch.further_keys.size() < CommandBatch::kMaxFurtherKeys; ++k) {
      const std::string_view key = argv[positions_[k]];
      batch.further_keys.emplace_back(key, Sharded(config) ? p.slot : storage::KeySlot(key));
    }
    p.further_keys = std::span(batch.further_keys).subspan(first);
  }
}

// Takes the shards of the whole batch at once. If two loops each held a part of them, they would exchange locks, and
// the shards' cache lines, for every command.
void Dispatcher::LockShardsOf(std::span<const Prepared> commands) {
  if (locks_.held().size() == shards_.count()) return;
  absl::InlinedVector<ShardHost*, CommandBatch::kMaxCommands> needed;
  for (size_t i = 0; i < commands.size() && needed.size() < shards_.count(); ++i) {
    if (commands[i].kind != Prepared::Kind::kShard) continue;
    if (commands[i].info->script) break;  // It releases all locks but its own.
    if (ShardHost* const host = &shards_.at(commands[i].shard); std::ranges::count(needed, host) == 0)
      needed.push_back(host);
  }
  std::ranges::sort(needed, {}, &ShardHost::index);
  locks_.TryLockSome(needed);
}

std::optional<size_t> Dispatcher::ExecuteBatch(ClientSession& s, const RespLimits& limits, size_t size) {
  CommandBatch& batch = *batch_;
  if ((batch.size <= 1 && batch.further_keys.empty()) || s.queuing())
    return ExecuteEach(s, limits, size, 0, batch.size);
  locks_.set_batch_size(batch.size);
  const absl::Cleanup ended = [this] { locks_.set_batch_size(0); };
  parts_.memory->BeforeBatch(batch.size);
  const bool fields = prefetch_.FetchKeys(batch, s.st.db);
  if (!locks_.shared().enabled()) return ExecuteExclusive(s, limits, size, 0, fields);
  if (fields) prefetch_.FetchFields(batch, s.st.db, /*shared=*/true);
  size_t next = 0;
  if (const std::optional<size_t> done = ExecuteShared(s, limits, size, &next)) return done;
  return next < batch.size ? ExecuteExclusive(s, limits, size, next, /*fields=*/false) : std::nullopt;
}

std::optional<size_t> Dispatcher::ExecuteShared(ClientSession& s, const RespLimits& limits, size_t size, size_t* next) {
  // Changing the mode for every command costs more than one exclusive hold for the rest of the batch.
  constexpr uint64_t kMostExclusive = 3;
  const CommandBatch& batch = *batch_;
  SharedLocks& shared = locks_.shared();
  const uint64_t& exclusive = parts_.loop->stats().exclusive_lock_commands;
  size_t singly = 1;  // It doubles, so that a batch in which no run is admitted is not planned again for each command.
  for (const uint64_t before = exclusive;
       *next < batch.size && exclusive - before < kMostExclusive && shared.enabled();) {
    const CommandRun::Span run = run_.Plan(s, batch, *next);
    size_t end = run.begin;
    if (run.begin == *next) {
      bool must_wait = false;
      for (size_t from = SIZE_MAX; *next != from && *next != run.end;) {
        if (shared.Enter(shards_.at(batch.commands[*next].shard), &must_wait) == nullptr) break;
        from = std::exchange(*next, run_.Execute(s, batch, *next, run.end));
        if (s.closing || s.st.close_now) return size;
      }
      if (*next == run.end) continue;
      end = std::min(run.end, *next + std::exchange(singly, 2 * singly));
      singly = std::min(singly, batch.size);
    }
    if (const std::optional<size_t> done = ExecuteEach(s, limits, size, std::exchange(*next, end), end)) return done;
  }
  return std::nullopt;
}

std::optional<size_t> Dispatcher::ExecuteExclusive(ClientSession& s, const RespLimits& limits, size_t size, size_t next,
                                                   bool fields) {
  const CommandBatch& batch = *batch_;
  CommandRun::Span run{};
  if (next == 0) {
    run = run_.Plan(s, batch, 0);
    LockShardsOf(batch.range(0, batch.size));
    if (fields) prefetch_.FetchFields(batch, s.st.db, /*shared=*/false);
  }
  while (next < batch.size) {
    if (next != 0) run = run_.Plan(s, batch, next);
    const bool in_run = run.begin == next;
    for (size_t before = SIZE_MAX; in_run && next != before && next != run.end;) {
      if (next != 0) LockShardsOf(batch.range(next, run.end));
      before = std::exchange(next, run_.Execute(s, batch, next, run.end));
      if (s.closing || s.st.close_now) return size;
    }
    // The rest of a run that cannot go on, or what precedes the run.
    const size_t end = in_run ? run.end : run.begin;
    if (next == end) continue;
    if (const std::optional<size_t> done = ExecuteEach(s, limits, size, std::exchange(next, end), end)) return done;
  }
  return std::nullopt;
}

std::optional<size_t> Dispatcher::ExecuteEach(ClientSession& s, const RespLimits& limits, size_t size, size_t begin,
                                              size_t end) {
  CommandBatch& batch = *batch_;
  EventLoop& loop = *parts_.loop;
  SessionIo& io = parts_.connections->io();
  CommandMeter& meter = *parts_.meter;
  uint64_t start = loop.NoteCycles();
  size_t group_begin = begin;
  for (size_t i = begin; i < end; ++i) {
    Prepared& p = batch.commands[i];
    const bool cheap = IsCheap(p);
    // A run of commands on one shard keeps its lock, unless they are expensive and another loop is waiting.
    if (!cheap || locks_.contended()) [[unlikely]] {
      const bool keeps = p.kind == Prepared::Kind::kShard && (cheap || !locks_.contended() || i == 0);
      locks_.UnlockAll(keeps ? &shards_.at(p.shard) : nullptr);
      // Finished replies do not wait for a command that usually takes long. Nothing is known of its first call.
      if (!cheap && p.info != nullptr && (io.has_answered() || loop.has_wakes()) &&
          loop.rate().Nanos(p.info->cycles) >= SessionIo::kBatchNanos * static_cast<double>(p.info->stats.calls)) {
        locks_.UnlockAll();
        loop.FlushWakes();
        io.FlushAnswered();
        if (s.closing) return size;
        start = ReadCycles();
      }
    }
    if (s.unsent_bytes() > SessionLimits::kMinOutputMark) [[unlikely]] {
      if (!parts_.connections->limits().Check(s) || !s.MakeRoomForReply()) return size;
      if (parts_.connections->limits().Postpones(s, size - p.begin)) {
        responder_.Park(s, Park::kOutput);
        return p.begin;
      }
    }

    if (p.info != nullptr) s.last_spec = p.info->stats.spec;
    const uint64_t began = meter.Begin();
    const uint32_t db = s.st.db;
    const Outcome outcome = Execute(s, p, batch.argv(i));
    if (locks_.shared().active()) locks_.shared().ReleaseSlots();
    if (!cheap) start = TrackContinuation(s, outcome, start);
    // The slots of the following commands depend on the database.
    if (s.st.db != db && storage::IsWhole(s.st.db | db)) [[unlikely]]
      PrepareBatch(s, limits.authenticated, i + 1);
    if (p.info != nullptr && outcome != Outcome::kAgain) [[likely]] {
      if (outcome == Outcome::kStop) s.deferred_call.Keep(p.info, batch.argv(i), s.st.blocked);
      if (!meter.End(s.st, *p.info, batch.argv(i), p.end - p.begin, began)) p.info = nullptr;
    }
    if (s.st.tracking.caching && outcome != Outcome::kAgain) [[unlikely]]
      s.st.tracking.caching = KeepsCaching(s, p);
    // RESET or CONFIG SET may have changed what the client may send.
    if (p.kind == Prepared::Kind::kSession && RequestLimits(s) != limits) [[unlikely]]
      batch.size = end = i + 1;
    if (i + 1 == end || outcome != Outcome::kDone || i + 1 - group_begin == CommandBatch::kTimedGroup || !IsCheap(p) ||
        !IsCheap(batch.commands[i + 1])) {
      loop.FreshenClock();  // for the next command
      const uint64_t now = loop.latest_cycles();
      const size_t group_end = outcome == Outcome::kAgain ? i : i + 1;
      if (group_end > group_begin) batch.CountTime(&meter, s.st.id, group_begin, group_end, now - start);
      start = now;
      group_begin = i + 1;
    }
    if (s.closing) return size;
    if (outcome == Outcome::kAgain) return p.begin;
    if (s.st.close_after_reply || s.st.close_now) return size;
    if (outcome == Outcome::kStop) return p.end;
  }
  return std::nullopt;
}

std::optional<size_t> Dispatcher::ExecuteSentinelBatch(ClientSession& s, size_t size) {
  SessionLimits& limits = parts_.connections->limits();
  for (size_t i = 0; i < batch_->size; ++i) {
    const Prepared& p = batch_->commands[i];
    if (!limits.Check(s)) return size;
    if (limits.Postpones(s, size - p.begin)) {
      responder_.Park(s, Park::kOutput);
      return p.begin;
    }
    parts_.sentinel->Execute(s, batch_->argv(i));
    if (s.st.close_after_reply || s.st.close_now) return size;
    if (s.park == Park::kDeferred) return p.end;
  }
  return std::nullopt;
}

}  // namespace skein::node
