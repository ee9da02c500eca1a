"""Every commit mode passes some recovery faults, and a round fails if it loses keys, stays down or misses its fault."""

import contextlib
import pathlib
import tempfile
from typing import Callable

import pytest

import campaign
import options
from advice import Operator
from driver import rounds
from faults import catalogue
from faults.recovery import full_syncs
from faults.recovery.common import recovery_fault
from rounds import Job, Round
from scene import Scene

pytestmark = pytest.mark.slow

Play = Callable[[Callable[[Scene], str]], str]
SHORT = {"quorum": "sync-one-shard-kill-primary flip-tail-primary shorten-primary restore-voters kill-and-move-cluster",
         "replica": "sync-last-frame-kill-primary lose-majority",
         "disk": "sync-load-kill-replica flip-file-primary",
         "memory": "stop-cluster restore-primary",
         "no-aof": "sync-transfer-kill-primary shorten-replica"}


@pytest.mark.parametrize("configuration", SHORT)
def test_a_short_campaign_passes(configuration: str, tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "%s --jobs=2 --timeout=2000 --only %s" % (configuration, SHORT[configuration]), 0)
    assert "0 of %d rounds failed" % len(SHORT[configuration].split()) in said
    assert not list(tmp_path.glob("skein-chaos-*"))


@pytest.mark.parametrize("configuration", ["memory", "quorum"])
def test_stalled_flows_lose_no_confirmed_write(configuration: str, tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, configuration + " --jobs=2 --timeout=2000 --replicas=2 --only stall-records-alone "
                  "stall-records-kill-primary stall-records-pause-primary stall-acks-kill-primary", 0)
    assert "0 of 4 rounds failed" in said


@pytest.fixture(name="play")
def play_fixture(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Play:
    """Runs a function as a recovery round that must fail, and returns the findings."""
    def play(act: Callable[[Scene], str]) -> str:
        monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
        for table in (catalogue.FAULTS, catalogue.RECOVERY):
            monkeypatch.setitem(table, "planted", recovery_fault("planted", "", act))
        with contextlib.closing(Job(options.parse([*campaign.COMMON, "--primaries=1", "--timeout=3000"]))) as job:
            result = job.run(Round(1, "planted", 2))
        assert result.findings[0] in pathlib.Path(result.logs, "events.log").read_text("utf-8")
        return "\n".join(result.findings)
    return play


def test_one_lost_common_key_fails_a_round(play: Play) -> None:
    def act(scene: Scene) -> str:
        primary = scene.primary()
        primary.call("DEL", scene.ledger.write_common(primary)[-1])
        return Operator(scene).recover()
    assert play(act).startswith("common key lost")


def test_a_round_that_does_not_recover_fails(play: Play) -> None:
    def act(scene: Scene) -> str:
        scene.fleet.patience = 1
        full_syncs.disconnect(scene, scene.pair()[1])
        return Operator(scene).recover()
    assert "is not replicating from its primary" in play(act)


def test_a_round_without_its_full_synchronization_fails(play: Play, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without the rewrite, the replicas continue from the AOF."""
    monkeypatch.setattr(full_syncs, "rewrite", lambda scene, node: setattr(scene.fleet, "patience", 2))
    assert "does not reach its phase" in play(catalogue.FAULTS["sync-start-kill-primary"].act)


def test_a_round_without_its_stall_fails(play: Play, monkeypatch: pytest.MonkeyPatch) -> None:
    def act(scene: Scene) -> str:
        monkeypatch.setattr(scene.fleet.net, "stall", lambda stalls: setattr(scene.fleet, "patience", 1))
        return catalogue.FAULTS["stall-records-alone"].act(scene)
    assert "the flows do not stall" in play(act)


@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_a_round_fails_if_wait_counts_a_stalled_replica(mode: str, play: Play, monkeypatch: pytest.MonkeyPatch) -> None:
    """The relay only pretends to stall the flows, so every replica confirms every write."""
    def act(scene: Scene) -> str:
        assert scene.fleet.quorum == (mode == "quorum")
        monkeypatch.setattr(scene.fleet.net, "stall", lambda stalls: None)
        monkeypatch.setattr(scene.fleet.net, "has_stalled", lambda stalls: True)
        monkeypatch.setattr(scene.random, "random", lambda: 0.9)  # Half of the quorum rounds would not write.
        return catalogue.FAULTS["stall-records-alone"].act(scene)
    monkeypatch.setattr(campaign, "COMMON", [*campaign.COMMON, "--write-commit=" + mode])
    assert "counts 2 replicas for writes to storage shard 0, but only 1 can confirm" in play(act)
