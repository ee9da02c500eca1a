"""Figures of INFO and MEMORY STATS whose values cannot be compared with a peer's: sizes, rates and durations."""

import os

import pytest

import resp
from conftest import skein_only
from support.waits import await_that

pytestmark = skein_only

MB = 1 << 20


@pytest.fixture
def node(make_node):
    return make_node(cluster_enabled="no", appendonly="no", client_loops=3, enable_debug_command="yes").start()


def number(node, field: str) -> float:
    return float(node.info()[field])


@pytest.mark.slow
@pytest.mark.unsanitized
def test_peak_memory_includes_a_value_that_no_info_has_seen(node):
    startup = number(node, "used_memory_startup")
    assert 0 < startup <= number(node, "used_memory_peak") < startup + 30 * MB
    with node.client() as client:
        client.pipeline([("SET", "big", os.urandom(50 * MB)), ("SET", "big", "small")])
    await_that(lambda: number(node, "used_memory") < startup + 30 * MB)
    assert 50 * MB < number(node, "used_memory_peak") < startup + 300 * MB


@pytest.mark.slow
@pytest.mark.unsanitized
def test_peak_memory_does_not_add_up_values_that_replace_each_other(node):
    with node.client() as client:
        for _ in range(300):
            client.call("SET", "k", b"x" * MB)
            await_that(lambda: resp.fields(client.call("INFO", "memory"))["lazyfree_pending_objects"] == "0")
    assert number(node, "used_memory_peak") < number(node, "used_memory_startup") + 30 * MB


def test_rates_cover_only_recent_work(node):
    with node.client() as client:
        def busy() -> bool:
            client.pipeline([("SET", "k", "x" * 1000)] * 2000)
            info = node.info()
            return float(info["instantaneous_ops_per_sec"]) > 1000 and float(info["instantaneous_input_kbps"]) > 1000

        await_that(busy)
    await_that(lambda: number(node, "instantaneous_ops_per_sec") < 100)
    assert number(node, "instantaneous_input_kbps") < 100


def test_event_loop_time_counts_the_commands_of_a_transaction_once(node):
    with node.client() as client:
        client.call("CONFIG", "RESETSTAT")
        client.pipeline([("MULTI",), ("DEBUG", "SLEEP", "0.2"), ("EXEC",)])
        client.call("PING")
        info = resp.fields(client.call("INFO", "everything"))
    usec = {name: int(info["cmdstat_" + name].split(",")[1].removeprefix("usec=")) for name in ("exec", "debug")}
    assert 190_000 < int(info["eventloop_duration_cmd_sum"]) < usec["exec"] + usec["debug"]
    await_that(lambda: number(node, "eventloop_duration_sum") > 190_000)
    assert number(node, "eventloop_cycles") > 0


def test_client_buffers_are_reported(node):
    with node.client() as client:
        client.send_raw(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (8 * MB) + b"x" * (6 * MB))
        await_that(lambda: number(node, "mem_clients_normal") > 6 * MB)
        client.send_raw(b"x" * (2 * MB) + b"\r\n")
        client.reply()
        client.call("GET", "k")
        assert number(node, "client_recent_max_input_buffer") >= 8 * MB
        assert number(node, "client_recent_max_output_buffer") >= 8 * MB
    await_that(lambda: number(node, "mem_clients_normal") < MB)


def test_reads_writes_and_payloads_are_counted(node):
    with node.client() as client:
        client.call("SET", "k", "v")
        payload = client.call("DUMP", "k")
        client.call("CONFIG", "RESETSTAT")
        for _ in range(20):
            client.call("RESTORE", "k", 0, payload, "REPLACE")
        info = resp.fields(client.call("INFO", "stats"))
    assert info["dump_payload_sanitizations"] == "20"
    assert 21 <= int(info["total_reads_processed"]) <= 23 and info["total_writes_processed"] == "21"


def test_values_freed_in_the_background_are_counted(node):
    with node.client() as client:
        client.call("SET", "big", "x" * MB)
        client.call("UNLINK", "big")
        await_that(lambda: number(node, "lazyfreed_objects") == 1)
        client.pipeline([("SET", "{one slot}%d" % key, "v") for key in range(5000)])
        client.call("FLUSHALL", "ASYNC")
        await_that(lambda: number(node, "lazyfreed_objects") == 5001)
        assert number(node, "lazyfree_pending_objects") == 0
        client.call("CONFIG", "RESETSTAT")
        assert resp.fields(client.call("INFO"))["lazyfreed_objects"] == "0"


def test_stale_keys_and_active_expiration_are_reported(node):
    with node.client() as client:
        client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        client.pipeline([("SET", key, "v", "PX", 1) for key in range(50_000)])
        await_that(lambda: number(node, "expired_stale_perc") == 100)
        client.call("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    await_that(lambda: number(node, "expired_keys") == 50_000)
    assert number(node, "expired_stale_perc") == 0
    assert number(node, "expired_time_cap_reached_count") > 0 and number(node, "expire_cycle_cpu_milliseconds") > 0


def test_time_above_maxmemory_is_reported(node):
    node.call("SET", "k", "v")
    assert number(node, "total_eviction_exceeded_time") == 0
    node.call("CONFIG", "SET", "maxmemory", 1)
    await_that(lambda: number(node, "current_eviction_exceeded_time") >= 200)
    node.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: number(node, "current_eviction_exceeded_time") == 0)
    assert number(node, "total_eviction_exceeded_time") >= 200


def test_loaded_keys_are_reported(node):
    with node.client() as client:
        client.pipeline([("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("MSET", "a", 1, "b", 2), ("SET", "c", 3, "PX", 1000),
                         ("SAVE",)])
        await_that(lambda: client.call("EXISTS", "c") == 0)
    node.kill()
    info = node.start().info()
    assert info["rdb_last_load_keys_loaded"] == "2"
    assert int(info["rdb_last_load_keys_expired"]) == (b"\x01c" in (node.folder / "dump.rdb").read_bytes())
    assert info["listener0"] == "name=tcp,bind=127.0.0.1,port=%d" % node.port


def test_memory_stats_has_the_tables_of_each_database(node):
    with node.client() as client:
        client.call("HELLO", 3)
        client.pipeline([("SET", "a", 1), ("SELECT", 2), *[("SET", key, 1, "EX", 1000) for key in range(1000)]])
        stats = client.call("MEMORY", "STATS")
    assert b"db.1" not in stats
    assert stats[b"db.2"][b"overhead.hashtable.expires"] > 8000 > stats[b"db.0"][b"overhead.hashtable.expires"]
    assert stats[b"overhead.db.hashtable.lut"] == sum(stats[b"db.0"].values()) + sum(stats[b"db.2"].values())
    assert stats[b"peak.allocated"] >= stats[b"total.allocated"] > stats[b"startup.allocated"]


def test_bus_links_are_reported(cluster):
    await_that(lambda: number(cluster[0], "cluster_connections") == len(cluster[0].call("CLUSTER", "LINKS")) >= 4)
