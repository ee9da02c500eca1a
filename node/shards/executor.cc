#include "node/shards/executor.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <string_view>

#include "node/api/confine.h"
#include "node/api/database_arguments.h"
#include "node/api/refusals.h"
#include "node/api/sort_arguments.h"
#include "node/shards/admission.h"
#include "node/util/numbers.h"
#include "storage/log/record_log.h"
#include "storage/save/saver.h"

namespace skein::node {

namespace {

// During CLIENT PAUSE a read hides an expired key instead of deleting it, as on a replica. This ends that.
void RestoreExpiry(ShardHost& host) {
  host.shard()->expiration().set_enabled(host.shared_state().gate.expires_keys() && !host.shared_state().frozen);
}

// After the command, so that a key that it found expired stays tracked. A script's commands are tracked one by one.
void TrackReads(const Call& call, ShardHost& host) {
  if ((call.spec->flags & kFlagReadonly) == 0 || RunsScript(*call.spec)) return;
  ForEachKey(*call.spec, call.argv,
             [&](uint32_t key, uint32_t) { host.TrackKey(call.argv[key], call.caller.client_id); });
}

// Makes the open records of these storage shards survive a crash or failover together.
void TieRecords(std::span<ShardHost* const> hosts, uint32_t shard_count) {
  std::vector<storage::RecordLog*> logs(shard_count);
  for (ShardHost* host : hosts) {
    logs[host->index] = storage::RecordLog::Of(host->log());
  }
  storage::RecordLog::MarkUnit(logs);
}

}  // namespace

uint32_t DatabaseAfter(const QueuedCall& call, uint32_t db, const Config& config) {
  int64_t chosen = 0;
  const bool selects = call.spec->scope == Scope::kSession && std::string_view(call.spec->name) == "select" &&
                       ParseInt64(call.argv[1], &chosen) && chosen >= 0 && chosen < int64_t{UsableDatabases(config)};
  return selects && !storage::IsWhole(db) ? static_cast<uint32_t>(chosen) : db;
}

bool UsesUndeclaredKeys(const QueuedCall& call, uint32_t db, const Config& config) {
  if (call.spec->keys.empty()) return false;
  if (std::string_view(call.spec->name).starts_with("sort")) return FindSortArguments(call.argv).first_key_pattern != 0;
  return std::ranges::any_of(DatabaseArguments(call.spec->name, call.argv), [&](uint32_t i) {
    int64_t named = 0;
    return ParseInt64(call.argv[i], &named) && named != db && named >= 0 && named < int64_t{UsableDatabases(config)};
  });
}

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

Executor::Executor(EventLoop* loop, Loop* api, Node* node, ShardLocks* locks, HomeShards* home, MemoryLimit* memory,
                   CommandMeter* meter, SharedStateTests shared_state)
    : loop_(loop),
      api_(api),
      node_(node),
      locks_(locks),
      shared_(locks->shared()),
      home_(home),
      memory_(memory),
      lane_memory_(loop, locks, home, memory),
      meter_(meter),
      shared_state_(shared_state),
      cluster_(loop->config().cluster_enabled),
      sharded_(Sharded(loop->config())) {}

// ---- Admission

bool Executor::CheckLease() {
  const int64_t now = loop_->now_mono_ms();
  if (node_->bus()->writable_until_ms() <= now) return false;
  lease_checked_ms_ = now;
  return true;
}

bool Executor::CheckUsers() {
  if (!shared_state_.knows_users(*node_, loop_->now_mono_ms())) return false;
  users_checked_ms_ = loop_->now_mono_ms();
  return true;
}

bool Executor::Outdated(ShardHost& host, uint16_t slot) const {
  const bus::TopologyPtr newest = node_->topology();
  const bus::Topology* const known = host.shared_state().gate.routing->topology();
  if (newest == nullptr || known == nullptr) return false;
  if (known->me().primary && !newest->me().primary) return true;
  if (!sharded_) slot = 0;
  return slot != storage::kNoSlot && known->Owns(slot) && !newest->Owns(slot);
}

absl::Status Executor::MayWrite(ShardHost& host) const {
  absl::Status room = MayLog(host);
  if (host.shared_shard().writes_held() && room.ok()) [[unlikely]]
    return host.shared_state().gate.guard.reshaping ? room : host.shared_shard().MayWrite();
  return room;
}

absl::Status Executor::MayLog(ShardHost& host) const {
  const ShardHost::State& state = host.shared_state();
  // Nothing waits for room that will not come: the guard refuses it.
  if (state.gate.guard.reshaping) [[unlikely]]
    return absl::OkStatus();
  if (state.frozen) [[unlikely]]
    return absl::UnavailableError("frozen");
  if (saver_ != nullptr && saver_->refuses_writes()) [[unlikely]]
    return absl::FailedPreconditionError(saver_->refusal());
  return host.shared_shard().MayEvict();
}

[[gnu::noinline]] Routing::Presence Executor::FindKeysOf(const ShardWork& work, ShardHost& host) {
  if (host.loading()) return {};                            // the guard refuses the command
  std::vector<std::pair<uint32_t, std::string_view>> keys;  // with their databases
  uint32_t db = work.caller.db;
  Routing::Presence found{.one_key = true};
  const auto add = [&](const QueuedCall& call) {
    db = DatabaseAfter(call, db, loop_->config());
    found.undeclared = found.undeclared || UsesUndeclaredKeys(call, db, loop_->config());
    std::vector<uint32_t> positions;
    if (call.spec->scope != Scope::kSession || (call.spec->acl & kAclTransaction) != 0) {
      FindKeys(*call.spec, call.argv, &positions);
    }
    for (const uint32_t i : positions) keys.emplace_back(db, call.argv[i]);
  };
  add({work.spec, work.argv});
  std::ranges::for_each(work.queued, add);
  storage::Shard& shard = *locks_->ShardOf(host);
  shard.Begin(loop_->now_unix_ms(), /*admitted=*/false);
  for (const auto& key : keys) {
    const bool here = shard.Find(key.first, storage::Key(key.second, work.slot), storage::Shard::Touch::kNo) != nullptr;
    ++(here ? found.existing : found.missing);
    found.one_key = found.one_key && key == keys.front();
  }
  PointOf(host, work.slot, EndRecord(host), /*write=*/false);
  return found;
}

[[gnu::flatten]] inline ShardDone Executor::Admit(const ShardWork& work, ShardHost& host, ReplyWriter* reply) {
  using admission::IsClear;
  const bool write = work.may_write();
  // KeyLocks::Lock has admitted a write under slot locks.
  if (!write || !shared_.active()) {
    NoteUse(host);
    admission::State state{*this, &host, work.slot, work.caller.db, !write, !work.queued.empty()};
    state.any_key = work.reach == Reach::kAnyKey;
    if (work.slot == storage::kNoSlot || !IsClear<admission::kAnyCommand>(state) ||
        (write && !IsClear<admission::kWrite>(state)))
      return admission::Check<admission::kAtStart>(*this, work, &host, reply);
  }
  DCHECK(admission::FullPathAgrees(*this, work, host)) << work.spec->name;
  return {WorkResult::kRan};
}

// ---- Single commands

storage::Lsn Executor::EndRecord(ShardHost& host) {
  const storage::Lsn end = locks_->ShardOf(host)->End();
  if (end == 0 || !shared_.active()) return end;
  shared_.Append();
  return shared_.lane(host)->end();
}

ShardDone Executor::Run(const ShardWork& work, ShardHost& host, ReplyWriter* reply, Waiting* waiting,
                        ValueReferences* references) {
  if (const ShardDone admitted = Admit(work, host, reply); admitted.how != WorkResult::kRan) [[unlikely]]
    return admitted;
  if (waiting == nullptr || waiting->written.empty()) meter_->Show(*work.spec, work.caller, work.argv);
  Call call = CallOf(*work.spec, work.argv, reply, work.caller);
  call.shard = locks_->ShardOf(host);
  call.first_key = work.first_key;
  call.further_keys = work.further_keys;
  call.waiting = waiting;
  call.references = references;
  SlotStats* const slot_stats = work.slot != storage::kNoSlot ? host.shared_state().slot_stats.get() : nullptr;
  const uint64_t began = slot_stats != nullptr ? ReadCycles() : 0;
  const size_t start = reply->buffer()->size();
  const bool may_write = work.may_write();
  const bool hides = loop_->paused() && !may_write;
  if (hides) [[unlikely]]
    call.shard->expiration().set_enabled(false);
  call.shard->Begin(loop_->now_unix_ms(), may_write);
  if (work.disposable_argv) [[unlikely]]
    call.shard->effect_log().AddDisposable(work.argv);
  sharded_ ? RunConfined(call, work.slot) : work.spec->run(call);
  if (call.caller.tracks) [[unlikely]]
    TrackReads(call, host);
  const storage::Lsn end = EndRecord(host);
  if (hides) [[unlikely]]
    RestoreExpiry(host);
  if (slot_stats != nullptr) [[unlikely]] {
    slot_stats->Count(work.slot,
                      {ReadCycles() - began, SlotStats::WireSize(work.argv), reply->buffer()->size() - start});
  }
  if (may_write) AfterWrite(host);
  const bool whole = work.whole || SpansSlots(*work.spec, work.multiple_keys);
  const bool waits = waiting != nullptr && waiting->awaited.has_value();
  if (!waits || !shared_.active()) CountLocked(1);
  ShardDone done{waits ? WorkResult::kWaits : WorkResult::kRan};
  FindPoint(host, whole ? storage::kNoSlot : work.slot, end, may_write, &done.point);
  done.point.SetOnlyLogs(work.slot);
  return done;
}

// ---- Units

ShardDone Executor::BeginUnit(const ShardWork& work, std::span<ShardHost* const> hosts, ReplyWriter* reply,
                              std::span<const ShardWork> by_slot) {
  DCHECK(unit_.hosts.empty());
  ShardDone done = admission::Check<admission::kBeforeUnit>(*this, work, nullptr, reply, hosts);
  ShardHost* const keyed = work.slot != storage::kNoSlot ? &locks_->shards().OfSlot(work.slot) : nullptr;
  // A redirection comes before any other refusal.
  const std::span<const ShardWork> slots = by_slot.empty() && keyed != nullptr ? std::span(&work, 1) : by_slot;
  const auto host_of = [this](const ShardWork& one) { return &locks_->shards().OfSlot(one.slot); };
  for (size_t i = 0; i < slots.size() && done.how == WorkResult::kRan; ++i)
    done = Admit(slots[i], *host_of(slots[i]), reply);
  for (size_t i = 0; i < hosts.size() && done.how == WorkResult::kRan; ++i) {
    if (std::ranges::find(slots, hosts[i], host_of) != slots.end()) continue;
    ShardWork keyless = work;
    keyless.slot = storage::kNoSlot;
    done = Admit(keyless, *hosts[i], reply);
  }
  if (done.how == WorkResult::kRan)
    done = admission::Check<admission::kAfterShardsOfUnit>(*this, work, nullptr, reply, hosts);
  if (done.how != WorkResult::kRan) return done;
  unit_.over_memory = !shared_.active() && (work.judged_as->flags & kFlagMayReplicate) != 0 &&
                      !memory_->HasRoom(keyed != nullptr ? *keyed : *hosts.front());
  OpenUnit(work, hosts, loop_->now_unix_ms(), by_slot);
  if (keyed != nullptr && keyed->shared_state().slot_stats != nullptr) {
    unit_.timed = {ReadCycles(), reply->buffer(), reply->buffer()->size()};
  }
  return done;
}

void Executor::OpenUnit(const ShardWork& work, std::span<ShardHost* const> hosts, int64_t now_ms,
                        std::span<const ShardWork> by_slot) {
  unit_.by_slot = by_slot;
  unit_.now_ms = now_ms;
  unit_.admits_writes = (work.judged_as->flags & kFlagWrite) != 0;
  unit_.written = unit_.write_refused = unit_.lacks_memory = unit_.unlogged = false;
  unit_.may_write = work.may_write();
  unit_.beyond_slot = unit_.uses_libraries = false;
  CountLocked(1);
  for (ShardHost* host : hosts) Join(*host);
}

void Executor::Join(ShardHost& host) {
  if (loop_->paused() && !unit_.may_write) [[unlikely]]
    host.shard()->expiration().set_enabled(false);
  locks_->ShardOf(host)->Begin(unit_.now_ms, unit_.may_write);
  unit_.hosts.push_back(&host);
}

LogPoint Executor::PointOfUnit(const ShardWork& work, ShardHost& host, storage::Lsn end, bool whole) {
  const bool write = (work.judged_as->flags & kFlagWrite) != 0 || (unit_.may_write && end != 0);
  std::optional<LogPoint> point;
  for (const ShardWork& one : unit_.by_slot.empty() ? std::span(&work, 1) : unit_.by_slot) {
    if (whole || one.slot == storage::kNoSlot || &locks_->shards().OfSlot(one.slot) != &host) continue;
    const LogPoint of_slot = PointOf(host, one.slot, end, write);
    if (!point.has_value() || of_slot.need > point->need) point = of_slot;
  }
  return point.has_value() ? *point : PointOf(host, storage::kNoSlot, end, write);
}

LogPoints Executor::EndUnit(const ShardWork& work) {
  const bool whole = unit_.beyond_slot || work.whole || (work.multiple_keys && !sharded_);
  if (unit_.hosts.size() > 1 && unit_.may_write) TieRecords(unit_.hosts, locks_->shards().count());
  LogPoints points;
  for (ShardHost* host : unit_.hosts) {
    const storage::Lsn end = EndRecord(*host);
    if (!shared_.active()) RestoreExpiry(*host);
    const bool keyed = work.slot != storage::kNoSlot && &locks_->shards().OfSlot(work.slot) == host;
    points.push_back(PointOfUnit(work, *host, end, whole));
    points.back().read_only = !unit_.may_write;
    points.back().SetOnlyLogs(work.slot);
    if (!shared_.active()) host->PublishLibraries();  // before any lock is released
    if (unit_.may_write) AfterWrite(*host);
    if (!keyed || !unit_.timed.has_value() || host->shared_state().slot_stats == nullptr) continue;
    const Unit::Timed& timed = *unit_.timed;
    const SlotUse use{ReadCycles() - timed.began, work.request_bytes(),
                      timed.reply->size() - std::min(timed.reply->size(), timed.start)};
    host->shared_state().slot_stats->Count(work.slot, use);
  }
  const ShardHost& libraries = locks_->shards().at(storage::kLibraryShard);
  if (unit_.uses_libraries && gating_ && home_->gate().is_primary() &&
      std::ranges::count(unit_.hosts, &libraries) == 0) {
    points.push_back({.shard = libraries.index,
                      .fenced = points.front().fenced,
                      .need = libraries.libraries_end(),
                      .probes = false});
    points.back().SetOnlyLogs(work.slot);
  }
  for (LogPoint& point : points) {
    point.only_logs = !unit_.unlogged;
    // A replaced primary redirects a read, and the client would publish again.
    point.write |= unit_.unlogged && point.fenced;
  }
  unit_.hosts.clear();
  unit_.timed.reset();
  return points;
}

void Executor::RunOnAllShards(Call& call) {
  const std::span<ShardHost* const> hosts = locks_->shards().hosts();
  if (ChangesAllSlots(*call.spec) && std::ranges::any_of(locks_->held(), admission::HasSealedSlots))
    return call.reply->Error(admission::kFlushDuringCutover);
  if (!home_->routing().ServesDatabase(call.caller.db) && CoversDatabase(*call.spec))
    return call.reply->Error(ClosedDatabaseError(home_->topology(), call.caller.db));
  std::vector<Buffer> partials(hosts.size());
  std::vector<std::string_view> views;
  for (ShardHost* host : hosts) {
    ReplyWriter writer = call.reply->Nested(&partials[host->index], call.caller.resp);
    Call part = call;
    part.reply = &writer;
    // A script may have only the shard that the arguments confine the command to.
    part.shard = locks_->Holds(*host) ? host->shard() : nullptr;
    if (part.shard != nullptr) call.spec->run(part);
    if (writer.overflowed()) return;
    if (part.shard != nullptr) views.push_back(partials[host->index].view());
  }
  call.spec->merge(call, views);
}

void Executor::RunInside(Call& call, CommandInfo& info) {
  const CommandSpec& spec = *call.spec;
  const Buffer& out = *call.reply->buffer();
  const size_t start = out.size();
  meter_->Show(spec, call.caller, call.argv);
  const bool writes = (spec.flags & kFlagWrite) != 0;
  unit_.written = unit_.written || writes;
  unit_.unlogged |= info.publishes || (unit_.may_write && (spec.flags & (kFlagPubsub | kFlagAdmin)) != 0);
  const uint64_t began = ReadCycles();
  if (writes && unit_.lacks_memory) [[unlikely]] {
    call.reply->Error("OOM an earlier command of this transaction lacked memory, so this write has not run");
  } else if (spec.scope == Scope::kAllShards) {
    RunOnAllShards(call);
  } else if (sharded_ && call.shard != nullptr) {
    RunConfined(call, RoutedSlot(call));
  } else {
    if (SpansSlots(spec, /*multiple_keys=*/false)) unit_.beyond_slot = true;
    spec.run(call);
  }
  if (call.caller.tracks && call.shard != nullptr) [[unlikely]]
    TrackReads(call, locks_->shards().at(call.shard->index()));
  const std::string_view reply = out.view().substr(std::min(start, out.size()));
  // The later writes of a transaction may rely on this one. ScriptRun judges scripts and their commands.
  if (reply.starts_with("-OOM ") && !call.caller.scripted && !RunsScript(spec)) unit_.lacks_memory = true;
  meter_->CountInside(call, info, loop_->NoteCycles() - began, reply);
}

void Executor::ForEachShard(absl::FunctionRef<void(storage::Shard&, const SlotStats*)> fn) {
  for (ShardHost* host : locks_->shards().hosts()) {
    if (unit_.hosts.empty()) host->shard()->Begin(loop_->now_unix_ms(), /*admitted=*/false);
    fn(*host->shard(), host->shared_state().slot_stats.get());
    if (unit_.hosts.empty())
      observed_.push_back(PointOf(*host, storage::kNoSlot, host->shard()->End(), /*write=*/false));
  }
}

}  // namespace skein::node
