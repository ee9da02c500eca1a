"""skein-admin restart and CLUSTER PLAN-RESTART. bus/restarts has the tests of how many rounds large clusters take."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import harness, quorum, stops
from support.admin_tool import admin, admin_json, at
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
SETTINGS = {"cluster_node_timeout": quorum.SAFE_NODE_TIMEOUT, "client_loops": 1, "storage_shards": 1}
KEYS = ("{b}set", "{c}set", "{d}set", "{a}set")  # one in each quarter of the slots


@contextlib.contextmanager
def writing(nodes: list[harness.Node]) -> Iterator[Callable[[], None]]:
    """Yields a function that waits for new writes to all shards. In the end, none that was acknowledged is missing."""
    written: dict[str, list[bytes]] = {key: [] for key in KEYS}
    stop = threading.Event()

    def write() -> None:
        while not stop.wait(0.02):
            for key, members in written.items():
                member = b"%d" % len(members)
                if stops.ask(nodes, "SADD", key, member) is not None:
                    members.append(member)

    def await_writes() -> None:
        goals = {key: len(written[key]) + 2 for key in KEYS}  # the first may have begun earlier
        await_that(lambda: all(len(written[key]) >= goals[key] for key in KEYS), lambda: quorum.logs(nodes))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield await_writes
        finally:
            stop.set()
            writer.result()
    await_that(lambda: all(set(written[key]) <= set(stops.ask(nodes, "SMEMBERS", key) or ()) for key in KEYS),
               "acknowledged writes are missing")


def restart(nodes: list[harness.Node], while_down: Callable[[], None], *words: str) -> list[list[str]]:
    """Returns the rounds. The program only prints the addresses, so the tool must wait for the restarts by itself."""
    command = [harness.admin_binary(), "restart", at(nodes[0]), "--exec=echo", "--json", "--timeout=120", *words]
    by_address = {"%s:%d" % (node.announced, node.port): node for node in nodes}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tool:
        assert tool.stdout and tool.stderr
        try:
            for line in tool.stderr:
                assert set(line.split()) <= set(by_address), line
                batch = [by_address[address] for address in line.split()]
                for node in batch:
                    node.process.terminate()
                assert not any(node.wait() for node in batch)
                while_down()
                for node in batch:
                    node.binary = harness.BINARY
                    node.launch()
            result = json.load(tool.stdout)
            assert tool.wait() == 0 and result["pending"] == []
            return list(result["rounds"])
        finally:
            tool.kill()


@pytest.mark.parametrize("mode, binary", [
    ("replica", None), ("quorum", None),
    pytest.param("quorum", PREVIOUS, id="upgrade", marks=[
        pytest.mark.upgrade,
        pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")])])
def test_all_shards_take_writes_while_a_batch_is_down(make_node: MakeNode, mode: str, binary: str | None) -> None:
    nodes = stops.form(make_node, mode, "PPPP0123", binary=binary, **SETTINGS)
    with writing(nodes) as await_writes:
        rounds = restart(nodes, await_writes)
    assert sorted(sum(rounds, [])) == sorted(map(at, nodes))
    assert len(rounds[0]) == 1 and len(rounds) < len(nodes), rounds


def test_a_replica_that_is_never_promoted_does_not_hold_up_a_restart(make_node: MakeNode) -> None:
    primary, replica, distant = nodes = quorum.form(make_node, 1, 2, 0, write_commit="default", **SETTINGS)
    distant.directives["cluster_replica_no_failover"] = "yes"
    distant.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    quorum.await_in_sync(primary, replica)
    assert sorted(sum(restart(nodes, lambda: None), [])) == sorted(map(at, nodes))


def test_a_zone_restarts_within_the_batch_size(make_node: MakeNode) -> None:
    nodes = stops.form(make_node, "replica", "PPP012", "123444", **SETTINGS)
    for node in nodes:
        node.call("CONFIG", "RESETSTAT")
    rounds = restart(nodes, lambda: None, "zone-4", "--batch-size=1")
    assert sorted(rounds) == sorted(["127.0.0.14:%d" % node.port] for node in nodes[3:])
    for node in nodes[1:3]:
        asked = node.info("commandstats")
        assert "cmdstat_cluster|info" in asked and not {"cmdstat_cluster|nodes", "cmdstat_cluster|links"} & set(asked)


def test_refusals_and_failures(make_node: MakeNode) -> None:
    primary, alone, _, replica = nodes = stops.form(make_node, "memory", "PPP0", **SETTINGS)
    ids = [node.node_id() for node in nodes]
    await_that(lambda: primary.call("CLUSTER", "PLAN-RESTART", 0, "unknown", *ids) == [ids[3].encode()])
    for words in ((-1, ids[0]), ("all", ids[0]), (0, *16385 * ["x"])):
        with pytest.raises(resp.Error, match="not an integer|Too many"):
            primary.call("CLUSTER", "PLAN-RESTART", *words)
    assert stops.can_stop(primary, *2000 * [replica])

    begin = ("restart", at(primary))
    assert "4 nodes, beginning with " + at(replica) in admin(*begin, "--dry-run", "--exec=false", "--timeout=60")
    assert at(alone) + " has no replica" in admin(*begin, "--dry-run", "--timeout=60")
    assert "--exec PROGRAM" in admin(*begin, code=2)
    assert "no node has" in admin(*begin, "nowhere", "--exec=false", code=2)
    assert "cannot run" in admin(*begin, "--dry-run", "--exec", primary.folder / "absent", code=2)
    failed = admin_json(*begin, "--exec=false", code=1)
    assert failed == {"rounds": [[at(replica)]], "pending": sorted(map(at, nodes)), "error": "false exited with code 1"}
    assert at(replica) + " has not restarted" in admin(*begin, "--exec=true", "--timeout=2", code=1)
    assert "no synchronized copy" in admin(*begin, at(alone), "--exec=false", "--timeout=2", code=1)
    replica.kill()
    assert "gave up" in admin(*begin, "--exec=false", "--timeout=1", code=1)


def test_ctrl_c_lets_the_program_finish(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    *primaries, replica = stops.form(make_node, "memory", "PPP0", **SETTINGS)
    program = tmp_path / "restart"
    program.write_text("#!/bin/sh\necho stopping\nread line\necho started\n")
    program.chmod(0o755)
    command = [harness.admin_binary(), "restart", at(primaries[0]), "--json", "--exec", str(program)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          start_new_session=True) as tool:
        assert tool.stderr
        try:
            assert tool.stderr.readline() == "stopping\n"
            replica.terminate()
            os.killpg(tool.pid, signal.SIGINT)
            replica.start()
            await_that(lambda: replica.info("replication")["master_link_status"] == "up")
            result, said = tool.communicate("\n", 60)
        finally:
            tool.kill()
    assert "started" in said and tool.returncode == 130
    assert json.loads(result)["pending"] == sorted(map(at, primaries))
