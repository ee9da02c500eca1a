// The one way to run a command on a shard's data: what is checked, in which order, and what is owed afterwards.
//
// Sessions come here with what is on their own loop, batches with what other loops have handed over, and transactions
// with all that they hold at once. What a transaction or a script is made of runs inside of its bracket.
#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "node/commands/confine.h"
#include "node/dispatch/transaction.h"
#include "node/dispatch/transaction_unit.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

void KeysOf(const ShardWork& work, std::vector<std::string_view>* keys) {
  const auto add = [keys](const CommandSpec& spec, Args argv) {
    std::vector<uint32_t> positions;
    FindKeys(spec, argv, &positions);
    for (const uint32_t i : positions) keys->push_back(argv[i]);
  };
  if (!work.is_transaction()) return add(*work.spec, work.argv);
  TransactionUnit(work.argv).ForEach([&](const TransactionUnit::Command& c) { add(*c.spec, c.argv); });
}

// A node-wide command to which no other shard has anything to add.
void RunOnOnlyShard(Call& call) {
  Buffer partial;
  ReplyWriter writer = call.reply->Nested(&partial, call.caller.resp);
  Call part = call;
  part.reply = &writer;
  call.spec->run(part);
  if (writer.overflowed()) return;
  const std::string_view partials[] = {partial.view()};
  call.spec->merge(call, {partials, 1});
}

}  // namespace

const CommandSpec& JudgedAs(uint32_t flags) {
  static constexpr uint32_t kJudged[] = {kFlagWrite, kFlagDenyOom, kFlagMayReplicate, kFlagStale};
  static constexpr auto kRows = [] {
    std::array<CommandSpec, 1u << std::size(kJudged)> rows{};
    for (size_t i = 0; i < rows.size(); ++i) {
      rows[i] = {"exec", 1, 0, 0, Scope::kShard, nullptr};
      for (size_t bit = 0; bit < std::size(kJudged); ++bit) rows[i].flags |= (i >> bit & 1) * kJudged[bit];
    }
    return rows;
  }();
  size_t i = 0;
  for (size_t bit = 0; bit < std::size(kJudged); ++bit) i |= size_t{(flags & kJudged[bit]) != 0} << bit;
  return kRows[i];
}

Call LoopImpl::CallOf(const CommandSpec& spec, Args argv, ReplyWriter* reply, const Caller& caller) {
  return {.spec = &spec,
          .argv = argv,
          .reply = reply,
          .caller = caller,
          .loop = this,
          .node = node_,
          .config = config_.get()};
}

ShardDone LoopImpl::Refused(const ShardWork& work, ShardHost& host, ReplyWriter* reply, size_t start) {
  if (work.is_transaction()) {
    SayDiscarded(reply->buffer(), start);
    // A transaction that does not run has been all that its client watched for.
    if (!watched_.empty()) watched_.Forget(work.caller.client_id);
  }
  // ASK waits until the key's deletion is committed, or a crash could bring it back over the client's next write.
  const bool asks = gating_ && reply->buffer()->view().substr(start).starts_with("-ASK ");
  return {ShardDone::How::kRefused, asks ? Requirement(host, work.slot, 0) : 0};
}

ShardDone LoopImpl::Run(const ShardWork& work, ShardHost& host, ReplyWriter* reply, Waiting* waiting) {
  const size_t start = reply->buffer()->size();
  if (busy_ != nullptr) [[unlikely]] {
    reply->Error(busy_);
    return Refused(work, host, reply, start);
  }
  if (holds_.Holds(work, host.index)) [[unlikely]]
    return {ShardDone::How::kNoRoom};
  const uint32_t flags = work.judged_as->flags;
  const bool may_write = (flags & (kFlagWrite | kFlagMayReplicate)) != 0;
  absl::Status room;
  if (may_write) {
    room = MayWrite(host);
    if (room.code() == absl::StatusCode::kUnavailable) return {ShardDone::How::kNoRoom};
  }
  if ((flags & kFlagMayReplicate) != 0) [[unlikely]] {
    // It is refused when it turns out to write.
    if ((flags & kFlagWrite) == 0) room = absl::OkStatus();
    scripts_->set_over_memory(OverMemory(JudgedAs(kFlagDenyOom), &host));
  }
  if (room.ok() && OverMemory(*work.judged_as, &host)) room = absl::ResourceExhaustedError(kOutOfMemory);
  // What MayServe would find of nearly every command.
  const bool usual = !checked_ || (work.slot != storage::kNoSlot && routing_.Plain(work.slot) && !starting_ &&
                                   !guard_.any() && (!may_write || WritableNow()));
  if (!usual && !MayServe(work, host, reply)) return Refused(work, host, reply, start);
  if (!room.ok()) {
    ++stats_.writes_refused;
    reply->Error(TextOf(room));
    return Refused(work, host, reply, start);
  }
  if (node_->monitors().any() && !work.is_transaction() && (waiting == nullptr || waiting->written.empty()))
      [[unlikely]] {
    node_->monitors().Show(*work.spec, work.caller, work.argv);
  }
  Call call = CallOf(*work.spec, work.argv, reply, work.caller);
  call.shard = host.shard;
  call.first_key = work.first_key;
  call.waiting = waiting;
  const bool counted = slot_stats_ != nullptr && work.slot != storage::kNoSlot;
  const uint64_t cycles = counted ? ReadCycles() : 0;
  const size_t replied = counted ? reply->buffer()->size() : 0;
  host.shard->Begin(unix_ms_, may_write);
  cluster_ ? RunConfined(call, work.slot) : work.spec->run(call);
  const storage::Lsn end = host.shard->End();
  if (counted) [[unlikely]] {
    slot_stats_->Count(work.slot, work.argv, ReadCycles() - cycles, reply->buffer()->size() - replied);
  }
  if (end != 0) host.dirty = true;
  // What a client deletes makes room for what it writes next, on whatever loop that is.
  if (node_->short_of_memory() && may_write) [[unlikely]]
    memory_.Publish();
  if (waiting != nullptr && waiting->awaited.has_value()) return {ShardDone::How::kWaits};
  // Outside of a cluster the keys of one command may be in any slots.
  const bool whole = std::exchange(host.beyond_slot, false) || work.whole || (work.multiple_keys && !cluster_);
  const ShardDone done{ShardDone::How::kRan, gating_ ? Requirement(host, whole ? storage::kNoSlot : work.slot, end) : 0,
                       end, (flags & kFlagWrite) != 0 || (may_write && end != 0)};
  if (blocking_.any_ready()) [[unlikely]]
    blocking_.Serve();
  return done;
}

void LoopImpl::RunInside(Call& call, CommandInfo& info) {
  const CommandSpec& spec = *call.spec;
  const Buffer& out = *call.reply->buffer();
  const size_t start = out.size();
  node_->monitors().Show(spec, call.caller, call.argv);
  const uint64_t began = ReadCycles();
  if (spec.scope == Scope::kAllShards) {
    RunOnOnlyShard(call);
  } else {
    cluster_ ? RunConfined(call, RoutedSlot(call)) : spec.run(call);
  }
  CountInside(info, call.argv, call.caller.client_id, began);
  ++info.stats.calls;
  ++stats_.commands;
  if (out.size() == start || out.data()[start] != '-') return;
  ++info.stats.failed_calls;
  // That of a script's command is counted if the script ends with it.
  if (!call.caller.scripted) CountError(out.view().substr(start));
}

storage::Lsn LoopImpl::Requirement(ShardHost& host, uint16_t slot, storage::Lsn end) {
  if (host.log() == nullptr) return 0;
  if (slot == storage::kNoSlot) {
    if (end != 0) host.whole = end;
    return host.log()->end();
  }
  storage::Lsn& last = host.slots[slot / node_->shard_count()];
  if (end != 0) last = end;
  return std::max(last, host.whole);
}

bool LoopImpl::MayServe(const ShardWork& work, ShardHost& host, ReplyWriter* reply) {
  const CommandSpec& spec = *work.judged_as;
  const Caller& caller = work.caller;
  const uint16_t slot = work.slot;
  const bool write = spec.flags & kFlagWrite;
  if (starting_) {  // nor is it known where the slot is
    reply->Error(kLoading);
    return false;
  }
  if (!cluster_) return PassesGuard(spec, &host, reply);
  if (slot == storage::kNoSlot) {
    if (write && !routing_.is_primary()) {
      reply->Error("READONLY You can't write against a read only replica.");
      return false;
    }
  } else if (!routing_.Plain(slot)) {
    const auto presence = [&] {
      Routing::Presence found{.one_key = true};
      std::vector<std::string_view> keys;
      KeysOf(work, &keys);
      host.shard->Begin(unix_ms_, /*admitted=*/false);
      for (const std::string_view key : keys) {
        // Database 0 is the only one that a cluster has; others are looked at where this node allows them.
        const bool here = host.shard->Find(caller.db, storage::Key(key, slot), storage::Shard::Touch::kNo) != nullptr;
        ++(here ? found.existing : found.missing);
        found.one_key = found.one_key && key == keys.front();
      }
      if (host.shard->End() != 0) host.dirty = true;
      return found;
    };
    const Verdict verdict =
        routing_.Decide(slot, spec, caller, work.multiple_keys, config_->cluster_allow_reads_when_down, presence);
    if (verdict != Verdict::kServe) {
      routing_.WriteRedirect(verdict, slot, *config_, caller.tls, reply);
      return false;
    }
  }
  if (write && !WritableNow()) {
    routing_.WriteRedirect(Verdict::kDown, slot, *config_, caller.tls, reply);
    return false;
  }
  return !guard_.any() || PassesGuard(spec, &host, reply);
}

bool LoopImpl::ServesChannels(uint16_t slot, const Caller& caller, ReplyWriter* reply) const {
  if (!cluster_) return true;
  const SlotState state = routing_.state(slot);
  Verdict verdict = Verdict::kMoved;
  if (state == SlotState::kNobody) {
    verdict = Verdict::kUnbound;
  } else if (starting_ || (!topology()->ok && !config_->cluster_allow_pubsubshard_when_down)) {
    verdict = Verdict::kDown;
  } else if (state == SlotState::kOwned || state == SlotState::kMigrating || state == SlotState::kGiven ||
             state == SlotState::kReplica || (state == SlotState::kImporting && caller.asking)) {
    return true;
  }
  routing_.WriteRedirect(verdict, slot, *config_, caller.tls, reply);
  return false;
}

}  // namespace skein::node
