#include "node/scripting/script_run.h"

#include <algorithm>
#include <string>

#include "node/scripting/loop_scripts.h"
#include "node/scripting/source.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

constexpr size_t kMaxWithheldBytes = 1u << 20;
constexpr char kTwoSlots[] = "ERR Script attempted to access keys that do not hash to the same slot";

bool Refuse(ReplyWriter* reply, std::string_view why) {
  reply->Error(why);
  return false;
}

const char* ErrorOf(Verdict verdict) {
  if (verdict == Verdict::kDown) return "ERR Script attempted to execute a command while the cluster is down";
  if (verdict != Verdict::kDownReadOnly) return "ERR Script attempted to access a non local key in a cluster node";
  return "ERR Script attempted to execute a write command while the cluster is down and readonly";
}

}  // namespace

ScriptRun::ScriptRun(LoopImpl* loop, const Call& call, Args keys, uint8_t flags)
    : loop_(loop),
      call_(call),
      keys_(keys),
      flags_(flags),
      inner_(call),
      slot_(keys.empty()                ? storage::kNoSlot
            : call.first_key != nullptr ? call.first_key->slot
                                        : storage::KeySlot(keys[0])),
      long_(loop, this, call.caller.client_id) {
  inner_.caller.scripted = true;
  loop_->scripts_->set_run(this);
}

ScriptRun::~ScriptRun() { loop_->scripts_->set_run(nullptr); }

void ScriptRun::OnProgress() { long_.Look(ReadCycles()); }

void ScriptRun::Execute(Words command, ReplyWriter* reply) {
  CommandInfo* const info = loop_->commands_.Find(command);
  const CommandSpec* const spec = info == nullptr ? nullptr : info->stats.spec;
  inner_.first_key = nullptr;
  if (spec == nullptr || (!spec->subcommands.empty() && command.size() > 1)) {
    reply->Error("ERR Unknown Redis command called from script");
  } else if (MayRun(*info, command, reply)) {
    written_ = written_ || (spec->flags & kFlagWrite) != 0;
    inner_.spec = spec;
    inner_.argv = command;
    ReplyBudget budget = loop_->limits().Budget(inner_.caller);
    ReplyWriter limited(reply->buffer(), reply->resp(), &budget);
    inner_.reply = &limited;
    inner_.caller.resp = static_cast<uint8_t>(reply->resp());
    loop_->RunInside(inner_, *info);
    inner_.reply = nullptr;
    if (limited.overflowed()) {
      limited.Discard();
      reply->Error("ERR the command has run, but its reply exceeds script-memory-limit or the available memory");
    }
    return long_.Look(loop_->latest_cycles());
  } else if (!again_.has_value()) {
    ++info->stats.rejected_calls;
  }
}

bool ScriptRun::MayRun(const CommandInfo& info, Words command, ReplyWriter* reply) {
  const CommandSpec& spec = *info.stats.spec;
  if (!ArityOk(spec, command.size()))
    return Refuse(reply, "ERR Wrong number of args calling Redis command from script");
  if (!info.for_scripts) return Refuse(reply, "ERR This Redis command is not allowed from script");
  if (loop_->guard().stale && (spec.flags & kFlagStale) == 0)
    return Refuse(reply, "ERR Can not execute the command on a stale replica");
  const bool write = (spec.flags & kFlagWrite) != 0;
  if ((flags_ & kScriptNoWrites) != 0 && (write || std::string_view(spec.name).ends_with("publish"))) {
    return Refuse(reply, "ERR Write commands are not allowed from read-only scripts.");
  }
  if (spec.scope == Scope::kSession) return true;
  if (write && !MayWrite(spec, reply)) return false;
  return spec.keys.empty() ? MayTouchAll(spec, command, reply) : MayTouchKeys(info, command, reply);
}

// Asked before its first write alone: one that has begun to write must be able to finish.
bool ScriptRun::MayWrite(const CommandSpec& spec, ReplyWriter* reply) {
  if (written_ || call_.shard == nullptr) return true;
  ShardHost& host = *loop_->host(call_.shard->index());
  const ShardWork work{&spec, &spec, call_.caller, {}, nullptr, storage::kNoSlot, false};
  if (loop_->checked_ && !loop_->MayServe(work, host, reply)) return false;
  if (const absl::Status room = loop_->MayWrite(host); !room.ok()) {
    if (absl::IsFailedPrecondition(room)) return Refuse(reply, TextOf(room));
    // A function that has been replaced since it was admitted as one that does not write.
    if (loop_->frozen_until_ms_ != 0) return Refuse(reply, kFrozen);
  }
  const bool needs_memory = (flags_ & kScriptUndeclared) != 0 && (spec.flags & kFlagDenyOom) != 0;
  return !needs_memory || !loop_->scripts_->over_memory() || Refuse(reply, kOutOfMemory);
}

bool ScriptRun::MayTouchKeys(const CommandInfo& info, Words command, ReplyWriter* reply) {
  const CommandSpec& spec = *info.stats.spec;
  if (info.single_key != 0) {
    const std::string_view name = command[info.single_key];
    const bool hashed = call_.first_key != nullptr && call_.first_key->bytes == name;
    key_ = hashed ? *call_.first_key : storage::Key(name);
    key_->bytes = name;
    inner_.first_key = &*key_;
    return MayTouch(spec, name, key_->slot, reply);
  }
  std::vector<uint32_t>& positions = loop_->positions_;
  // Without valid keys the command itself finds the error, on any shard.
  if (!FindKeys(spec, command, &positions) || positions.empty()) return call_.shard != nullptr || HasShardOf(0, reply);
  const uint16_t first = storage::KeySlot(command[positions[0]]);
  return std::ranges::all_of(positions, [&](uint32_t i) {
    const uint16_t slot = i == positions[0] ? first : storage::KeySlot(command[i]);
    return slot != first && loop_->cluster_ ? Refuse(reply, kTwoSlots) : MayTouch(spec, command[i], slot, reply);
  });
}

bool ScriptRun::MayTouchAll(const CommandSpec& spec, Words command, ReplyWriter* reply) {
  if (loop_->node_shard_count() == 1) return HasShardOf(0, reply);
  // The slot of a cursor is only where a scan has come to.
  const bool routed = spec.route != nullptr && std::string_view(spec.name) != "scan";
  if (const std::optional<uint16_t> slot = routed ? spec.route(command) : std::nullopt) return HasShardOf(*slot, reply);
  return Refuse(reply,
                "ERR '" + std::string(spec.name) +
                    "' is about all keys, and cannot be called from a script where a node has several storage shards");
}

bool ScriptRun::MayTouch(const CommandSpec& spec, std::string_view key, uint16_t slot, ReplyWriter* reply) {
  const Routing& routing = loop_->routing_;
  if (slot == slot_ && routing.Plain(slot)) [[likely]]
    return true;
  // In a slot that moves, a key that is not here may be at the other end. Those that it has declared were here.
  const auto presence = [&] {
    const bool other_shard = call_.shard == nullptr || slot % loop_->node_shard_count() != call_.shard->index();
    const bool here = other_shard || std::ranges::find(keys_, key) != keys_.end() ||
                      call_.shard->Find(db(), storage::Key(key, slot), storage::Shard::Touch::kNo) != nullptr;
    return Routing::Presence{.missing = here ? 0u : 1u, .existing = here ? 1u : 0u};
  };
  const Verdict verdict = routing.Decide(slot, spec, call_.caller, /*multiple_keys=*/true,
                                         loop_->config().cluster_allow_reads_when_down, presence);
  if (verdict != Verdict::kServe) return Refuse(reply, ErrorOf(verdict));
  if (slot == slot_) return true;
  if (loop_->cluster_ && slot_ != storage::kNoSlot && (flags_ & kScriptCrossSlot) == 0) return Refuse(reply, kTwoSlots);
  if (!HasShardOf(slot, reply)) return false;
  if (slot_ == storage::kNoSlot) slot_ = slot;
  return true;
}

bool ScriptRun::HasShardOf(uint16_t slot, ReplyWriter* reply) {
  if (call_.shard == nullptr) {
    BeginAgain(slot);
    return Refuse(reply, aborted());
  }
  if (slot % loop_->node_shard_count() != call_.shard->index()) {
    return Refuse(reply, std::string(kTwoSlots) +
                             ", and lie in different storage shards: give them one hash tag, and declare one of them");
  }
  loop_->host(call_.shard->index())->beyond_slot = true;
  return true;
}

void ScriptRun::BeginAgain(uint16_t slot) {
  again_ = slot;
  Abort("ERR the script begins again");
}

bool ScriptRun::Withhold(bool sharded, std::string_view channel, std::string_view message) {
  if (call_.shard != nullptr) return false;
  withheld_.push_back({sharded, std::string(channel), std::string(message)});
  withheld_bytes_ += sizeof(bus::PublishedMessage) + withheld_.back().bytes();
  if (withheld_bytes_ > kMaxWithheldBytes) BeginAgain(0);
  return true;
}

std::optional<uint16_t> ScriptRun::End(size_t start) {
  if (again_.has_value()) {
    call_.reply->buffer()->Truncate(start);
    return again_;
  }
  for (const bus::PublishedMessage& m : withheld_) loop_->publisher().PublishAndForget(m.sharded, m.channel, m.message);
  loop_->FreshenClock();
  if (written_ && !loop_->WritableNow()) {
    call_.reply->buffer()->Truncate(start);
    call_.reply->Error(
        "UNBLOCKED this node has lost the right to write while the script ran: what it wrote may be lost");
  }
  return std::nullopt;
}

RunningScript ScriptRun::Describe() const {
  return {.command = call_.argv,
          .is_function = CallsFunction(*call_.spec),
          .has_written = written_,
          .duration_ms = long_.duration_ms()};
}

}  // namespace skein::node
