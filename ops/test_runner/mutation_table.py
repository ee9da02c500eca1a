"""Ways to break the rules of bus/quorum/README.md in the source, each of which must trigger an assertion."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Mutation:
    assertion: str  # how its message begins
    file: str  # under bus/
    original: str  # a C++ expression that occurs once in the file, if `after` precedes it
    broken: str  # an expression of the same type
    after: str = ""
    kind: int = 1  # the scenario of tests/sim/README.md that reaches it


MUTATIONS = {
    "unsaved_vote": Mutation(
        "rule 1: a vote is sent before", "quorum/consensus.cc", "!answer->after_save", "true"),
    "broken_promise": Mutation(
        "rule 1: a voter breaks", "quorum/acceptor.cc", "request.ballot < group.promised",
        "request.ballot < group.accepted"),
    "hidden_vote": Mutation(
        "rule 1: a promise hides", "quorum/acceptor.cc", "group.accepted", "Ballot()", after="request.ballot, "),
    "minority": Mutation(
        "rule 1: a configuration is chosen without", "quorum/proposer.cc", "base_->majority()",
        "base_->majority() - 1"),
    "commit_alone": Mutation(
        "rule 2: replies do not wait", "quorum/in_sync_set.cc", "awaited.push_back(copy.member.copy)",
        "copy.stage == Stage::kMember ? void() : awaited.push_back(copy.member.copy)"),
    "commit_unsynced": Mutation(
        "rule 2: a record is committed before a member", "quorum/in_sync_set.cc",
        "std::min(durable[i], copy.report.durable[i])", "durable[i]"),
    "outsider_stands": Mutation(
        "rule 3: invalid proposal: the primary is not a member", "quorum/candidate.cc",
        "newest->HasMember(standing.self) && standing.whole", "true"),
    "election_removes": Mutation(
        "rule 3: an election changes more", "quorum/candidate.cc", "standing.self.node",
        "next.members.assign(1, standing.self), standing.self.node", after="next.primary = "),
    "two_changes": Mutation(
        "rule 3: a primary proposes two", "quorum/leader.cc", "proposed_ || saved_->ended",
        "saved_->ended || (proposed_ && (!consensus_->proposer() || !consensus_->proposer()->offered()))"),
    "unsaved_configuration": Mutation(
        "rule 4: a primary acts on", "quorum_wiring/quorum_group.cc", "saved", "configuration",
        after="leader_->OnSaved("),
    "unsaved_term": Mutation(
        "rule 4: flows name", "quorum_wiring/quorum_mode.cc", "saved->term",
        "group_.governed() ? group_.newest()->term : 0", after="in_force ? "),
    "replaced_leader": Mutation(
        "rule 4: a replaced primary", "quorum_wiring/quorum_group.cc", "leader_.reset()", "void()",
        after="if (!candidate_.Won(*configuration)) {\n    "),
    "early_removal": Mutation(
        "rule 5: replies skip", "quorum/leader.cc", "removals_",
        "removals_.empty() ? void() : in_sync_.OnSaved(consensus_->proposer() ? *consensus_->proposer()->wanted()"
        " : *saved_), removals_", after="return "),
    "below_minimum": Mutation(
        "rule 5: a removal leaves", "quorum/in_sync_set.cc", "replicas_left() <= min_replicas", "false"),
    "unfenced_addition": Mutation(
        "rule 6: a copy is proposed before every loop", "quorum/in_sync_set.cc", "Stage::kAdmitted", "Stage::kApplied",
        after="copy->stage = "),
    "unsynced_addition": Mutation(
        "rule 6: a copy is proposed before it has synced", "quorum/in_sync_set.cc",
        "Reaches(copy->report.durable, copy->goal)", "true", after="Stage::kSyncing && "),
    "forgotten_addition": Mutation(
        "rule 6: replies do not wait", "quorum/in_sync_set.cc", "Stage::kProposed", "Stage::kBehind",
        after="copy.stage = "),
    "any_copy_stands": Mutation(
        "rule 7: a node stands", "quorum/candidate.cc", "newest->HasMember(standing.self) && standing.whole",
        "standing.self.copy != 0 && std::ranges::count(newest->members, standing.self.node, &Member::node) != 0",
        kind=3),
    "same_copy_id": Mutation(
        "rule 7: a copy keeps its ID", "quorum_wiring/quorum_group.cc", "Mix(parts_.options->seed) | 1", "0"),
    "resumed_term": Mutation(
        "rule 8: a process leads", "quorum/candidate.cc", "now - gone_ms_ < turn.delay_ms",
        "stands && newest->primary == standing.self.node ? (term_ = newest->term) != 0"
        " : now < gone_ms_ + turn.delay_ms"),
    "old_primary_probe": Mutation(
        "rule 9: a replica answers", "quorum_wiring/read_probes.cc",
        "newest->primary != from.id() || newest->term != status.term", "false"),
    "earlier_probe": Mutation(
        "rule 9: an answer confirms a later read", "quorum_wiring/read_probes.cc", "answer.probe()",
        "answer.probe() + 1",
        after="answer.copy(), "),
    "serves_given": Mutation(
        "rule 10: the source gives", "quorum/slot_changes.cc", "given_", "std::vector<Transfer>()",
        after="transfers = "),
    "takes_ungiven": Mutation(
        "rule 10: the target takes", "quorum/slot_changes.cc", "theirs != nullptr && theirs->stage == Stage::kGiven",
        "source != nullptr && std::ranges::any_of(expected_, &Job::saved)"),
    "deletes_untaken": Mutation(
        "rule 10: the source deletes", "quorum/slot_changes.cc",
        "(slots & released).any() && (taken || !cluster_->HasNodes(transfer->peer_group))",
        "std::ranges::count(given_, transfer->id, &Transfer::id) == 0"),
    "discards_in_doubt": Mutation(
        "rule 10: the target discards", "quorum/slot_changes.cc", "aborted || ended", "true"),
    "bump_epoch": Mutation(
        "rule 11: BUMPEPOCH", "quorum_wiring/quorum_commands.cc", "std::holds_alternative<BumpEpochCommand>(command)",
        "false"),
    "key_migration": Mutation(
        "rule 11: key-by-key", "quorum_wiring/quorum_commands.cc", "c.kind == SetSlotKind::kStable", "true"),
    "plain_takeover": Mutation(
        "rule 11: TAKEOVER", "quorum_wiring/quorum_mode.cc", "!c.accept_data_loss", "false"),
    "same_generation": Mutation(
        "rule 11: a takeover", "quorum_wiring/quorum_failover.cc", "first.epoch", "first.version.generation",
        after="first.version = {", kind=7),
    "unverified": Mutation(
        "rule 13: a copy is verified", "quorum/copy_check.cc",
        "!goal_.empty() && std::ranges::equal(logs_, goal_, Includes)", "true"),
    "shortened_stands": Mutation(
        "rule 13: a candidate has less", "quorum_wiring/quorum_group.cc", "check_.may_stand()", "true",
        after="whole_ && ", kind=2),
    "restored_votes": Mutation(
        "rule 14: a restored voter", "quorum/acceptor.cc", "token_ != 0 && !group.admitted", "false", kind=2),
}
