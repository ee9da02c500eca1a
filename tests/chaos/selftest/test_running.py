"""A cluster that the harness did not start: it asks first, and leaves the cluster as it found it."""

import os
import pathlib
import signal
from typing import Any, Iterator

import pytest

from ballast import at_owners
from driver import chaos, local_fleet, output, started
from errors import await_true
from fleet import Fleet
from node import Access
from targets.local_node import local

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
    assert "holds 20000 keys" in said and "Sends CLUSTER FAILOVER" in said and "no --yes" in said
    assert "not possible without control of the processes" in said and "Kills" not in said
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
