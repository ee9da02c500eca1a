"""The HTTP port: probes and metrics, as kubelets and Prometheus ask for them."""

import contextlib
import http.client
import socket
import time
from typing import Callable, Iterator

import pytest

from conftest import skein_only
from support import harness
from support.http_port import get, metrics
from support.loading import Held
from support.waits import poll_until

pytestmark = skein_only


@pytest.fixture
def node(make_node: Callable[..., harness.Node]) -> Iterator[harness.Node]:
    yield make_node(http_port=harness.free_port(), cluster_bootstrap="yes", client_loops=2, storage_shards=2).start()


@pytest.mark.core
def test_probes_of_a_node_that_serves(node: harness.Node) -> None:
    port = node.directives["http_port"]
    assert get(port, "/livez") == (200, "text/plain; charset=utf-8", "ok\n")
    assert get(port, "/readyz")[0] == 200
    assert get(port, "/readyz", "HEAD") == (200, "text/plain; charset=utf-8", "")
    assert get(port, "/nothing")[0] == 404
    assert get(port, "/metrics", "POST")[0] == 405


def test_a_node_that_knows_no_slots_is_alive_but_not_ready(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(http_port=harness.free_port()).start()
    port = node.directives["http_port"]
    assert get(port, "/livez")[0] == 200
    status, _, text = get(port, "/readyz")
    assert status == 503 and "no owner for 16384 of 16384 slots" in text
    node.call("CLUSTER", "ADDSLOTSRANGE", 0, harness.SLOTS - 1)
    poll_until(lambda: get(port, "/readyz")[0] == 200, 10)


def test_a_node_that_loads_is_alive_but_not_ready(held: Callable[..., Held]) -> None:
    slow = held(cluster_enabled="no", http_port=harness.free_port())
    slow.launch()
    port = slow.node.directives["http_port"]

    def answers() -> bool:
        with contextlib.suppress(OSError):
            return get(port, "/livez")[0] == 200
        return False

    poll_until(answers, 10)
    status, _, text = get(port, "/readyz")
    assert status == 503 and "data is being loaded" in text
    assert metrics(port)["redis_loading_dump_file"][()] == 1
    slow.release()
    poll_until(lambda: get(port, "/readyz")[0] == 200, 20)


@pytest.mark.core
def test_metrics_say_what_info_says(node: harness.Node) -> None:
    port = node.directives["http_port"]
    with node.client() as client:
        for index in range(100):
            client.call("SET", "key:%d" % index, "value")
        client.call("EXPIRE", "key:1", 1000)
        client.call("GET", "key:1")
        client.call("GET", "none")
        client.call("CONFIG", "SET", "maxmemory", 10 ** 9)
    found = metrics(port)
    info = node.info()
    for name, value in {"redis_up": 1, "redis_db_keys": 100, "redis_db_keys_expiring": 1,
                        "redis_keyspace_hits_total": 1, "redis_keyspace_misses_total": 1,
                        "redis_memory_max_bytes": 10 ** 9, "redis_cluster_state": 1,
                        "redis_cluster_slots_assigned": harness.SLOTS,
                        "redis_uptime_in_seconds": float(info["uptime_in_seconds"])}.items():
        assert list(found[name].values()) == [pytest.approx(value, abs=1)], name
    assert found["redis_commands_total"][(("cmd", "set"),)] == 100
    assert found["redis_commands_duration_seconds_total"][(("cmd", "set"),)] < 10
    assert sum(found["skein_shard_keys"].values()) == 100 and len(found["skein_shard_keys"]) == 2
    (labels,) = found["redis_instance_info"]
    assert dict(labels)["role"] == "master" and dict(labels)["run_id"] == info["run_id"]
    assert abs(found["redis_start_time_seconds"][()] - time.time()) < 60


def test_metrics_need_no_password_and_no_place_among_clients(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(http_port=harness.free_port(), cluster_enabled="no", requirepass="secret", maxclients=1).launch()
    port = node.directives["http_port"]

    def ready() -> bool:
        with contextlib.suppress(OSError):
            return get(port, "/readyz")[0] == 200
        return False

    poll_until(ready, 10)
    with node.client() as client:
        assert client.call("AUTH", "secret") == b"OK"
        assert metrics(port)["redis_connected_clients"][()] == 1
        assert get(port, "/livez")[0] == 200


def test_a_replica_is_ready_once_it_has_the_data(make_node: Callable[..., harness.Node]) -> None:
    primary = make_node(cluster_enabled="no", http_port=harness.free_port()).start()
    replica = make_node(cluster_enabled="no", http_port=harness.free_port()).start()
    primary.call("SET", "key", "value")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    port = replica.directives["http_port"]
    poll_until(lambda: get(port, "/readyz")[0] == 200 and replica.call("GET", "key") == b"value", 20)
    link = (("master_host", "127.0.0.1"), ("master_port", str(primary.port)))
    assert metrics(port)["redis_master_link_up"] == {link: 1}
    assert metrics(port)["redis_master_sync_in_progress"] == {link: 0}
    said = metrics(primary.directives["http_port"])
    assert said["redis_connected_slaves"][()] == 1
    ((labels, _),) = said["redis_connected_slave_offset_bytes"].items()
    assert dict(labels)["slave_port"] == str(replica.port) and dict(labels)["slave_state"] == "online"


def test_who_opens_more_connections_than_there_are_keeps_nobody_away(node: harness.Node) -> None:
    port = node.directives["http_port"]
    with contextlib.ExitStack() as idle:
        for _ in range(200):
            with contextlib.suppress(OSError):
                idle.enter_context(socket.create_connection(("127.0.0.1", port), timeout=10)).sendall(b"GET /liv")
        other = http.client.HTTPConnection("127.0.0.1", port, timeout=10, source_address=("127.0.0.2", 0))
        with contextlib.closing(other):
            other.request("GET", "/livez")
            assert other.getresponse().status == 200
        assert node.call("PING") == b"PONG"

    def is_served() -> bool:
        # Until the server has seen that they are gone, it has no room for another of this address.
        with contextlib.suppress(OSError, http.client.HTTPException):
            return get(port, "/livez")[0] == 200
        return False
    poll_until(is_served, 10)


def test_a_port_that_is_taken_is_named(make_node: Callable[..., harness.Node]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        node = make_node(http_port=port).launch()
        assert node.process.wait(20) == 2
    assert "http-port" in node.log_text() and str(port) in node.log_text()


def test_latencies_of_commands_are_told_in_three_ways(node: harness.Node) -> None:
    with node.client() as client:
        for index in range(50):
            client.call("SET", "{tag}%d" % index, "value")
        client.call("CLIENT", "GETNAME")
        assert client.call("CONFIG", "SET", "latency-tracking-info-percentiles", "50 99.9") == b"OK"
        histogram = client.call("LATENCY", "HISTOGRAM", "set", "client", "none")
    told = dict(zip(histogram[::2], histogram[1::2]))
    assert set(told) == {b"set", b"client|getname"}
    calls, steps = told[b"set"][1], told[b"set"][3]
    assert calls == 50 and steps[-1] == 50 and steps[1::2] == sorted(set(steps[1::2]))
    line = node.info("latencystats")["latency_percentiles_usec_set"]
    median, longest = (float(pair.split("=")[1]) for pair in line.split(","))
    assert line.startswith("p50=") and ",p99.9=" in line and 0 < median <= longest
    found = metrics(node.directives["http_port"])
    assert found["redis_latency_percentiles_usec_count"][(("cmd", "set"),)] == 50
    exported = found["redis_latency_percentiles_usec"][(("cmd", "set"), ("quantile", "0.5"))]
    assert exported == pytest.approx(median, rel=0.01)


def test_commit_waits_are_a_histogram(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", appendfsync="always",
                     http_port=harness.free_port()).start()
    with node.client() as client:
        for value in range(20):
            client.call("SET", "key", value)
    found = metrics(node.directives["http_port"])
    count = found["skein_commit_wait_seconds_count"][()]
    assert 10 <= count <= 20 and found["skein_commit_wait_seconds_sum"][()] > 0
    assert found["skein_commit_wait_seconds_bucket"][(("le", "+Inf"),)] == count
    assert found["skein_commit_failures_total"][()] == found["skein_writes_refused_total"][()] == 0
    assert found["skein_command_duration_seconds_count"][(("cmd", "set"),)] == 20


def test_replication_is_told_by_shard(make_node: Callable[..., harness.Node]) -> None:
    primary = make_node(cluster_enabled="no", http_port=harness.free_port()).start()
    replica = make_node(cluster_enabled="no", http_port=harness.free_port()).start()
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    primary.call("SET", "key", "value")

    def told() -> bool:
        here, there = metrics(primary.directives["http_port"]), metrics(replica.directives["http_port"])
        received = list(here.get("skein_replica_log_received", {}).values())
        return received == list(there.get("skein_flow_log_received", {}).values()) and received not in ([], [0])

    poll_until(told, 20)
