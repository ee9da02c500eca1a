"""Ways to break a rule in the source, each of which must trigger an assertion.

The rules are those of bus/quorum/README.md, of node/migration/KEY_BY_KEY.md, of "Slot locks" in node/README.md, of
"A query" in node/search/README.md, and of node/forward/TRANSACTIONS.md.
"""

import dataclasses

# See tests/sim/quorum_runs.h and key_move_runs.h.
QUORUM_RUNS, KEY_MOVE_RUNS = 4_000_000_000, 6_000_000_000
UNSAFE = "unsafe: "  # begins the failures that the simulator's clients report, which do not abort it
CAMPAIGN = "production"  # the workload that is a round of that campaign, whose finding takes the place of an assertion


@dataclasses.dataclass(frozen=True)
class Mutation:
    assertion: str  # how its message begins
    file: str
    original: str  # a C++ expression that occurs once in the file, if `after` precedes it
    broken: str  # an expression of the same type
    after: str = ""
    kind: int = 1  # the scenario of tests/sim/README.md that reaches it
    runs: int = QUORUM_RUNS  # the first seed of that family of scenarios
    workload: str = ""  # the entry of mutation_workloads.py that reaches it, if it is in the node


_QUORUM = {
    "unsaved_vote": Mutation(
        "rule 1: a vote is sent before", "bus/quorum/consensus.cc", "!answer->after_save", "true"),
    "broken_promise": Mutation(
        "rule 1: a voter breaks", "bus/quorum/acceptor.cc", "request.ballot < group.promised",
        "request.ballot < group.accepted"),
    "hidden_vote": Mutation(
        "rule 1: a promise hides", "bus/quorum/acceptor.cc", "group.accepted", "Ballot()", after="request.ballot, "),
    "minority": Mutation(
        "rule 1: a configuration is chosen without", "bus/quorum/proposer.cc", "base_->majority()",
        "base_->majority() - 1"),
    "commit_alone": Mutation(
        "rule 2: replies do not wait", "bus/quorum/in_sync_set.cc", "awaited.push_back(copy.member.copy)",
        "copy.stage == Stage::kMember ? void() : awaited.push_back(copy.member.copy)"),
    "commit_unsynced": Mutation(
        "rule 2: a record is committed before a member", "bus/quorum/in_sync_set.cc",
        "std::min(durable[i], copy.report.durable[i])", "durable[i]"),
    "outsider_stands": Mutation(
        "rule 3: invalid proposal: the primary is not a member", "bus/quorum/candidate.cc",
        "newest->HasMember(standing.self) && standing.whole", "true"),
    "election_removes": Mutation(
        "rule 3: an election changes more", "bus/quorum/candidate.cc", "standing.self.node",
        "next.members.assign(1, standing.self), standing.self.node", after="next.primary = "),
    "two_changes": Mutation(
        "rule 3: a primary proposes two", "bus/quorum/leader.cc", "proposed_ || saved_->ended",
        "saved_->ended || (proposed_ && (!consensus_->proposer() || !consensus_->proposer()->offered()))"),
    "unsaved_configuration": Mutation(
        "rule 4: a primary acts on", "bus/quorum_wiring/quorum_group.cc", "saved", "configuration",
        after="leader_->OnSaved("),
    "unsaved_term": Mutation(
        "rule 4: flows name", "bus/quorum_wiring/quorum_mode.cc", "saved->term",
        "group_.governed() ? group_.newest()->term : 0", after="in_force ? "),
    "replaced_leader": Mutation(
        "rule 4: a replaced primary", "bus/quorum_wiring/quorum_group.cc", "leader_.reset()", "void()",
        after="if (!candidate_.Won(*configuration)) {\n    "),
    "early_removal": Mutation(
        "rule 5: replies skip", "bus/quorum/leader.cc", "removals_",
        "removals_.empty() ? void() : in_sync_.OnSaved(consensus_->proposer() ? *consensus_->proposer()->wanted()"
        " : *saved_), removals_", after="return "),
    "below_minimum": Mutation(
        "rule 5: a removal leaves", "bus/quorum/in_sync_set.cc", "replicas_left() <= min_replicas", "false"),
    "unfenced_addition": Mutation(
        "rule 6: a copy is proposed before every loop", "bus/quorum/in_sync_set.cc", "Stage::kAdmitted",
        "Stage::kApplied",
        after="copy->stage = "),
    "unsynced_addition": Mutation(
        "rule 6: a copy is proposed before it has synced", "bus/quorum/in_sync_set.cc",
        "Reaches(copy->report.durable, copy->goal)", "true", after="Stage::kSyncing && "),
    "forgotten_addition": Mutation(
        "rule 6: replies do not wait", "bus/quorum/in_sync_set.cc", "Stage::kProposed", "Stage::kBehind",
        after="copy.stage = "),
    "any_copy_stands": Mutation(
        "rule 7: a node stands", "bus/quorum/candidate.cc", "newest->HasMember(standing.self) && standing.whole",
        "standing.self.copy != 0 && std::ranges::count(newest->members, standing.self.node, &Member::node) != 0",
        kind=3),
    "same_copy_id": Mutation(
        "rule 7: a copy keeps its ID", "bus/quorum_wiring/quorum_group.cc", "Mix(parts_.options->seed) | 1", "0"),
    "resumed_term": Mutation(
        "rule 8: a process leads", "bus/quorum/candidate.cc", "now - gone_ms_ < turn.delay_ms",
        "stands && newest->primary == standing.self.node ? (term_ = newest->term) != 0"
        " : now < gone_ms_ + turn.delay_ms"),
    "old_primary_probe": Mutation(
        "rule 9: a replica answers", "bus/quorum_wiring/read_probes.cc",
        "newest->primary != from.id() || newest->term != status.term", "false"),
    "earlier_probe": Mutation(
        "rule 9: an answer confirms a later read", "bus/quorum_wiring/read_probes.cc", "answer.probe()",
        "answer.probe() + 1",
        after="answer.copy(), "),
    "serves_given": Mutation(
        "rule 10: the source gives", "bus/quorum/slot_changes.cc", "given_", "std::vector<Transfer>()",
        after="transfers = "),
    "takes_ungiven": Mutation(
        "rule 10: the target takes", "bus/quorum/slot_changes.cc",
        "theirs != nullptr && theirs->stage == Stage::kGiven",
        "source != nullptr && std::ranges::any_of(expected_, &Job::saved)"),
    "deletes_untaken": Mutation(
        "rule 10: the source deletes", "bus/quorum/slot_changes.cc",
        "(slots & released).any() && (taken || !cluster_->HasNodes(transfer->peer_group))",
        "std::ranges::count(given_, transfer->id, &Transfer::id) == 0"),
    "discards_in_doubt": Mutation(
        "rule 10: the target discards", "bus/quorum/slot_changes.cc", "aborted || ended", "true"),
    "bump_epoch": Mutation(
        "rule 11: BUMPEPOCH", "bus/quorum_wiring/quorum_commands.cc",
        "!census_->any_governed() && !group_->governed()", "true"),
    "key_migration": Mutation(
        "rule 11: key-by-key", "bus/quorum_wiring/key_move_commands.cc", "c == nullptr || !Concerns(*c)", "true"),
    "plain_takeover": Mutation(
        "rule 11: TAKEOVER", "bus/quorum_wiring/quorum_mode.cc", "!c.accept_data_loss", "false"),
    "same_generation": Mutation(
        "rule 11: a takeover", "bus/quorum_wiring/quorum_failover.cc", "first.epoch", "first.version.generation",
        after="first.version = {", kind=7),
    "unverified": Mutation(
        "rule 13: a copy is verified", "bus/quorum/copy_check.cc",
        "!goal_.empty() && std::ranges::equal(logs_, goal_, Includes)", "true"),
    "shortened_stands": Mutation(
        "rule 13: a candidate has less", "bus/quorum_wiring/quorum_group.cc", "check_.may_stand()", "true",
        after="whole_ && ", kind=2),
    "restored_votes": Mutation(
        "rule 14: a restored voter", "bus/quorum/acceptor.cc", "token_ != 0 && !group.admitted", "false", kind=2),
}

_KEY_MOVES, _KEY_MOVE_COMMANDS = "bus/quorum/key_moves.cc", "bus/quorum_wiring/key_move_commands.cc"
_WRONG_READ = UNSAFE + "a read returns a wrong value"
# No single node can check these rules.
_IN_SYNC = {name: dataclasses.replace(mutation, runs=KEY_MOVE_RUNS) for name, mutation in {
    "serves_unpaired": Mutation(
        _WRONG_READ, _KEY_MOVES, "theirs != nullptr && (theirs->stage == kMigrating || theirs->stage == kGiven)",
        "true"),
    "trusts_predecessor": Mutation(_WRONG_READ, _KEY_MOVES, "transfer.source_term != own.term", "false"),
    "gives_keys": Mutation(_WRONG_READ, _KEY_MOVE_COMMANDS, "c.keys_in_slot != 0", "false"),
    "no_recall": Mutation(
        _WRONG_READ, _KEY_MOVE_COMMANDS, "MoveStage::kRecalling", "MoveStage::kAborted", after="return Want(move, "),
    "no_recall_when_closed": Mutation(
        _WRONG_READ, _KEY_MOVES, "kRecalling", "kAborted", after="transfer->stage = "),
    "restarts_without_silent": Mutation(_WRONG_READ, "bus/quorum_wiring/shard_restart.cc", "IsLost(member)", "true"),
    "takeover_ignores_primary": Mutation(_WRONG_READ, "bus/quorum_wiring/quorum_failover.cc", "rivals == 0", "true"),
}.items()}

_SHARED_LOCKS, _SHARD_LOCKS = "node/shards/shared_locks.cc", "node/shards/shard_locks.cc"
_SLOT_LOCKS = {
    "unseen_document": Mutation(
        "slot lock rule 1: an observed key", "node/dispatch/key_locks.cc", "host.IsObserved(key.slot, key.name)",
        "false", workload="queries"),
    "unseen_by_reader": Mutation(
        "slot lock rule 1: an observed key", "node/dispatch/command_run.cc", "!host.IsObserved(p.slot, p.key->bytes)",
        "true", workload="streams"),
    "unseen_by_listener": Mutation(
        "slot lock rule 1: an effect listener", "node/shards/shard_host.cc", "!shard_->effect_log().has_listeners()",
        "true", workload="export"),
    "shared_tracking": Mutation(
        "slot lock rule 1: a tracking client", "node/shards/shared_locks.h", "outbox_.broker().trackers().count() == 0",
        "true", workload="tracking"),
    "foreign_lane": Mutation(
        "slot lock rule 2: a loop enters", _SHARED_LOCKS, "loop_.index()", "0u", after="LaneOf(", workload="writes"),
    "overtaken_sharer": Mutation(
        "slot lock rule 2: the exclusive lock is taken", _SHARD_LOCKS, "!AwaitSharers(host.lock())", "false",
        workload="slow_script"),
    "unmerged_lanes": Mutation(
        "slot lock rule 2: the exclusive lock is used", _SHARD_LOCKS, "host.MergeLanes()", "void()", workload="writes"),
    "unlatched_append": Mutation(
        "slot lock rule 3: records are appended", "node/shards/shard_host.cc", "&log_latch_", "nullptr",
        after="  {\n    const storage::LatchLock lock(", workload="writes"),
    "early_release": Mutation(
        "slot lock rule 3: slots are released", "node/shards/shared_locks.h", "written_slots_ == 0", "true",
        workload="writes"),
    "early_messages": Mutation(
        "slot lock rule 3: messages are committed", "node/shards/shared_locks.h",
        "Append(slots_.all().first(written_slots_))", "outbox_.Commit()", workload="writes"),
    "kept_slots": Mutation(
        "slot lock rule 4: a loop waits", _SHARED_LOCKS, "ReleaseSlots()", "void()", after="[[unlikely]] {\n    ",
        workload="writes"),
    "unsorted_slots": Mutation(
        "slot lock rule 4: slots are not locked", _SHARED_LOCKS, "std::ranges::sort(slots)", "slots.end()",
        workload="writes"),
    "latched_wait": Mutation(
        "slot lock rule 4: the holder of a latch", _SHARED_LOCKS, "SpinForSlot(host.lock(), slot, slots)",
        "[&] { const storage::LatchLock latch(&lane(host)->view().keyspace().transient_latch());"
        " return SpinForSlot(host.lock(), slot, slots); }()", workload="writes"),
    "unserved_pop": Mutation(
        "slot lock rule 5: the blocked clients are not locked for a write", "node/dispatch/key_locks.cc",
        "host.blocked().MayHavePop(key.slot, key.name)", "key.slot == storage::kNoSlot && host.index == 0",
        workload="pops"),
    "unlocked_pop": Mutation(
        "slot lock rule 5: the blocked clients are not locked for a pop", "node/dispatch/execute.cc",
        "!locks_.shared().LockBlockedClients(host)", "false", workload="pops"),
    "failed_spin": Mutation(
        "slot lock rule 5: the blocked clients are not locked", _SHARED_LOCKS, "false", "true",
        after="/*may_yield=*/false)) return ", workload="pops"),
    "clients_before_slots": Mutation(
        "slot lock rule 5: the blocked clients are locked before", _SHARED_LOCKS, "slots.front()",
        "LockBlockedClients(host), slots.front()", workload="pops"),
    "unclaimed_sample": Mutation(
        "slot lock rule 6: a key is sampled", "storage/keyspace/sampling.cc",
        "ClaimSlot(SlotOf(place.page * kPageSlots + i))", "true", workload="eviction"),
    "partial_sample": Mutation(
        "slot lock rule 6: a key is evicted", "storage/shard/evictor.cc", "!MissedManyKeys()", "true",
        workload="eviction"),
    "staying_run": Mutation(
        "slot lock rule 7: a sharer that was asked to leave runs", "node/dispatch/command_run.cc",
        "!run_.locks_.contended()", "true", workload="writes"),
    "staying_sharer": Mutation(
        "slot lock rule 7: a sharer that was asked to leave keeps", _SHARD_LOCKS, "contended() ? nullptr : kept",
        "kept", workload="slow_script"),
    "early_reservation": Mutation(
        "slot lock rule 8: a reservation", "node/shards/shard_lock.cc", "stragglers_.load() == 0", "true",
        workload="slow_script"),
}

_LIVE_INDEX, _RUNNING_JOB = "node/search/live_index.cc", "node/commands/search/running_job.cc"
_QUERIES = {
    "unlocked_submission": Mutation(
        "query rule 1: a job is submitted", _RUNNING_JOB, "index->Submit(job, context.restarted)",
        "context.service.shards().at(0).lock().Unlock(), index->Submit(job, context.restarted)", workload="queries"),
    "early_job": Mutation(
        "query rule 2: a job runs", _LIVE_INDEX, "next->second.batch > queue_.last_applied()", "false",
        workload="queries"),
    "endless_slice": Mutation(
        "query rule 3: a job copies", "node/commands/search/search_query.cc", "!documents.HasTime()",
        "documents.HasTime(), false", after="budget_.ok()) {\n      if (", workload="queries"),
    "no_image": Mutation(
        "query rule 3: a writer", "node/search/index_updater.cc", "wants_image", "false", after="if (",
        workload="queries"),
    "ignored_image": Mutation(
        "query rule 3: a job does not find", _RUNNING_JOB, "index_->FindImage(ticket_, key)", "nullptr",
        workload="queries"),
    "unchecked_role": Mutation(
        "query rule 4: a command runs again on stale", "node/dispatch/execute.cc", "traits.writes_undeclared",
        "s.continued != nullptr && [&] { auto* exempt = new CommandSpec(spec); exempt->flags |= kFlagStale |"
        " kFlagLoading; work.spec = work.judged_as = exempt; return false; }()", workload="role_changes"),
    "uncommitted_reply": Mutation(
        "query rule 4: a reply skips", "node/dispatch/execute.cc", "executor.EndUnit(work)",
        "executor.EndUnit(work), LogPoints()", workload="queries"),
    "survives_alter": Mutation(
        "query rule 5: a job outlives", _LIVE_INDEX, "jobs_.RestartAll()", "void()",
        after="{&change, 1});\n  last_outdated_ = jobs_.last_ticket();\n  ", workload="index_changes"),
    "survives_erasure": Mutation(
        "query rule 5: a job outlives", _LIVE_INDEX, "jobs_.RestartAll()", "void()", after="++restore_.attempt;\n  ",
        workload="index_changes"),
    "survives_drop": Mutation(
        "query rule 5: a job outlives", _LIVE_INDEX, "jobs_.RestartAll()", "void()", after="a loop too long.\n  ",
        workload="index_changes"),
    "new_deadline": Mutation(
        "query rule 5: a command loses", "node/commands/search/search_call.cc", "continuation->began",
        "SearchClock::now()", workload="index_changes"),
    "waiting_transaction": Mutation(
        "query rule 6: a transaction or script leaves", _RUNNING_JOB, "context.immediate()", "false",
        after="std::move(job));\n  if (", workload="transactions"),
    "unpushed_changes": Mutation(
        "query rule 6: a loop reads before it has pushed", "node/search/search_service.cc",
        "CurrentUpdater(*host).PushOpenRecord()", "void(CurrentUpdater(*host))", workload="transactions"),
    "unapplied_changes": Mutation(
        "query rule 6: a loop reads before its changes", _LIVE_INDEX, "queue_.pending().changes != 0", "false",
        workload="transactions"),
    "half_record": Mutation(
        "query rule 7: a job could see", "node/search/index_updater.cc", "index.RestartUnstartedJobs()", "void()",
        workload="transactions"),
    "endless_patience": Mutation(
        "query rule 7: a job keeps", _LIVE_INDEX, "listed.reading", "listed.reading && listed.large",
        after="[](const auto& listed) { return ", workload="transactions"),
}

_TRANSACTIONS = {
    "no_key_locks": Mutation(
        "not serializable", "node/shards/key_lock_waits.cc", "locks_.KeyLockedSince(call.argv[i], write)",
        "std::optional<storage::UnixMillis>()", workload=CAMPAIGN),
    "unvalidated_read": Mutation(
        "not serializable", "node/dispatch/part_runner.cc", "!AreUnchangedSince(request.about, by_slot)", "false",
        workload=CAMPAIGN),
}

MUTATIONS = _QUORUM | _IN_SYNC | _SLOT_LOCKS | _QUERIES | _TRANSACTIONS
