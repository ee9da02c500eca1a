"""A failure of the harness is not reported as a failure of the cluster, and does not hide one."""

import contextlib
import os
import pathlib
import signal
import tempfile
import time
from typing import Iterator

import pytest

import campaign
import options
import resp
import watchdog
from attribution import Attribution
from ballast import Ballast
from driver import local_fleet, output, started
from errors import CannotRun, await_true
from faults import catalogue
from faults.fault import Act, Fault
from fleet import Fleet
from judge.history import Finding
from node import Node
from packages import package_chaos
from record import Trial
from rounds import Job, Round
from targets import tool

pytestmark = pytest.mark.slow


@pytest.fixture
def fleet(tmp_path: pathlib.Path) -> Iterator[Fleet]:
    with local_fleet(tmp_path, "--loopback", "--primaries=1", "--replicas=0") as made:
        yield made


def calm(node: Node, seconds: float) -> list[str]:
    return ["--cluster=%s:%d" % node.address, "--yes", "--only=calm", "--rate=400", "--calm=%g" % seconds]


def await_load(node: Node) -> None:
    await_true(lambda: node.call("DBSIZE") > 100, 60, "no key is written")


@pytest.mark.core
def test_the_packaged_files_suffice(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    package_chaos.write(tmp_path / "share", tmp_path)
    said = tool.run("env", "-i", tmp_path / "share/chaos/skein-chaos", *calm(fleet.nodes[0], 0),
                    "--page", tmp_path / "chaos.html")
    assert said.endswith("1 passed, 0 failed\n") and not fleet.nodes[0].key_counts()


def test_a_lack_of_file_descriptors(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    with started(tmp_path, *calm(fleet.nodes[0], 0), before=["prlimit", "--nofile=7"]) as run:
        said = output(run, 2)
    assert "Too many open files" in said and "The harness failed" in said and not fleet.nodes[0].key_counts()


@pytest.mark.parametrize("cause, code, words", [("loss", 1, "The cluster failed."), ("eviction", 2, "evicted keys"),
                                                ("suspension", 2, "the harness was suspended")])
def test_missing_keys(fleet: Fleet, tmp_path: pathlib.Path, cause: str, code: int, words: str) -> None:
    node = fleet.nodes[0]
    with started(tmp_path, *calm(node, 3)) as run:
        await_load(node)
        if cause == "eviction":
            limit = int(node.info("memory")["used_memory"]) + (8 << 20)
            node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", limit)
            node.pipeline([("SET", number, bytes(20000)) for number in range(1000)])
            node.pipeline([("DEL", number) for number in range(1000)])
        else:
            node.call("FLUSHALL")
        if cause == "suspension":
            os.killpg(run.pid, signal.SIGSTOP)
            time.sleep(watchdog.STALL_SECONDS + 1)
            os.killpg(run.pid, signal.SIGCONT)
        assert words in output(run, code)
    assert words in (tmp_path / "chaos.html").read_text() and not node.key_counts()


def test_overload_excuses_a_timeout_but_no_loss(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> None:
    trial = Trial("calm", 1, findings=[Finding("aborted", "", "timeout"), Finding("lost", "key", "")])
    Attribution(fleet, trial).check(nodes_down=False)
    monkeypatch.setattr(watchdog.WATCHDOG, "_delays", [0.3])
    with pytest.raises(CannotRun, match="(?s)overloaded.*aborted: timeout"):
        Attribution(fleet, trial).check(nodes_down=False)
    assert [one.kind for one in trial.findings] == ["lost"] and trial.outcome == "failed"


@pytest.mark.parametrize("act, words", [(lambda scene: int("x"), "internal error"),
                                        (lambda scene: open("/no/such/file"), "No such file")])
def test_an_error_in_a_fault_leaves_its_round_incomplete(act: Act, words: str, tmp_path: pathlib.Path,
                                                         monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setitem(catalogue.FAULTS, "broken", Fault("broken", "", "", act, ()))
    with contextlib.closing(Job(options.parse([*campaign.COMMON, "--primaries=1", "--only=calm"]))) as job:
        result = job.run(Round(1, "broken", 1))
    assert words in result.error and not result.findings


def test_refused_writes_of_idle_keys_are_no_findings(fleet: Fleet) -> None:
    node, ballast = fleet.nodes[0], Ballast(fleet, "test:")
    ballast.fill_anywhere(node, 20)
    node.call("CONFIG", "SET", "min-replicas-to-write", 1)
    with pytest.raises(resp.Error, match="NOREPLICAS"):
        ballast.fill_anywhere(node, 20)
    with pytest.raises(resp.Error, match="NOREPLICAS"):
        ballast.thin(node)
    node.call("CONFIG", "SET", "min-replicas-to-write", 0)
    assert ballast.check(may_lose=False) == []
    node.call("DEL", ballast.keys[1])
    assert [finding.kind for finding in ballast.check(may_lose=False)] == ["idle key lost"]
