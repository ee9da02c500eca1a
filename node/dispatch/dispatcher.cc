#include "node/dispatch/dispatcher.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "node/resp/error_for_log.h"
#include "storage/base/limits.h"
#include "storage/base/prefetch.h"

namespace skein::node {
namespace {

// A backlog of input is executed in slices of this size, with other clients in between.
constexpr size_t kInputSlice = size_t{128} << 10;
constexpr size_t kBatchCommands = 32;
// More lines than this would be displaced from the cache before they are used.
constexpr size_t kMostFurtherKeys = 256;
// Cheap commands are timed in runs of so many.
constexpr size_t kTimedRun = 8;
// Messages are delivered, and passed to the bus, at the end of the turn or when they are so many bytes.
constexpr size_t kMessageBytes = size_t{256} << 10;

// CLIENT CACHING lasts through a transaction, and through commands that only prepare the next one.
bool KeepsCaching(const ClientSession& s, const Prepared& p) {
  const std::string_view name = p.info == nullptr ? "" : p.spec().parent != nullptr ? p.spec().parent : p.spec().name;
  return s.queuing() || name == "client" || name == "asking";
}

bool IsCheap(const Prepared& p) { return p.info != nullptr && p.info->cheap; }

}  // namespace

struct Dispatcher::Batch {
  Batch() { further_keys.reserve(kMostFurtherKeys); }
  Args argv(size_t i) const { return {args.data() + commands[i].argv_begin, commands[i].argc}; }

  RequestParser parser;
  PartialCommand partial;
  std::vector<std::string_view> args;
  std::array<Prepared, kBatchCommands> commands{};
  size_t size = 0;
  // The keys of its commands other than their first ones. The commands point into it, so it must not grow.
  std::vector<storage::Key> further_keys;
};

Dispatcher::Dispatcher(const Parts& parts)
    : parts_(parts),
      acl_(parts.loop->loops().acl()),
      locks_(*parts.locks),
      shards_(parts.locks->shards()),
      responder_(parts.loop, parts.connections, parts.commits, parts.publisher, parts.outbox, parts.meter,
                 parts.scripts),
      transactions_(parts.loop, &responder_, parts.locks, parts.home, parts.executor, parts.memory, parts.meter,
                    parts.commits, parts.blocking, parts.scripts),
      batch_(std::make_unique<Batch>()) {}

Dispatcher::~Dispatcher() = default;

Dispatcher::Suspension::Suspension(Dispatcher* dispatcher)
    : dispatcher_(dispatcher),
      batch_(std::exchange(dispatcher->batch_, std::make_unique<Batch>())),
      unit_(std::exchange(dispatcher->parts_.executor->unit(), {})) {}

Dispatcher::Suspension::~Suspension() {
  dispatcher_->batch_ = std::move(batch_);
  dispatcher_->parts_.executor->unit() = std::move(unit_);
}

RespLimits Dispatcher::RequestLimits(const ClientSession& s) const {
  return {std::min(parts_.loop->config().proto_max_bulk_len, storage::kMaxArgument), s.st.authenticated || acl_.open()};
}

void Dispatcher::OnClose(ClientSession& s) {
  if (s.st.sentinel) parts_.sentinel->Forget(s);
  parts_.waits->Forget(s);
  parts_.blocking->Forget(s);
  transactions_.Discard(s);
  parts_.publisher->Forget(s);
  parts_.meter->Forget(s.st.id);
  if (s.st.script_debug == ScriptDebug::kRunning) parts_.scripts->EndDebugging(s.st.id);
}

size_t Dispatcher::OnInput(ClientSession& s, char* data, size_t size) {
  parts_.loop->RefreshConfig();
  size_t done = 0;
  if (s.exec == nullptr || ContinueExec(s)) done = ExecuteInput(s, data, size);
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
  size_t position = 0;
  while (position < size) {
    if (position >= kInputSlice) [[unlikely]] {
      responder_.Park(s, Park::kTurn);
      break;
    }
    const RespLimits limits = RequestLimits(s);
    if (limits.authenticated) s.was_authenticated = true;
    const ParseResult stopped = Parse(s, limits, {data, size}, &position);
    Batch& batch = *batch_;
    const size_t parsed = batch.size;
    parts_.connections->io().gathering().CountCommands(parsed);
    if (s.st.sentinel) [[unlikely]] {
      if (const std::optional<size_t> done = ExecuteSentinelBatch(s, size)) return *done;
    } else {
      PrepareBatch(s, limits.authenticated);
      if (parsed > 1 || !batch.further_keys.empty()) Prefetch(s);
      if (const std::optional<size_t> done = ExecuteBatch(s, limits, size)) return *done;
    }
    locks_.UnlockAll();
    if (parts_.publisher->pending_bytes() > kMessageBytes) parts_.publisher->Deliver();
    parts_.publisher->SendToPeers(kMessageBytes);

    if (RequestLimits(s) != limits && parsed != 0) [[unlikely]] {
      position = batch.commands[batch.size - 1].end;  // the rest is parsed and checked again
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
  Batch& batch = *batch_;
  batch.size = 0;
  batch.args.clear();
  batch.parser.ReleaseUnquoted();
  // Without a password given, one at a time: AUTH changes the limits of what follows.
  const size_t most = limits.authenticated ? kBatchCommands : 1;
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

void Dispatcher::PrepareBatch(const ClientSession& s, bool authenticated) {
  Batch& batch = *batch_;
  const Config& config = parts_.loop->config();
  CommandInfos& infos = parts_.meter->commands();
  batch.further_keys.clear();
  for (size_t i = 0; i < batch.size; ++i) {
    const Args argv = batch.argv(i);
    Prepared& p = batch.commands[i];
    Prepare(argv, s.internal ? infos.FindOriginal(argv) : infos.Find(argv), authenticated, config, shards_.count(),
            &positions_, &p);
    if (!p.multiple_keys || p.kind != Prepared::Kind::kShard) continue;
    const size_t first = batch.further_keys.size();
    for (size_t k = 1; k < positions_.size() && batch.further_keys.size() < kMostFurtherKeys; ++k) {
      const std::string_view key = argv[positions_[k]];
      batch.further_keys.emplace_back(key, Sharded(config) ? p.slot : storage::KeySlot(key));
    }
    p.further_keys = std::span(batch.further_keys).subspan(first);
  }
}

// Takes the shards of the whole batch at once. If two loops each held a part of them, they would exchange locks, and
// the shards' cache lines, for every command.
void Dispatcher::LockBatch() {
  absl::InlinedVector<uint32_t, kBatchCommands> needed;
  for (const Prepared& p : std::span(batch_->commands).first(batch_->size)) {
    if (p.kind == Prepared::Kind::kShard && std::ranges::find(needed, p.shard) == needed.end())
      needed.push_back(p.shard);
  }
  std::ranges::sort(needed);
  for (const uint32_t shard : needed) {
    if (!locks_.TryLock(shards_.at(shard))) break;
  }
}

// A table may be read only under its lock, so shards that are in use are left out.
void Dispatcher::Prefetch(const ClientSession& s) {
  if (s.queuing()) return;
  LockBatch();
  const Batch& batch = *batch_;
  std::array<const storage::Shard*, kBatchCommands> shards;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  bool fields = false;
  for (size_t i = 0; i < batch.size; ++i) {
    const Prepared& p = batch.commands[i];
    shards[i] = nullptr;
    if (p.kind != Prepared::Kind::kShard || p.key_index < 0) continue;
    ShardHost& host = shards_.at(p.shard);
    if (!locks_.Holds(host)) continue;
    shards[i] = host.shard();
    const bool string = (p.spec().acl & kAclString) != 0 || p.spec().acl >= kAclFirstOfModules;
    shards[i]->Prefetch(s.st.db, *p.key, &prefetcher_, string);
    for (const storage::Key& key : p.further_keys) shards[i]->Prefetch(s.st.db, key, &prefetcher_, string);
    if (host.log() != nullptr) storage::PrefetchToWrite(&host.state().slots[p.slot / shards_.count()]);
    fields = fields || p.info->field != 0;
  }
  prefetcher_.Run();
  if (!fields) return;
  std::array<storage::Shard::FieldHint, kBatchCommands> hints;
  for (size_t i = 0; i < batch.size; ++i) {
    const Prepared& p = batch.commands[i];
    if (shards[i] != nullptr && p.info->field != 0)
      hints[i] = shards[i]->PrefetchPiece(s.st.db, *p.key, batch.argv(i)[p.info->field]);
  }
  for (size_t i = 0; i < batch.size; ++i) storage::Shard::PrefetchField(hints[i]);
}

// Nearly every command has its key in the first argument, and a wrong guess only wastes a prefetch. One shard is locked
// at a time, and none is waited for.
void Dispatcher::Anticipate(std::span<const Input> inputs) {
  struct Guess {
    uint32_t shard, db;
    storage::Key key;
  };
  absl::InlinedVector<Guess, SocketBatch::kMost> guesses;
  for (const auto& [session, bytes] : inputs) {
    if (const std::string_view word = PeekFirstArgument(bytes); !word.empty()) {
      const storage::Key key(word);
      guesses.push_back({key.slot % shards_.count(), session->st.db, key});
    }
  }
  if (shards_.count() > 1) std::ranges::sort(guesses, {}, &Guess::shard);
  for (size_t begin = 0, end = 0; begin < guesses.size(); begin = end) {
    ShardHost& host = shards_.at(guesses[begin].shard);
    while (end < guesses.size() && guesses[end].shard == host.index) ++end;
    if (end - begin == 1 || !locks_.LockIfFree(host)) continue;
    for (size_t i = begin; i < end; ++i)
      host.shard()->Prefetch(guesses[i].db, guesses[i].key, &prefetcher_, /*string=*/true);
    prefetcher_.Run();
    locks_.Unlock(host);
  }
}

std::optional<size_t> Dispatcher::ExecuteBatch(ClientSession& s, const RespLimits& limits, size_t size) {
  Batch& batch = *batch_;
  EventLoop& loop = *parts_.loop;
  SessionIo& io = parts_.connections->io();
  CommandMeter& meter = *parts_.meter;
  uint64_t start = loop.NoteCycles();
  size_t run_begin = 0;
  for (size_t i = 0; i < batch.size; ++i) {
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
    if (s.output_bytes() > SessionLimits::kMinOutputMark) [[unlikely]] {
      if (!parts_.connections->limits().Check(s)) return size;
      if (parts_.connections->limits().Postpones(s, size - p.begin)) {
        responder_.Park(s, Park::kOutput);
        return p.begin;
      }
    }

    if (p.info != nullptr) s.last_spec = p.info->stats.spec;
    const uint64_t began = meter.Begin();
    const Outcome outcome = Execute(s, p, batch.argv(i));
    if (p.info != nullptr && outcome != Outcome::kAgain) [[likely]] {
      if (outcome == Outcome::kStop) s.deferred_call.Keep(p.info, batch.argv(i), s.st.blocked);
      if (!meter.End(s.st, *p.info, batch.argv(i), p.end - p.begin, began)) p.info = nullptr;
    }
    if (s.st.tracking.caching && outcome != Outcome::kAgain) [[unlikely]]
      s.st.tracking.caching = KeepsCaching(s, p);
    // RESET or CONFIG SET may have changed what the client may send.
    if (p.kind == Prepared::Kind::kSession && RequestLimits(s) != limits) [[unlikely]]
      batch.size = i + 1;
    if (i + 1 == batch.size || outcome != Outcome::kDone || i + 1 - run_begin == kTimedRun || !IsCheap(p) ||
        !IsCheap(batch.commands[i + 1])) {
      loop.FreshenClock();  // for the next command
      const uint64_t now = loop.latest_cycles();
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

void Dispatcher::CountTime(const ClientSession& s, size_t begin, size_t end, uint64_t cycles) {
  const Batch& batch = *batch_;
  CommandMeter& meter = *parts_.meter;
  const uint64_t each = cycles / (end - begin);
  for (size_t i = begin; i < end; ++i) {
    if (batch.commands[i].info != nullptr) meter.AddTime(*batch.commands[i].info, each);
  }
  if (!meter.IsSlow(cycles)) [[likely]]
    return;
  // A slow run is attributed to its last command, unless every command is logged.
  const bool all = meter.IsSlow(0);
  for (size_t i = all ? begin : end - 1; i < end; ++i) {
    if (batch.commands[i].info != nullptr)
      meter.LogSlow(batch.commands[i].spec(), batch.argv(i), s.st.id, all ? each : cycles);
  }
}

}  // namespace skein::node
