// The reasons to hold or refuse a command, in their order of precedence. admission.h evaluates this table, so a new
// reason needs only a row.
#ifndef SKEIN_NODE_SHARDS_ADMISSION_TABLE_H_
#define SKEIN_NODE_SHARDS_ADMISSION_TABLE_H_

#include <algorithm>

#include "node/api/allocation_check.h"
#include "node/api/refusals.h"
#include "node/shards/admission_request.h"

namespace skein::node::admission {

struct Reason {
  // The condition for the shortcuts. It must be cheap, and true whenever `stops` could be. A row needs none if it only
  // concerns commands without keys or checkpoints that have no shortcut, or if it implies the condition of another row.
  uint32_t sampled = 0;
  bool (*raised)(const State&) = nullptr;
  // The decision of the full path. Returns true if it has held or refused the command.
  uint32_t at = kAtStart | kAtJoin | kAtForcedJoin;
  bool (*stops)(Request&);
};

// The checkpoints for the topology, and for the node's role.
inline constexpr uint32_t kServing = kAtStart | kAtWatch | kAtSharedPop | kAtFirstWrite;
inline constexpr uint32_t kRole = kServing | kAtQueue | kAtSession | kWithBothGates;

inline bool HaveSameView(const ShardHost& a, const ShardHost& b) {
  const WriteGate &first = a.shared_state().gate, &second = b.shared_state().gate;
  return first.changes == second.changes && first.topologies == second.topologies;
}

inline constexpr char kFlushDuringCutover[] = "TRYAGAIN Slots are being handed over to another shard";
inline bool HasSealedSlots(ShardHost* host) { return host->shard()->migration().pinned_slots().any_sealed(); }

// clang-format off
inline constexpr Reason kReasons[] = {
    // ---- Holds, and the state of the log
    // The node expects the shared state, without which the command would fail or its change would be replaced.
    {.at = kBeforeLocks,
     .stops = [](Request& r) { return r.config().cluster_shared_state && r.AwaitsSharedState(r.work) && r.Hold(); }},
    // A snapshot is starting on one shard after another, and must not see only a part of the unit.
    {.at = kBeforeUnit,
     .stops = [](Request& r) {
       const bool closed = r.saver() != nullptr && r.saver()->unit_gate().closed() && !r.shares_locks();
       const auto script = [](const QueuedCall& call) { return RunsScript(*call.spec); };
       return closed && r.work.may_write() &&
              (r.hosts.size() > 1 || script({r.work.spec, {}}) || std::ranges::any_of(r.work.queued, script)) &&
              r.Hold();
     }},
    // A script is routed key by key, so a change of the topology must have reached all its shards or none.
    {.at = kBeforeUnit,
     .stops = [](Request& r) {
       const auto differs = [&](const ShardHost* host) { return !HaveSameView(*host, *r.hosts.front()); };
       return r.hosts.size() == r.shards().count() && r.work.may_write() && std::ranges::any_of(r.hosts, differs) &&
              r.Hold();
     }},
    // The shard has yet to learn of a topology or role that this loop has already shown to clients.
    {.sampled = kPerShard, .raised = [](const State& s) { return s.gate->changes != s.loop_gate().changes; },
     .at = kAtStart | kAtWatch | kAtJoin,
     .stops = [](Request& r) {
       return r.shard().gate.changes < r.loop_gate().changes && !r.shards().any_held_long() && r.Hold();
     }},
    {.sampled = kPerShard, .raised = [](const State& s) { return s.shard().holds.any(); },
     .at = kAtStart | kAtWatch | kAtJoin | kAtForcedJoin,
     .stops = [](Request& r) {
       if (!r.shard().holds.Holds(r.work)) return false;
       if (r.shard().holds.IsOverdue(r.work))
         return r.Refuse("TRYAGAIN A slot is waiting for the target of its migration", RefusalKind::kReroute);
       return r.at == kAtForcedJoin ? r.Refuse("TRYAGAIN keys that the script may use are being migrated") : r.Hold();
     }},
    // A transaction that spans shards has locked a key. Replicas serve reads regardless.
    {.sampled = kPerCommand,
     .raised = [](const State& s) {
       return s.transactions().any_locks() && (s.any_key || s.transactions().SlotLockedSince(s.slot).has_value());
     },
     .at = kAtStart | kAtSharedPop | kAtJoin | kAtForcedJoin,
     .stops = [](Request& r) {
       return r.transactions().any_locks() && r.shard().gate.is_primary() && r.StopsForKeyLocks();
     }},
    {.at = kAtPreparedPart,
     .stops = [](Request& r) {
       const WriteGate& gate = r.shard().gate;
       const RoleGuard& guard = gate.guard;
       if (gate.starting || !gate.is_primary() || guard.catching_up || guard.reshaping || guard.loading ||
           r.host->loading() || (gate.routing->governed() && !gate.routing->topology()->quorum.leading)) {
         return r.NotPrimary(kReadOnly);
       }
       const absl::Status log = r.executor.MayLog(*r.host);
       if (absl::IsUnavailable(log)) return r.Hold();
       // A failed snapshot refuses only new writes.
       return r.has(kFlagWrite) && r.host->log() != nullptr && !r.host->log()->MayWrite().ok() &&
              r.Refuse("TRYAGAIN The log of this node has failed");
     }},
    // Under write-commit quorum, a read must be able to log the deletion of what it finds expired.
    {.sampled = kPerShard,
     .raised = [](const State& s) { return s.may_read && s.gate->routing->governs() && s.host->snapshot_running(); },
     .at = kAtStart,
     .stops = [](Request& r) {
       const storage::Shard& shard = r.host->shared_shard();
       return r.shard().gate.routing->governs() && !r.work.may_write() && shard.snapshots().overfull() &&
              shard.ExpiringKeyCount(r.db) + shard.PartlyExpiringKeyCount(r.db) != 0 && r.Hold();
     }},
    // During a failover under write-commit quorum, a read could not be confirmed once the successor is elected.
    {.sampled = kPerShard, .raised = [](const State& s) { return s.shard().frozen; },
     .at = kAtStart,
     .stops = [](Request& r) {
       return r.shard().frozen && r.shard().gate.routing->governs() &&
              (r.keyed() || r.work.AnyHas(kFlagUsesAllSlots)) && r.Hold();
     }},
    // A replica sends a client with CLIENT CAPA redirect to its primary.
    {.at = kAtStart | kAtQueue,
     .stops = [](Request& r) {
       return r.loop_gate().Redirects(r.work.all_flags(), r.work.caller, r.config(), r.reply) &&
              r.Refused(RefusalKind::kOther);
     }},
    // The log or a snapshot has no room, or has failed.
    {.sampled = kPerWrite,
     .raised = [](const State& s) { return (s.saver() != nullptr && s.saver()->refuses_writes()) || !s.HasLogRoom(); },
     .at = kAtStart | kAtFirstWrite,
     .stops = [](Request& r) {
       if (!r.work.may_write()) return false;
       const absl::Status log = r.executor.MayLog(*r.host);
       // FLUSHALL and its like append little, so only a freeze holds them up.
       if (absl::IsUnavailable(log))
         return r.at == kAtStart && (r.work.spec->scope != Scope::kAllShards || r.shard().frozen) && r.Hold();
       r.log_failed = !log.ok();
       // A script that may turn out to write is refused when it does.
       return r.has(kFlagWrite) && r.RefuseLast(log);
     }},
    // A script that may write starts again with all shards, where it can wait for room or for the same topology.
    {.at = kAtJoin,
     .stops = [](Request& r) {
       return r.work.may_write() && (!HaveSameView(*r.host, *r.executor.unit().hosts.front()) ||
                                     absl::IsUnavailable(r.executor.MayWrite(*r.host))) && r.Hold();
     }},
    // A search index has fallen behind. Writes under slot locks change no indexed key.
    {.sampled = kPerWrite, .raised = [](const State& s) { return s.lane == nullptr && s.indexes().any_overloaded(); },
     .at = kAtStart,
     .stops = [](Request& r) {
       return r.work.may_write() && !r.log_failed && r.indexes().any_overloaded() && r.indexes().HoldsWrite(r.work) &&
              r.Hold();
     }},
    // Eviction, defragmentation or the freeing of transient memory has fallen behind.
    {.sampled = kForMemory, .raised = [](const State& s) { return !s.ReserveMemory(); },
     .at = kAtStart,
     .stops = [](Request& r) { return r.work.may_write() && !r.log_failed && r.AwaitsMemory() && r.Hold(); }},

    // ---- Memory. Eviction must precede routing, which looks for the keys of a migrating slot.
    {.sampled = kForMemory, .raised = [](const State&) { return false; },  // The previous row has reserved the memory.
     .at = kAtStart,
     .stops = [](Request& r) {
       return r.needs_memory() && !r.MakeRoom() && r.RefuseLast(absl::ResourceExhaustedError(kOutOfMemory));
     }},
    // Scripts and commands such as XREADGROUP go beyond maxmemory, but must stop before the kernel kills the node.
    {.sampled = kForMemory, .raised = [](const State&) { return false; },
     .at = kAtStart | kAtFirstWrite,
     .stops = [](Request& r) {
       return r.has(kFlagWrite) && r.memory().OutgrowsContainer() &&
              (r.at == kAtFirstWrite || MemoryLimit::MayAddData(r.work)) &&
              r.RefuseLast(absl::ResourceExhaustedError(kOutOfMemory));
     }},
    // The address space is checked even for a small write. The dispatcher has seen a transaction only in parts.
    {.sampled = kForMemory,
     .raised = [](const State& s) {
       return storage::IsAddressSpaceLimited() &&
              (s.transaction || storage::IsAddressSpaceLow() || s.indexes().counted_bytes() != 0);
     },
     .at = kAtStart,
     .stops = [](Request& r) {
       if (!r.needs_memory() || !storage::IsAddressSpaceLimited()) return false;
       size_t bytes = MemoryToWrite(r.work.argv);
       for (const QueuedCall& call : r.work.queued) bytes += MemoryToWrite(call.argv);
       return r.RefuseLast(storage::CanAllocate(bytes) ? r.indexes().CheckAddressSpaceFor(r.work)
                                                       : absl::ResourceExhaustedError(AllocationError(bytes)));
     }},

    // ---- The topology
    {.sampled = kPerGate, .raised = [](const State& s) { return s.gate->starting; },
     .at = kServing,
     .stops = [](Request& r) { return (r.loop_gate().starting || r.shard().gate.starting) && r.Refuse(kLoading); }},
    // Function libraries are the only data that routing does not keep from a witness.
    {.at = kServing,
     .stops = [](Request& r) {
       return !r.keyed() && r.config().cluster_witness && r.has(kFlagWrite) && r.has(kFlagDenyOom) &&
              r.Refuse(kIsWitness);
     }},
    {.at = kServing,
     .stops = [](Request& r) {
       return !r.keyed() && r.config().cluster_enabled && r.has(kFlagWrite) &&
              !(r.loop_gate().routing->is_primary() && r.shard().gate.routing->is_primary()) && r.NotPrimary(kReadOnly);
     }},
    {.sampled = kPerBatch, .raised = [](const State& s) { return !s.gate->routing->ServesDatabase(s.db); },
     .at = kServing | kAtQueue,
     .stops = [](Request& r) {
       const Routing& routing = *r.loop_gate().routing;
       return r.routed && !routing.ServesDatabase(r.db) && !routing.unsharded() &&
              r.Redirect(r.loop_gate(), Verdict::kClosedDatabase);
     }},
    {.sampled = kPerSlot, .raised = [](const State& s) { return !s.gate->routing->Plain(s.slot); },
     .at = kServing | kAtQueue,
     .stops = [](Request& r) {
       return r.routed && r.Refused(r.loop_gate().CheckRouting(r.slot, r.spec(), r.work.caller, r.config(), r.reply));
     }},
    // The shard's topology decides last, because only the shard knows which keys of a moving slot it has.
    {.sampled = kPerShard,
     .raised = [](const State& s) {
       return s.gate->topologies != s.loop_gate().topologies ||
              (s.slot != storage::kNoSlot && !s.gate->routing->Plain(s.slot));
     },
     .at = kServing,
     .stops = [](Request& r) {
       if (!r.routed) return false;
       const WriteGate& gate = r.shard().gate;
       const Verdict verdict = gate.routing->Decide(r.slot, r.spec(), r.work.caller, r.work.multiple_keys,
                                                    r.config().cluster_allow_reads_when_down,
                                                    [&] { return r.executor.FindKeysOf(r.work, *r.host); });
       if (verdict != Verdict::kServe) return r.Redirect(gate, verdict);
       return r.work.writes_undeclared && gate.routing->Moving(r.slot) && r.Redirect(gate, Verdict::kTryAgain);
     }},
    {.sampled = kPerWrite, .raised = [](const State& s) { return !s.executor.HasLease(); },
     .at = kServing,
     .stops = [](Request& r) {
       return r.has(kFlagWrite) && !r.executor.HasLease() && r.Redirect(r.shard().gate, Verdict::kDown);
     }},
    // A long script has kept the shard from learning that the node has lost its role or the slot.
    {.sampled = kPerWrite,
     .raised = [](const State& s) {
       return s.shards().any_held_long() && (s.lane == nullptr || s.executor.Outdated(*s.host, s.slot));
     },
     .at = kServing,
     .stops = [](Request& r) {
       return r.work.may_write() && r.shards().any_held_long() && r.executor.Outdated(*r.host, r.work.slot) &&
              r.Redirect(r.shard().gate, Verdict::kDown);
     }},

    // ---- The node's role
    {.at = kServing,
     .stops = [](Request& r) {
       return !r.has(kFlagWrite) && !r.host->loading() && r.shard().gate.AwaitsCopy(r.host->shared_shard(), r.slot) &&
              r.Refuse(kStandbyLacksSlot);
     }},
    {.sampled = kPerGate, .raised = [](const State& s) { return s.gate->guard.catching_up; },
     .at = kRole,
     .stops = [](Request& r) {
       if (!r.gate->guard.catching_up || !(r.has(kFlagWrite) || r.uses_data()) || r.has(kFlagLoading)) return false;
       if (r.gate->routing->unsharded())
         return r.NotPrimary("MASTERDOWN This node is recovering recent writes from its replicas");
       // Redis says the same at this moment, and cluster clients retry on it.
       return r.Refuse("CLUSTERDOWN The cluster is down: this node is recovering recent writes from its replicas",
                       RefusalKind::kReroute);
     }},
    {.sampled = kPerGate, .raised = [](const State& s) { return s.gate->standby.read_only(); },
     .at = kRole | kAtExemptSession,
     .stops = [](Request& r) { return r.has(kFlagWrite) && r.gate->standby.read_only() && r.NotPrimary(kIsStandby); }},
    {.sampled = kPerBatch, .raised = [](const State& s) { return s.gate->guard.few_replicas; },
     .at = kRole,
     .stops = [](Request& r) {
       return r.has(kFlagWrite) && r.gate->guard.few_replicas &&
              r.Refuse("NOREPLICAS Not enough good replicas to write.");
     }},
    {.sampled = kPerGate, .raised = [](const State& s) { return s.gate->guard.replica; },
     .at = kRole,
     .stops = [](Request& r) { return r.has(kFlagWrite) && r.gate->guard.replica && r.NotPrimary(kReadOnly); }},
    // ROLE still says master, so a client would take an outdated value for the current one.
    {.at = kRole,
     .stops = [](Request& r) {
       const WriteGate& gate = *r.gate;
       return !gate.guard.replica && !gate.routing->is_primary() && gate.routing->unsharded() && r.uses_data() &&
              !r.has(kFlagStale) && (r.host != nullptr || !gate.Open()) &&
              r.NotPrimary("MASTERDOWN This node has been replaced as the primary");
     }},
    {.sampled = kPerBatch, .raised = [](const State& s) { return s.gate->guard.stale; },
     .at = kRole,
     .stops = [](Request& r) {
       return r.gate->guard.stale && !r.has(kFlagStale) &&
              r.NotPrimary("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
     }},
    {.sampled = kPerGate, .raised = [](const State& s) { return s.gate->guard.reshaping; },
     .at = kRole,
     .stops = [](Request& r) { return r.gate->guard.reshaping && r.uses_data() && r.Refuse(kReshaping); }},
    // Commands that touch no data and may run on stale data are served while loading, so that an operator can
    // intervene. So are administrative ones, which report by themselves why they cannot run. PING is not served,
    // because it asks for readiness.
    {.sampled = kPerGate,
     .raised = [](const State& s) { return s.gate->guard.loading || (s.host != nullptr && s.host->loading()); },
     .at = kRole,
     .stops = [](Request& r) {
       if (r.host == nullptr) {
         const uint32_t served = r.spec().scope == Scope::kSession ? kFlagStale | kFlagAdmin : 0;
         return r.gate->guard.loading && !r.has(kFlagLoading | served) && r.Refuse(kLoading);
       }
       return (r.host->loading() || (r.shard().gate.guard.replica && !r.shards().units().all_complete())) &&
              !r.has(kFlagLoading) && r.Refuse(kLoading);
     }},
    {.at = kAtJoin | kAtForcedJoin, .stops = [](Request& r) { return r.host->loading() && r.Refuse(kLoading); }},
    // Administrative commands such as SAVE need no copy, nor do transactions of those that use no keys.
    {.at = kServing,
     .stops = [](Request& r) {
       const auto answers = [](const QueuedCall& call) {
         return call.spec->scope != Scope::kSession && (call.spec->flags & (kFlagLoading | kFlagAdmin)) == 0;
       };
       return r.shards().lacks_copy().load() && !r.loop_gate().is_primary() &&
              (r.work.queued.empty() ? answers({r.work.spec, {}}) : std::ranges::any_of(r.work.queued, answers)) &&
              r.Refuse(kLacksCopy);
     }},
    // A primary that has been away must not show new data to a login that was revoked meanwhile.
    {.sampled = kPerWrite, .raised = [](const State& s) { return !s.KnowsUsers(); },
     .at = kAtStart,
     .stops = [](Request& r) {
       if (!r.work.may_write() || r.KnowsUsers()) return false;
       const bus::Topology* const topology = r.shard().gate.routing->topology();
       return topology != nullptr && topology->ok && topology->me().primary && r.Hold();
     }},

    // ---- Other refusals
    {.at = kAtQueue,
     .stops = [](Request& r) { return r.has(kFlagDenyOom) && r.memory().Exhausted() && r.Refuse(kOutOfMemory); }},
    {.at = kAtFirstWrite, .stops = [](Request& r) { return r.shard().frozen && r.Refuse(kFrozen); }},
    {.at = kAfterShardsOfUnit,
     .stops = [](Request& r) {
       const auto flushes = [](const QueuedCall& call) { return ChangesAllSlots(*call.spec); };
       return std::ranges::any_of(r.work.queued, flushes) && std::ranges::any_of(r.hosts, HasSealedSlots) &&
              r.Refuse(kFlushDuringCutover, RefusalKind::kReroute);
     }},
    // Only node/tests/admission_test.cc raises this reason. It shows that a row is all that a reason needs.
    {.sampled = kPerShard, .raised = [](const State& s) { return s.shard().verdict_for_test != WorkResult::kRan; },
     .stops = [](Request& r) {
       const WorkResult verdict = r.shard().verdict_for_test;
       return verdict == WorkResult::kRefused ? r.Refuse("ERR refused for a test")
                                              : verdict == WorkResult::kNoRoom && r.Hold();
     }},
};
// clang-format on

}  // namespace skein::node::admission

#endif  // SKEIN_NODE_SHARDS_ADMISSION_TABLE_H_
