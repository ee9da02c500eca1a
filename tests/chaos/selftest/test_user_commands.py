"""--cluster with the user's commands for faults. Here they ask the test, which owns the nodes and their network."""

import os
import pathlib
import shlex
import shutil
import signal
import socketserver
import sys
import threading
from typing import Callable, Iterator

import pytest

from clients import KEYS, WRITERS
from driver import chaos, local_fleet, output, started
from errors import await_true
from fleet import Fleet
from judge.bounds import OLD_WRITE_LOST
from needs import Need
from node import Node
from targets import namespaces, user_commands
from targets.local_node import local

pytestmark = pytest.mark.slow

SEND = ("import socket, sys; s = socket.create_connection(('127.0.0.1', %d));"
        "s.sendall(' '.join(sys.argv[1:]).encode() + b'\\n'); sys.exit(s.recv(2) != b'ok')")


class Site(socketserver.TCPServer):
    def __init__(self, fleet: Fleet) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.fleet = fleet
        self.done: list[str] = []
        self.before_start: Callable[[Node], None] = lambda node: None

    def command(self, action: str) -> str:
        return "%s %s $NODE_ID $NODE_HOST:$NODE_PORT@$NODE_BUS_PORT $PEER_HOSTS" % (
            shlex.join([sys.executable, "-S", "-c", SEND % self.server_address[1]]), action)

    def options(self, **commands: str) -> list[str]:
        return ["--cluster=%s:%d" % self.fleet.nodes[0].address, "--calm=0", "--rate=200", *(
            "--%s-command=%s" % (action, commands.get(action, self.command(action)))
            for action in user_commands.ACTIONS)]


class Handler(socketserver.StreamRequestHandler):
    server: Site

    def handle(self) -> None:
        action, name, address, *peers = self.rfile.readline().decode().split()
        fleet = self.server.fleet
        node, = (node for node in fleet.nodes if node.id == name)
        assert address == "%s:7000@17000" % node.announced
        assert set(peers) == {other.announced for other in fleet.others(node)}
        if action in ("kill", "stop"):
            node.end(action == "stop")
            node.await_end(action == "stop")
        elif action == "start":
            self.server.before_start(node)
            node.start()
        elif action in ("pause", "resume"):
            node.freeze(action == "pause")
        elif action == "isolate":
            fleet.net.isolate(node, fleet.others(node))
        else:
            fleet.net.heal()
        self.server.done.append(action)
        self.wfile.write(b"ok")


@pytest.fixture(scope="module")
def fleet(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    with local_fleet(tmp_path_factory.mktemp("fleet"), "--timeout=3000",
                     "--namespaces" if namespaces.possible() else "--loopback") as made:
        yield made


@pytest.fixture
def site(fleet: Fleet) -> Iterator[Site]:
    """Every run must leave the cluster healthy and empty, with the same primaries."""
    roles = fleet.roles()
    with Site(fleet) as made:
        threading.Thread(target=made.serve_forever, daemon=True).start()
        yield made
        made.shutdown()
    fleet.await_well()
    assert fleet.roles() == roles and not any(node.key_counts() for node in roles)


def test_the_plan_shows_the_commands_and_runs_none(site: Site, tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, *site.options(), code=2)
    assert "To kill a node, it runs: " + site.command("kill") in said and "Kills a primary" in said
    assert not site.done


@pytest.mark.parametrize("fault, actions", [
    ("kill-primary", "kill start"), ("terminate-primary", "stop start"), ("kill-pair", "kill kill start start"),
    ("stop-primary", "pause resume"),
    pytest.param("cut-primary-off", "isolate reconnect", marks=pytest.mark.extras)])
def test_the_commands_cause_the_fault(site: Site, tmp_path: pathlib.Path, fault: str, actions: str) -> None:
    if "isolate" in actions and not site.fleet.can(Need.CUT):
        pytest.skip("network namespaces need root")
    assert chaos(tmp_path, *site.options(), "--yes", "--only", fault).endswith("1 passed, 0 failed\n")
    assert site.done == actions.split()


@pytest.mark.parametrize("fault, damage", [("kill-everything", "none"), ("kill-everything", "no data"),
                                           ("kill-pair", "no data"), ("kill-everything", "older files"),
                                           ("kill-everything", "files from the calm")])
def test_servers_that_lose_synced_writes_fail(fault: str, damage: str, tmp_path: pathlib.Path) -> None:
    """With appendfsync everysec, these faults may lose recent writes."""
    (tmp_path / "fleet").mkdir()
    with local_fleet(tmp_path / "fleet", "--timeout=3000", "--fsync=everysec", "--loopback") as own, Site(own) as site:
        def harm(node: Node) -> None:
            if damage != "none":
                local(node).delete_data()
            if "files" in damage:
                shutil.copytree(tmp_path / node.id, local(node).folder / "appendonlydir")

        def copy_files() -> None:
            for node in own.nodes:
                node.freeze(True)
                shutil.copytree(local(node).folder / "appendonlydir", tmp_path / node.id)
                node.freeze(False)

        def copy_files_under_load() -> None:
            """The copy has several writes to each key, and the nodes go on syncing for the rest of the calm."""
            def changes() -> int:
                return sum(int(node.info("persistence")["rdb_changes_since_last_save"]) for node in own.roles())
            await_true(lambda: changes() >= 10 * WRITERS * KEYS, 60, "the load does not begin")
            copy_files()

        calm = 10 if damage == "files from the calm" else 0
        if calm:
            threading.Thread(target=copy_files_under_load, daemon=True).start()
        else:
            copy_files()
        for node in own.nodes:
            node.call("ACL", "SETUSER", "default", "-function")  # The loss of the library would give it away.
        site.before_start = harm
        threading.Thread(target=site.serve_forever, daemon=True).start()
        said = chaos(tmp_path, *site.options(), "--yes", "--only", fault, "--calm=%d" % calm,
                     code=int(damage != "none"))
        site.shutdown()
    assert (OLD_WRITE_LOST in said) == (damage != "none"), said


@pytest.mark.parametrize("fault, commands, words", [
    ("kill-pair", {"kill": "echo no access; exit 7"}, "exited with code 7\nno access"),
    ("kill-primary", {"kill": "sleep 600"}, "did not finish within --command-timeout"),
    ("kill-primary", {"kill": "true"}, "the node is still running"),
    ("stop-primary", {"pause": "true", "resume": "true"}, "the node still replies"),
    ("cut-primary-off", {"isolate": "true", "reconnect": "true"}, "other nodes still reach the node")])
def test_a_bad_command_is_a_failure_of_the_harness(site: Site, tmp_path: pathlib.Path, fault: str,
                                                   commands: dict[str, str], words: str) -> None:
    said = chaos(tmp_path, *site.options(**commands), "--yes", "--command-timeout=2", "--only", fault, code=2)
    assert words in said and said.endswith("0 passed, 0 failed, incomplete\n"), said
    assert "The harness failed" in (tmp_path / "chaos.html").read_text()


def test_an_automatic_restart_is_a_failure_of_the_harness(site: Site, tmp_path: pathlib.Path) -> None:
    restart = "%s && %s" % (site.command("kill"), site.command("start"))
    said = chaos(tmp_path, *site.options(kill=restart), "--yes", "--only=kill-a-few", code=2)
    assert "must prevent an automatic restart" in said


def test_ctrl_c_starts_the_killed_node(site: Site, tmp_path: pathlib.Path) -> None:
    with started(tmp_path, *site.options(), "--yes", "--only=kill-primary", "--rounds=99") as run:
        await_true(lambda: site.done, 60, "no node is killed")
        os.killpg(run.pid, signal.SIGINT)
        output(run, 130)
    assert all(local(node).pid for node in site.fleet.nodes)


@pytest.mark.parametrize("fault, during, stop, actions", [
    ("kill-replica", "kill", signal.SIGTERM, "kill start"), ("kill-replica", "start", signal.SIGINT, "kill start"),
    ("stop-primary", "pause", signal.SIGHUP, "pause resume")])
def test_a_command_runs_once_despite_a_signal(site: Site, tmp_path: pathlib.Path, fault: str, during: str, stop: int,
                                              actions: str) -> None:
    calls = tmp_path / "calls"
    slow = "echo >>%s; sleep 0.5; kill -%d $PPID; sleep 1; %s" % (calls, stop, site.command(during))
    chaos(tmp_path, *site.options(**{during: slow}), "--yes", "--only", fault, code=130)
    assert calls.read_text() == "\n" and site.done == actions.split()


def test_ctrl_c_also_ends_the_reader_of_the_output(site: Site, tmp_path: pathlib.Path) -> None:
    """As in `skein-chaos | tee log`."""
    with started(tmp_path, *site.options(), "--yes", "--only=stop-primary",
                 before=["env", "-uPYTHONUNBUFFERED"]) as run:
        await_true(lambda: site.done, 60, "no node is paused")
        assert run.stdout
        run.stdout.close()
        os.killpg(run.pid, signal.SIGINT)
        assert run.wait(400) == 130
    assert site.done == ["pause", "resume"] and "interrupted" in (tmp_path / "chaos.html").read_text()
