"""Key-by-key migration between governed shards, while primaries die or freeze and requests are delayed."""

import concurrent.futures
import contextlib
import pathlib
import signal
import socket

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.open_slots import (SLOT, TAG, Router, Shard, address, form_pair, held, is_open, ledger_at_work, make_nodes,
                                migrate, open_slot, primary_of, set_slot)
from support.quorum import SAFE_NODE_TIMEOUT, MakeNode, await_in_sync, await_state, logs
from support.waits import await_that

pytestmark = skein_only
COUNTERS = ["%s%d" % (TAG, number) for number in range(16)]
# The ledger never touches these, so only the migration could lose them.
OLD = ["%sold%d" % (TAG, number) for number in range(8)]


def has_halted(node: harness.Node) -> bool:
    return pathlib.Path("/proc/%d/stat" % node.process.pid).read_text().rpartition(") ")[2].startswith("T")


def await_recovery(nodes: list[harness.Node], shards: tuple[Shard, Shard]) -> None:
    for shard in shards:
        primary_of(shard)
        await_in_sync(*shard)
    clusters.await_whole(nodes)


def fix(nodes: list[harness.Node], shards: tuple[Shard, Shard]) -> None:
    """Ends with the old keys in one shard. The tool is repeated, because a handover may complete while it runs."""
    await_that(lambda: harness.run(["redis-cli", "--cluster", "fix", address(nodes[0]), "--cluster-yes"], check=False)
               and not any(map(is_open, nodes)), lambda: logs(nodes))
    await_that(lambda: sorted(held(primary_of(shard)) != 0 for shard in shards) == [False, True], lambda: logs(nodes))
    clusters.await_whole(nodes)
    await_that(lambda: harness.run(["redis-cli", "--cluster", "check", address(nodes[0])], check=False).returncode == 0)
    router = Router(nodes)
    assert [router.call("GET", key) for key in OLD] == [key.encode() for key in OLD]
    router.close()


def move(source: harness.Node, target: harness.Node, ending: str) -> None:
    """Sends what redis-cli does, and like it stops at the first error."""
    with contextlib.suppress(OSError, resp.Error):
        open_slot(source, target)
        migrate(source, target, OLD[:4] + COUNTERS[:8])
        if ending == "STABLE":
            return set_slot(source, "STABLE")
        while keys := source.call("CLUSTER", "GETKEYSINSLOT", SLOT, 10):
            migrate(source, target, keys)
        for node in (target, source):
            set_slot(node, "NODE", target)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["source dies", "target dies", "source freezes"])
@pytest.mark.parametrize("step", ["acknowledged", "swept", "frozen", "lost", "has-all"])
def test_a_primary_fails_at_each_step(make_node: MakeNode, step: str, fault: str) -> None:
    """The source halts when the target has keys, when it has deleted them, or at an empty, given or recalled slot."""
    nodes = make_nodes(make_node, 5)
    nodes[0].environment["SKEIN_STOP_AT"] = "migrate." + step
    (source, _), (target, _) = shards = form_pair(nodes)
    del source.environment["SKEIN_STOP_AT"]
    source.call("MSET", *(word for key in OLD for word in (key, key)))
    with ledger_at_work(nodes, COUNTERS) as ledger, concurrent.futures.ThreadPoolExecutor() as pool:
        moving = pool.submit(move, source, target, "STABLE" if step == "has-all" else "NODE")
        await_that(lambda: has_halted(source), lambda: logs(nodes), interval=0.002)
        dead = {"source dies": source, "target dies": target}.get(fault)
        if dead:
            dead.kill()
        if dead is target:
            source.process.send_signal(signal.SIGCONT)
        ledger.await_round()
        if dead:
            dead.start()
        source.process.send_signal(signal.SIGCONT)
        moving.result()
        await_recovery(nodes, shards)
        ledger.await_round()
        fix(nodes, shards)


@pytest.mark.slow
@pytest.mark.parametrize("victims", ["source", "target", "both"])
def test_an_open_slot_survives_failovers(make_node: MakeNode, victims: str) -> None:
    nodes = make_nodes(make_node, 5)
    (source, _), (target, _) = shards = form_pair(nodes)
    source.call("MSET", *(word for key in OLD for word in (key, key)))
    with ledger_at_work(nodes, COUNTERS) as ledger:
        open_slot(source, target)
        migrate(source, target, OLD[:4] + COUNTERS[:8])
        for node in {"source": [source], "target": [target], "both": [source, target]}[victims]:
            node.kill()
        ledger.await_round()
        source, target = map(primary_of, shards)
        move(source, target, "NODE")
        assert target.call("MGET", *OLD) == [key.encode() for key in OLD]


@pytest.mark.core
def test_a_request_that_arrives_after_its_timeout_has_no_effect(make_node: MakeNode) -> None:
    source, target, _ = nodes = clusters.form(make_nodes(make_node, 3, cluster_node_timeout=SAFE_NODE_TIMEOUT))
    await_state(nodes, "on")
    source.call("MSET", OLD[0], "deleted", OLD[1], "kept")
    open_slot(source, target)
    # This socket stands for a network that delays the request.
    with socket.create_server(("127.0.0.1", 0)) as network, concurrent.futures.ThreadPoolExecutor() as pool:
        sending = pool.submit(source.call, "MIGRATE", "127.0.0.1", network.getsockname()[1], OLD[0], 0, 500, "REPLACE")
        with network.accept()[0] as link:
            assert b"SELECT" in link.recv(1024)
            link.sendall(b"+OK\r\n")
            delayed = link.makefile("rb").read()
        with pytest.raises(resp.Error, match="IOERR"):
            sending.result()

    router = Router(nodes)
    assert router.call("DEL", OLD[0]) == 1
    with socket.create_connection(("127.0.0.1", target.port)) as late:
        late.sendall(delayed)
        assert b"given up this attempt" in late.recv(1024)
    assert [router.call("GET", key) for key in OLD[:2]] == [None, b"kept"]
    router.close()


@pytest.mark.core
def test_a_key_that_stays_on_both_nodes_does_not_return(make_node: MakeNode) -> None:
    """The target stores the key, but refuses to confirm that."""
    source, target, _ = nodes = clusters.form(make_nodes(make_node, 3, cluster_node_timeout=SAFE_NODE_TIMEOUT))
    await_state(nodes, "on")
    target.call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-cluster")
    source.call("SET", OLD[0], "deleted")
    open_slot(source, target)
    with pytest.raises(resp.Error, match="NOPERM"):
        source.call("MIGRATE", "127.0.0.1", target.port, OLD[0], 0, 20000, "AUTH2", "mover", "secret")
    assert target.info("commandstats")["cmdstat_restore-asking"]
    router = Router(nodes)
    assert router.call("DEL", OLD[0]) == 1 and router.call("GET", OLD[0]) is None
    router.close()


@pytest.mark.core
def test_migrate_syncs_every_copy_of_both_shards(make_node: MakeNode) -> None:
    """Otherwise a power loss could destroy a key that had been on disk for long."""
    nodes = make_nodes(make_node, 5, appendfsync="no", cluster_node_timeout=SAFE_NODE_TIMEOUT)
    (source, _), (target, _) = form_pair(nodes)
    source.call("SET", OLD[0], "old")
    open_slot(source, target)
    before = [int(node.info("persistence")["aof_fsyncs"]) for node in nodes[:4]]
    migrate(source, target, OLD[:1])
    assert all(int(node.info("persistence")["aof_fsyncs"]) > count for node, count in zip(nodes, before))


@pytest.mark.core
def test_ask_waits_until_the_deletion_is_synced(make_node: MakeNode) -> None:
    """Otherwise a power loss could bring the key back over what the client then writes at the target."""
    nodes = make_nodes(make_node, 5, appendfsync="no", cluster_node_timeout=SAFE_NODE_TIMEOUT)
    (source, _), (target, _) = form_pair(nodes)
    source.call("SET", OLD[0], "old")
    open_slot(source, target)
    source.call("DEL", OLD[0])
    before = int(source.info("persistence")["aof_fsyncs"])
    with pytest.raises(resp.Error, match="^ASK"):
        source.call("SET", OLD[0], "new")
    assert int(source.info("persistence")["aof_fsyncs"]) > before


@pytest.mark.core
def test_a_source_restarts_repeatedly_while_its_slot_is_open(make_node: MakeNode) -> None:
    source, target = nodes = clusters.form(make_nodes(make_node, 2), "PP")
    await_state(nodes, "on")
    source.call("SET", OLD[0], "old")
    open_slot(source, target)
    for _ in range(3):
        source.kill()
        source.start()
        await_that(lambda: source.call("SET", OLD[0], "new"), lambda: logs(nodes))
