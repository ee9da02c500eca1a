"""write-commit quorum passes the campaign, and the campaign finds what other configurations lose."""

import pathlib
import re

import pytest

import campaign
import options
import peers
import resp
from driver import chaos, local_fleet, rounds
from faults import catalogue, mixes
from fleet import why_not_in_sync
from judge.history import Outcome
from node import Row
from record import Run
from router import outcome_of
from trials import Trials

pytestmark = pytest.mark.slow


def test_quorum_loses_nothing_in_a_short_campaign(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "quorum --rounds=8 --jobs=2 --timeout=2000 --only cut-link-and-kill-primary "
                  "pause-primary-alone unplug-group-alone wipe-primary-and-another mute-primary-and-another "
                  "kill-replica-alone move-and-another switch-quorum", 0)
    assert re.search(r"^quorum: 8 rounds, 0 with lost writes, 0 of [1-9]\d* .* 0 of [1-9]\d* reads stale", said, re.M)
    assert not list(tmp_path.glob("skein-chaos-*"))


def test_quorum_in_memory_loses_nothing_in_a_short_campaign(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "quorum-memory --jobs=2 --timeout=2000 --only restarts kill-primary-and-another "
                  "pause-primary-alone move-and-another switch-quorum stall-records-pause-primary", 0)
    assert re.search(r"^quorum-memory: 8 rounds, 0 with lost writes, 0 of [1-9]\d* .* 0 of [1-9]\d* reads", said, re.M)


def test_a_cache_that_starts_empty_counts_as_a_loss(tmp_path: pathlib.Path) -> None:
    words = [*campaign.COMMON, "--loopback", "--write-commit=quorum-memory", "--set=cluster-replace-lost-shards=yes"]
    with local_fleet(tmp_path, *words) as fleet:
        fleet.offer_clients(linearizable=True)
        fleet.survey()
        fault = catalogue.FAULTS["kill-pair"]
        assert not all(map(fleet.can, fault.needs))
        trial = Trials(fleet, options.parse(words), "cache:", Run(), thorough=False).run(fault, 1)
        assert trial.findings and trial.verdict and trial.verdict.lost


def test_the_memory_campaign_never_restarts_the_last_copy(tmp_path: pathlib.Path) -> None:
    for unsharded in (False, True):
        faults = set(campaign.faults_of("quorum-memory", unsharded))
        assert {"switch-quorum", "switch-and-unplug", "kill-primary-and-another", "closed-port-replica"} <= faults
        assert not {"unplug-group-alone", "cut-link-and-kill-primary", "stall-acks-kill-primary"} & faults
    assert "unplug-group" not in mixes.choices(mixes.RESTARTS, second=False)
    assert mixes.choices(mixes.RESTARTS, second=True) == [
        "pause-primary", "pause-replica", "mute-primary", "deafen-primary", "cut-link", "clock-jump", "failover"]
    assert "may restart the last in-sync copy" in rounds(tmp_path, "quorum-memory --only kill-cluster", 2)


def test_every_shard_serves_during_partial_failures(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "quorum --jobs=2 --timeout=2000 --set=cluster-quorum-timeout=800 --only partial", 0)
    assert re.search(r"^quorum: 1\d rounds, 0 with lost writes, 0 of [1-9]\d* .* 0 of [1-9]\d* reads stale", said, re.M)


def test_a_shard_that_stays_down_misses_the_deadline(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "quorum --rounds=1 --replicas=1 --set=cluster-replica-no-failover=yes "
                  "--only hung-syncs-primary", 1)
    assert re.search(r"the shard of node-\d accepts no writes for \d+ s during a single fault", said), said


def test_quorum_is_switched_on_and_off_under_load(tmp_path: pathlib.Path) -> None:
    assert "switched to quorum" in chaos(tmp_path, "--linearizable", "--short", "--rate=300", "--only=switch-quorum")


def test_write_commit_replica_loses_what_a_primary_acknowledges_alone(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "replica --rounds=1 --replicas=1 --only cut-link-and-kill-primary", 1)
    assert "replica: 1 rounds, 1 with lost writes" in said and "0 rounds with other failures" in said, said


@pytest.mark.parametrize("server", ["replica", "redis"])
@pytest.mark.parametrize("fsync, losing", [("always", 0), ("no", 1)])
def test_a_power_loss_takes_exactly_what_is_not_synced(server: str, fsync: str, losing: int,
                                                       tmp_path: pathlib.Path) -> None:
    line = "%s --fsync=%s --rounds=1 --replicas=1 --timeout=3000 --only unplug-group-alone" % (server, fsync)
    said = rounds(tmp_path, line, losing)
    assert "1 rounds, %d with lost writes" % losing in said and re.search(r"lost power and [1-9]\d* bytes", said), said


@pytest.mark.extras
def test_a_pinned_reader_finds_the_stale_reads_of_a_primary_that_wakes_up(tmp_path: pathlib.Path) -> None:
    """Redis answers its clients or hears of its successor first, so it may take several rounds."""
    words = [*campaign.COMMON, "--node=" + peers.redis(), "--loopback"]
    with local_fleet(tmp_path, *words) as fleet:
        fleet.offer_clients(linearizable=True)
        fleet.survey()
        trials = Trials(fleet, options.parse(words), "pinned:", Run(), thorough=False)
        assert any(finding.kind == "stale read" and finding.key.endswith("shared") for seed in range(10)
                   for finding in trials.run(catalogue.FAULTS["pause-primary-alone"], seed).findings)


def test_a_campaign_that_cannot_run_is_no_verdict(tmp_path: pathlib.Path) -> None:
    assert "not a program" in rounds(tmp_path, "quorum --node=/no/such --jobs=2", 2)
    assert "do not work in a campaign" in rounds(tmp_path, "quorum --suite=failover", 2)
    assert not list(tmp_path.iterdir())


def test_every_fault_runs_with_one_and_two_replicas_and_a_seed_repeats_its_round() -> None:
    faults = campaign.faults_of("quorum")
    planned = campaign.schedule(faults, range(5, 5 + 2 * len(faults)), None)
    assert {(one.fault, one.replicas) for one in planned} == {(name, count) for name in faults for count in (1, 2)}
    assert all(campaign.schedule(faults, range(one.seed, one.seed + 1), None) == [one] for one in planned)


@pytest.mark.parametrize("text, outcome", [("INDOUBT x", Outcome.UNKNOWN), ("UNBLOCKED x", Outcome.REFUSED),
                                           ("MISCONF x", Outcome.REFUSED), ("MOVED 1 a:1", Outcome.REFUSED)])
def test_only_indoubt_leaves_a_write_open(text: str, outcome: Outcome) -> None:
    assert outcome_of(resp.Error(text)) == outcome


@pytest.mark.parametrize("me", "pr")
@pytest.mark.parametrize("state, copies, stopped, quorum, words", [
    ("on", "r,p", "", True, ""), ("off", "", "", False, ""), ("starting", "p,r", "", True, "is starting"),
    ("stopping", "p,r", "", False, "is stopping"), ("on", "p", "", True, "not the 2 nodes"),
    ("on", "p,gone", "", True, "not the 2 nodes"), ("on", "p,r", "why", True, "stopped: why")])
def test_health_needs_the_mode_and_all_copies(me: str, state: str, copies: str, stopped: str, quorum: bool,
                                              words: str) -> None:
    view = {row.id: row for row in map(Row.parse, ["p a:1@2 master - 0 0 1 connected 0-9",
                                                   "r b:1@2 slave p 0 0 1 connected",
                                                   "o c:1@2 master - 0 0 2 connected 10-16383"])}
    why = why_not_in_sync({"cluster_quorum_state": state, "cluster_quorum_in_sync_nodes": copies,
                           "cluster_quorum_stopped": stopped}, view[me], view, quorum)
    assert words in why and bool(why) == bool(words)
