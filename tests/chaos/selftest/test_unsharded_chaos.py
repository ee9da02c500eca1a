"""The unsharded topology passes in every commit mode, and the check of transactions across databases can fail."""

import pathlib
import re

import pytest

import campaign
from driver import chaos, local_fleet, rounds
from faults import catalogue
from judge import survival
from judge.atomicity import Span
from judge.history import Outcome, Verdict
from judge.promise import Gone
from needs import Need

SHORT = {"quorum": "pause-primary-alone unplug-group-alone mute-primary-alone kill-witness-and-primary shorten-primary",
         "replica": "kill-witness restore-primary",
         "disk": "flip-tail-primary", "memory": "kill-cluster", "no-aof": "sync-transfer-kill-primary"}


@pytest.mark.slow
@pytest.mark.parametrize("configuration", SHORT)
def test_a_short_campaign_passes(configuration: str, tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "%s --unsharded --timeout=2000 --only %s" % (configuration, SHORT[configuration]), 0)
    assert "0 of %d rounds failed" % len(SHORT[configuration].split()) in said


@pytest.mark.slow
def test_a_new_witness_votes_in_whichever_order_the_records_arrive(tmp_path: pathlib.Path) -> None:
    chaos(tmp_path, "--witness", "--loopback", "--calm=0", "--rate=400", "--rounds=6",
          "--only=wipe-witness-and-kill-primary")


def test_a_campaign_has_faults_of_witnesses_and_no_slot_migrations() -> None:
    needs = {need for name in campaign.faults_of("quorum", unsharded=True) for need in catalogue.FAULTS[name].needs}
    assert Need.WITNESS in needs and not needs & {Need.MOVE, Need.SHARDS}


@pytest.mark.slow
def test_planted_partial_writes_are_detected(tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, "--unsharded", "--short", "--rate=400", "--timeout=15000", "--only", "calm",
                 "plant-split-transaction", "plant-split-script", "plant-partial-read")
    for words in ("transaction: .* in database 7", "script: .* in database 7", "transaction: .* one read from"):
        assert re.search("detected: partial " + words, said), said


@pytest.mark.slow
@pytest.mark.parametrize("outcome", [Outcome.ACKNOWLEDGED, Outcome.UNKNOWN])
@pytest.mark.parametrize("final, partial", [([b"1;2;", b"1;2;"], False), ([b"2;", b"2;"], False), ([None, None], False),
                                            ([b"1;2;", b"2;"], True), ([None, b"1;"], True),
                                            ([b"1;2;", b"2;1;"], True)])
def test_only_the_loss_of_a_whole_write_is_excused(outcome: Outcome, final: list[bytes | None], partial: bool) -> None:
    span, verdict = Span("key", [(0, "a"), (1, "b")], "partial transaction"), Verdict()
    for now in (1, 2):
        span.begin(now).outcome = outcome
    span.judge(final, verdict)
    excusing = survival.unexplained(verdict, Gone.UNCOMMON)
    for found in (verdict.unexplained(may_lose=True, replicas_too=True), excusing):
        assert [one.kind for one in found] == ["partial transaction"] * partial


@pytest.mark.slow
@pytest.mark.parametrize("topology", ["--unsharded", "--witness"])
def test_a_running_cluster_keeps_its_keys_in_every_database(topology: str, tmp_path: pathlib.Path) -> None:
    with local_fleet(tmp_path, topology, "--loopback", "--write-commit=quorum", "--timeout=3000") as fleet:
        primary, = fleet.roles()
        primary.pipeline([words for number in range(16) for words in (("SELECT", number), ("SET", "theirs", number))])
        before = primary.call("DEBUG", "DIGEST")
        said = chaos(tmp_path, "--cluster=%s:%d" % fleet.nodes[-1].address, "--yes", "--short", "--rate=400")
        assert "unsharded" in said and "holds 16 keys" in said and "took over" in said
        assert primary.slots() and primary.call("DEBUG", "DIGEST") == before
