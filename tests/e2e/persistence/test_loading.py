"""A node whose data set is still being read answers at once, says how far it is, and can be ended."""

import pathlib
import time
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.loading import KEYS, Held
from support.waits import poll_until
from support.wire import Wire

pytestmark = skein_only

LOADING = "LOADING Redis is loading the dataset in memory"


def await_answer(node: harness.Node, *words: Any) -> Any:
    """What it says as soon as its port is open; an error as text."""
    def answer() -> Any:
        try:
            return [node.call(*words)]
        except resp.Error as error:
            return [str(error)]
        except OSError:
            return None

    return poll_until(answer, 30, node.log_text)[0]


@pytest.mark.parametrize("cluster", ["yes", "no"])
def test_a_node_that_reads_its_data_says_so(held: Callable[..., Held], cluster: str) -> None:
    more = {"cluster_bootstrap": "yes", "storage_shards": 2} if cluster == "yes" else {}
    hold = held(cluster_enabled=cluster, **more)
    node = hold.launch()
    assert await_answer(node, "PING") == LOADING
    for words in (("GET", "key:1"), ("SET", "key:1", "y"), ("DBSIZE",), ("FLUSHALL",), ("BGSAVE",)):
        assert await_answer(node, *words) == LOADING, words
    poll_until(lambda: node.info("persistence")["loading_total_bytes"] != "0", 10, "it does not read")
    info = node.info("persistence")
    assert info["loading"] == "1" and info["async_loading"] == "0"
    assert abs(int(info["loading_start_time"]) - time.time()) < 60
    total, loaded = int(info["loading_total_bytes"]), int(info["loading_loaded_bytes"])
    assert total > KEYS * 100 and 0 <= loaded < total
    assert float(info["loading_loaded_perc"]) == pytest.approx(100 * loaded / total, abs=0.01)
    assert int(info["loading_eta_seconds"]) >= 0
    assert node.call("CONFIG", "GET", "port") == [b"port", str(node.port).encode()]
    hold.release()
    node.await_start()
    node.await_state("ok") if cluster == "yes" else None
    assert node.call("DBSIZE") == KEYS
    assert node.info("persistence")["loading"] == "0"
    assert node.terminate() == 0


@pytest.mark.slow
@pytest.mark.parametrize("how", ["SIGTERM", "SHUTDOWN", "SHUTDOWN SAVE"])
def test_it_ends_at_once_and_changes_nothing(held: Callable[..., Held], how: str) -> None:
    hold = held(cluster_enabled="no", pidfile="node.pid", save="1 1")
    before = {path: path.read_bytes() for path in (hold.node.folder / "appendonlydir").rglob("*") if path.is_file()}
    node = hold.launch()
    assert await_answer(node, "PING") == LOADING
    # The port is open a moment before the file is there.
    pid_file = node.folder / "node.pid"
    poll_until(lambda: pid_file.exists() and pid_file.read_text().strip() == str(node.process.pid), 10)
    asked = time.monotonic()
    if how == "SIGTERM":
        assert node.terminate() == 0
    else:
        with node.client() as client, pytest.raises(OSError):
            client.call(*how.split())
        assert node.wait() == 0
    assert time.monotonic() - asked < 5, "it waits for the disk"
    assert not pid_file.exists()
    after = {path: path.read_bytes() for path in (node.folder / "appendonlydir").rglob("*") if path.is_file()}
    assert after == before
    hold.release()
    assert node.start().call("DBSIZE") == KEYS


def test_a_refusal_comes_as_it_did(held: Callable[..., Held]) -> None:
    """The port was open already; the process ends with the code and the words of --check-config."""
    hold = held(cluster_bootstrap="yes", storage_shards=2)
    log = next((hold.node.folder / "appendonlydir" / "shard-0").glob("incr*"))
    data = bytearray(log.read_bytes())
    data[len(data) // 2] ^= 0xff
    log.write_bytes(data)
    node = hold.launch()
    assert await_answer(node, "PING") == LOADING
    hold.release()
    assert node.wait() == 2
    refusal = harness.messages(node.log_text())[-1]
    assert "corrupt in the middle" in refusal, refusal
    checked = harness.run([*node.command(), "--check-config"], check=False)
    assert checked.returncode == 2 and harness.messages(checked.stdout)[-1] == refusal


@pytest.mark.slow
def test_a_replica_takes_over_from_a_primary_that_reads_for_long(make_cluster: Callable[..., list[harness.Node]],
                                                                 make_node: Callable[..., harness.Node],
                                                                 faulty_calls: pathlib.Path) -> None:
    """To the others it is away until it has its data: it is failed after the node timeout, not before, and it takes no
    write that its successor does not have."""
    nodes = make_cluster(3, appendonly="yes", storage_shards=2, client_loops=2)
    replica = make_node(appendonly="yes").start()
    clusters.meet(replica, nodes[0])
    old = nodes[0].node_id()
    replica.call("CLUSTER", "REPLICATE", old)
    key = next("k%d" % index for index in range(1000) if harness.owner(nodes, "k%d" % index) is nodes[0])
    assert nodes[0].call("SET", key, "1") == b"OK"
    poll_until(lambda: replica.info("replication").get("master_link_status") == "up", 20)
    clusters.await_voters([*nodes, replica])
    hold = Held(nodes[0], faulty_calls)
    nodes[0].kill()
    hold.launch()
    assert await_answer(nodes[0], "SET", key, "2") == LOADING
    poll_until(lambda: replica.info("replication")["role"] == "master", 30, lambda: replica.log_text()[-2000:])
    assert await_answer(nodes[0], "SET", key, "2") == LOADING
    replica.await_state("ok")
    assert replica.call("SET", key, "3") == b"OK"
    hold.release()
    poll_until(lambda: nodes[0].info("replication").get("master_link_status") == "up", 30)
    with nodes[0].client() as client:
        client.call("READONLY")
        poll_until(lambda: client.call("GET", key) == b"3", 10)


def slots(node: harness.Node) -> set[str]:
    """The ids of all whom a client is told to read from."""
    return {place[2].decode() for row in node.call("CLUSTER", "SLOTS") for place in row[2:]}


def health(node: harness.Node, of: str) -> str:
    for shard in node.call("CLUSTER", "SHARDS"):
        for words in shard[3]:
            fields = dict(zip(words[::2], words[1::2]))
            if fields[b"id"].decode() == of:
                return fields[b"health"].decode()
    return "unknown"


def test_a_replica_that_is_being_filled_is_not_ready(make_node: Callable[..., harness.Node]) -> None:
    """Itself and all others say so, until it is whole; also while it has a part only, because its primary has gone."""
    port = harness.free_port()
    wire = Wire(port)
    wire.limit = 1 << 20
    patient = {"cluster_node_timeout": 15000}
    primary = make_node(port=port, cluster_bootstrap="yes", cluster_announce_port=wire.port,
                        cluster_announce_bus_port=port + 10000, rdbcompression="no", **patient).start()
    with primary.client(timeout=60) as client:
        client.pipeline([("SET", "key:%d" % index, "x" * 3000) for index in range(4000)])
    replica, witness = (make_node(**patient).start() for _ in range(2))
    for node in (replica, witness):
        clusters.meet(node, primary)
    of = replica.node_id()
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    nodes = (primary, replica, witness)

    def shown(as_what: str, read_from: bool) -> bool:
        return all(health(node, of) == as_what and (of in slots(node)) == read_from for node in nodes)

    def not_ready() -> None:
        poll_until(lambda: replica.info("persistence")["loading"] == "1", 20, lambda: replica.log_text()[-2000:])
        assert await_answer(replica, "PING") == LOADING
        poll_until(lambda: shown("loading", False), 20, lambda: [health(node, of) for node in nodes])

    try:
        not_ready()
        info = replica.info("replication")
        assert info["master_sync_in_progress"] == "1" and int(info["master_sync_read_bytes"]) > 0
        assert int(replica.info("persistence")["loading_loaded_bytes"]) > 0
        # A person can look and help.
        poll_until(lambda: replica.cluster_info()["cluster_known_nodes"] == "3", 20)
        assert of in replica.call("CLUSTER", "NODES").decode()
        # Halfway, and nobody there to go on.
        wire.cut()
        poll_until(lambda: replica.info("replication")["master_sync_in_progress"] == "0", 20)
        not_ready()
    finally:
        wire.limit = None
    wire.mend()
    poll_until(lambda: shown("online", True), 30, lambda: [health(node, of) for node in nodes])
    assert replica.call("PING") == b"PONG"
    assert replica.info("persistence")["loading"] == "0"
    assert "master_sync_read_bytes" not in replica.info("replication")
