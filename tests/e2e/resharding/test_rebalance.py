"""ops/rebalance: the program, and the statistics that its plans rest on."""

import json
import os
import pathlib
import signal
import subprocess
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, formation, harness, scaled, tls_site
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
PROGRAM = str(harness.ROOT / "ops" / "rebalance")
MakeCluster = Callable[..., list[harness.Node]]


def at(node: harness.Node) -> str:
    return "127.0.0.1:%d" % node.port


def rebalance(*words: Any, code: int = 0, answer: str = "", password: str = "") -> str:
    done = harness.run([PROGRAM, *words], check=False, stdin=None, input=answer,
                       env={**os.environ, "REDISCLI_AUTH": password})
    assert done.returncode == code and "Traceback" not in done.stdout, done.stdout
    return done.stdout


def test_from_three_primaries_to_six_and_back(make_cluster: MakeCluster, make_node: Any) -> None:
    old, new = make_cluster(3), [make_node().start() for _ in range(3)]
    scaled.fill(old)
    for node in new:
        node.call("CLUSTER", "MEET", "127.0.0.1", old[0].port)
    clusters.await_whole(old + new)
    assert "-> " + at(new[0]) in rebalance(at(old[0]), "--dry-run")
    assert "nothing was moved" in rebalance(at(old[0]), answer="n\n", code=1)
    assert not any(map(scaled.slots, new))
    for node in old + new:
        node.call("CONFIG", "RESETSTAT")
    with scaled.counting(old[0]):
        with subprocess.Popen([PROGRAM, at(old[0]), "--yes", "--batch=8"], stdout=subprocess.PIPE, text=True) as run:
            assert run.stdout and any("] 8 of" in line for line in run.stdout)
            run.send_signal(signal.SIGINT)
            assert run.wait(30) == 130
        assert 0 < sum(len(scaled.slots(node)) for node in new) < 4000
        rebalance(at(old[0]), "--batch=1024", answer="y\n")
        scaled.await_even(old + new)
        assert "Nothing to move" in rebalance(at(old[0]))
        rebalance(at(old[0]), "--yes", "--batch=1024", "--empty", at(new[0]), "--empty", at(new[1]), "--empty",
                  new[2].node_id()[:8])
        scaled.await_even(old)
    assert scaled.errors(old + new) == {"MOVED"}


def test_it_goes_on_when_the_source_fails_over(make_node: Any) -> None:
    nodes = formation.make(make_node, 6, cluster_primaries=3, write_commit="replica", appendonly="yes")
    for node in nodes:
        node.start()
    poll_until(lambda: sum(node.info("replication").get("master_link_status") == "up" for node in nodes) == 3, 30)
    clusters.await_voters(nodes)
    source, *others = [node for node in nodes if scaled.slots(node)]
    scaled.fill([source, *others])
    with subprocess.Popen([PROGRAM, at(source), "--yes", "--empty", at(source)], stdout=subprocess.PIPE,
                          text=True) as run:
        assert run.stdout and any("] 256 of" in line for line in run.stdout)
        source.kill()
        said = run.stdout.read()
    assert run.returncode == 0 and "trying again" in said, said
    scaled.await_even(others)


def test_by_load_and_by_bytes_with_tls_and_a_password(make_node: Any, tmp_path: pathlib.Path) -> None:
    site = tls_site.Site(tmp_path / "site")
    nodes = [make_node(**site.directives(harness.free_port())) for _ in range(2)]
    clusters.form(nodes)
    assert "cluster-slot-stats-enabled yes" in rebalance(at(nodes[0]), "--by=load", code=1)
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-slot-stats-enabled", "yes")
    assert "no load" in rebalance(at(nodes[0]), "--by=load", "--sample=0.1", code=1)
    rebalance(at(nodes[0]), "--yes", "--batch=16384", "--empty", at(nodes[1]))
    with scaled.counting(nodes[0]):
        assert "%s -> %s" % tuple(map(at, nodes)) in rebalance(at(nodes[0]), "--by=load", "--sample=0.3", "--dry-run")

    with nodes[0].client() as first, nodes[1].client() as second:
        first.call("SET", "large", "x" * 50000)
        for client in (first, second):
            client.call("CONFIG", "SET", "requirepass", "secret", "masterauth", "secret")
            client.call("AUTH", "secret")
        words = ["127.0.0.1:%d" % nodes[0].directives["tls_port"], "--by=bytes", "--yes", "--batch=16384"]
        assert "REDISCLI_AUTH" in rebalance(*words, *site.words(), code=1)
        assert "WRONGPASS" in rebalance(*words, *site.words(), password="wrong", code=1)
        assert "certificate verify failed" in rebalance(*words, "--tls", password="secret", code=1)
        rebalance(*words, *site.words(), password="secret")
        assert (first.call("STRLEN", "large"), second.call("DBSIZE")) == (50000, 100)


def test_the_bytes_of_a_slot_follow_its_keys(make_cluster: MakeCluster) -> None:
    (node,) = make_cluster(1, client_loops=2, storage_shards=3)
    for command in (("SET", "{t}a", "x"), ("SET", "{t}a", "x" * 5000), ("APPEND", "{t}a", "x" * 9000),
                    ("HSET", "{t}h", *range(2000)), ("EXPIRE", "{t}a", 99), ("HDEL", "{t}h", *range(1500)),
                    ("RENAME", "{t}h", "{t}a"), ("DEL", "{t}a")):
        node.call(*command)
        ((_, figures),) = node.call("CLUSTER", "SLOT-STATS", "ORDERBY", "MEMORY-BYTES", "LIMIT", 1)
        used = sum(node.call("MEMORY", "USAGE", key) for key in node.call("KEYS", "*"))
        assert resp.as_map(figures)["memory-bytes"] == used, command[0]


def test_what_is_refused(single: harness.Node) -> None:
    assert "is not HOST:PORT" in rebalance("7000", code=2)
    assert "--batch takes 1 to 16384" in rebalance(at(single), "--batch=0", code=2)
    assert "does not name one node" in rebalance(at(single), "--empty=nobody", code=1)
    assert "no primary would be left" in rebalance(at(single), "--empty", at(single), code=1)


@pytest.mark.extras
def test_bench_measures_migrations() -> None:
    said = harness.run([harness.ROOT / "ops" / "bench", "migration", "--no-install", "--quick", "--json", "--pairs=1",
                        "--keys=10000", "--slots=10"], env={**os.environ, "SKEIN_NODE": harness.BINARY}).stdout
    result = json.loads(said)["migration"]
    ways = result["ways"]
    assert [way["errors"] for way in ways.values()] == [0, 0, 0]
    assert ways["skein, atomic"]["loop_us_per_key"] < ways["skein, reshard"]["loop_us_per_key"]
    assert list(result["faster_than"]) == ["skein, reshard", "redis-server, reshard"]
    assert {name: way["errors"] for name, way in result["peers"].items()} == {"redis": 0, "valkey": 0}
    assert result["seconds"]["low"] <= result["seconds"]["ratio"] <= result["seconds"]["high"]
