"""A cluster that the harness did not start: it asks first, and leaves the cluster as it found it."""

import os
import pathlib
import re
import shlex
import signal
from typing import Any, Iterator

import pytest

from ballast import at_owners
from driver import chaos, local_fleet, output, started
from errors import await_true
from fleet import Fleet
from node import Access
from targets.local_node import local

pytestmark = pytest.mark.slow

PASSWORD = "not-for-the-page"
QUICK = ("--calm=0", "--rate=600")


@pytest.fixture(scope="module")
def fleet(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """With a password, and with somebody's keys in most slots."""
    with local_fleet(tmp_path_factory.mktemp("fleet"), "--loopback") as made:
        at_owners(made, [("SET", "theirs:%d" % number, number) for number in range(20000)])
        for node in map(local, made.nodes):
            node.call("CONFIG", "SET", "requirepass", PASSWORD, "masterauth", PASSWORD)
            node.setup.directives.update(requirepass=PASSWORD, masterauth=PASSWORD)
            node.access = Access((PASSWORD,))
        yield made


@pytest.fixture(autouse=True)
def left_as_it_was(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    def state() -> list[Any]:
        return [(node, node.myself(), node.call("DEBUG", "DIGEST"), node.call("FUNCTION", "LIST"))
                for node in fleet.roles()]
    monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)
    before = state()
    yield
    await_true(lambda: state() == before, 15, "roles, slots, keys or functions have changed")


def target(fleet: Fleet) -> str:
    return "--cluster=%s:%d" % fleet.nodes[0].address


def answered(folder: pathlib.Path, answer: bytes, *words: str, code: int) -> str:
    keyboard, terminal = os.openpty()
    with open(keyboard, "wb", 0) as keys, open(terminal, "rb"), started(folder, *words, stdin=terminal) as run:
        keys.write(answer)
        return output(run, code)


def test_nothing_is_written_without_consent(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    def loads() -> list[str]:
        return [node.info("commandstats").get("cmdstat_" + name, "") for node in fleet.roles()
                for name in ("function|load", "set")]
    before = loads()
    assert any(before)
    said = chaos(tmp_path, target(fleet), code=2)
    assert "holds 20000 keys" in said and "Sends CLUSTER FAILOVER" in said and "or --yes" in said
    assert "not possible without control of the processes" in said and "Kills" not in said
    assert "slots move with your keys" in said and "Moves slots" not in said
    assert "nothing was done" in answered(tmp_path, b"\n", target(fleet), code=2)
    assert loads() == before


def test_what_cannot_be_done_is_refused(fleet: Fleet, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "kill-primary needs control" in chaos(tmp_path, target(fleet), "--yes", "--only=kill-primary", code=2)
    monkeypatch.delenv("REDISCLI_AUTH")
    assert "REDISCLI_AUTH" in chaos(tmp_path, target(fleet), "--yes", code=2)


def test_roles_keys_and_functions_are_restored(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    said = answered(tmp_path, b"yes\n", target(fleet), *QUICK, "--only", "failover-by-hand", code=0)
    assert "took over" in said and PASSWORD not in said + (tmp_path / "chaos.html").read_text()


def test_ctrl_c_brings_slots_back(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    before = fleet.owners()
    with started(tmp_path, target(fleet), *QUICK, "--yes", "--only=move-key-by-key", "--rounds=99",
                 "--prefix=mine:") as run:
        await_true(lambda: fleet.owners() != before, 60, "no slot moves")
        os.killpg(run.pid, signal.SIGSTOP)
        written = {key[:5] for node in fleet.roles() for key in node.call("KEYS", "[^t]*")}
        os.killpg(run.pid, signal.SIGINT)
        os.killpg(run.pid, signal.SIGCONT)
        assert run.stdout and "interrupted: cleaning up\n" in run.stdout
        os.killpg(run.pid, signal.SIGINT)  # an impatient user
        output(run, 130)
    assert written == {b"mine:"}
    assert "Chaos run: interrupted" in (tmp_path / "chaos.html").read_text()


def test_the_keys_of_a_killed_run_are_deleted_later(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    """The prefix is not a pattern, and a replica that is down does not prevent it."""
    with started(tmp_path, target(fleet), "--yes", "--only=calm", "--calm=300", "--rate=100", "--prefix=[*") as run:
        await_true(lambda: all(node.call("KEYS", "[^t]*") for node in fleet.roles()), 60, "no key is written")
        run.kill()
        advice = re.search(r"delete them with (.*)\.", run.communicate()[0])
    assert advice
    replica = fleet.nodes[-1]
    replica.end(clean=False)
    replica.await_end(clean=False)
    try:
        assert "nothing was done" in chaos(tmp_path, target(fleet), *shlex.split(advice[1]), code=2)
        assert re.search("Deleted [1-9]", chaos(tmp_path, target(fleet), "--yes", *shlex.split(advice[1])))
    finally:
        replica.start()
        fleet.await_well()


def test_a_missing_permission_is_a_failure_of_the_harness(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    for node in fleet.nodes:
        node.call("ACL", "SETUSER", "limited", "on", ">" + PASSWORD, "~skein-chaos:*", "+@all")
    words = (target(fleet), *QUICK, "--yes", "--only=calm", "--user=limited")
    chaos(tmp_path, *words)  # It needs no access to other keys.
    for node in fleet.nodes:
        node.call("ACL", "SETUSER", "limited", "-append")
    said = chaos(tmp_path, *words, code=2)
    assert "check its permissions" in said and "The harness failed" in said


def test_a_cluster_near_maxmemory_is_refused(fleet: Fleet, tmp_path: pathlib.Path) -> None:
    node = fleet.nodes[1]
    node.call("CONFIG", "SET", "maxmemory", int(node.info("memory")["used_memory"]) + (20 << 20))
    try:
        assert "could evict your keys" in chaos(tmp_path, target(fleet), "--yes", code=2)
    finally:
        node.call("CONFIG", "SET", "maxmemory", 0)
