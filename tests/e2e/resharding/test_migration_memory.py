"""No slot migration causes eviction or OOM unless the operator allows it, and one that stalls says what it needs."""

import json
import signal
import urllib.request
from collections.abc import Callable, Iterable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness, scaled
from support.clusters import join
from support.migrations import begin, ended, jobs, move, stored, tags_of
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
MIB = 1 << 20
VALUE = b"x" * 10000  # a hundred keys take about 1 MiB
CONSENT = "cluster-slot-migration-allow-eviction"
SMALL = {"maxmemory": "8mb", "maxmemory_policy": "allkeys-lru", "repl_backlog_size": "64kb", "storage_shards": 2,
         "appendonly": "no", "hz": 100, "cluster_node_timeout": 15000}
LAST = harness.SLOTS - 1


def at(node: harness.Node) -> str:
    return "127.0.0.1:%d" % node.port


def admin(*words: Any, code: int = 0) -> str:
    done = harness.run([harness.admin_binary(), *words], check=False, timeout=120)
    assert done.returncode == code, done.stdout
    return str(done.stdout)


def put(node: harness.Node, slots: Iterable[int], count: int, prefix: str = "") -> None:
    """Spreads so many keys evenly over the slots."""
    tags = tags_of(slots)
    with node.client() as client:
        writes = [("SET", "%s%s%d" % (tags[n * len(tags) // count], prefix, n), VALUE) for n in range(count)]
        assert client.pipeline(writes) == [b"OK"] * count


def fill(node: harness.Node, count: int, prefix: str = "") -> None:
    put(node, scaled.slots(node), count, prefix)


def evicted(*nodes: harness.Node) -> int:
    return sum(int(node.info("stats")["evicted_keys"]) for node in nodes)


def keys(*nodes: harness.Node) -> int:
    return sum(node.call("DBSIZE") for node in nodes)


def refusal(source: harness.Node, target: harness.Node, *ranges: int) -> dict[str, Any]:
    begin(source, target, *ranges)
    job = ended(source)
    assert job["state"] == "failed" and "has no room for the keys" in job["message"], job
    return job


def await_drained(node: harness.Node) -> None:
    await_that(lambda: b"state:drained" in node.call("CLUSTER", "DRAIN", "STATUS"), node.cluster_info, 60)


def metrics(node: harness.Node) -> str:
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % node.directives["http_port"], timeout=30) as page:
        return str(page.read().decode())


# ---- The target
@pytest.mark.core
@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_a_target_refuses_keys_that_do_not_fit(make_cluster: Factory, policy: str) -> None:
    source, target = make_cluster(2, **{**SMALL, "maxmemory_policy": policy})
    put(source, range(100), 400)
    fill(target, 500)
    job = refusal(source, target, 0, 99)
    assert job["transferred_bytes"] == 0 and CONSENT in job["message"]
    target.call("CLUSTER", "MIGRATION", "IMPORT", 0, 99)
    assert "has no room" in ended(target)["message"]
    move(source, target, 0, 29)
    assert (keys(source, target), evicted(source, target)) == (900, 0)

    target.call("CONFIG", "SET", CONSENT, "yes")
    if policy == "noeviction":
        refusal(source, target, 30, 99)
    else:
        move(source, target, 30, 99)
        assert evicted(target) > 0


def test_a_full_target_takes_empty_slots(make_cluster: Factory) -> None:
    source, target = make_cluster(2, **SMALL)
    fill(target, 1000)
    move(source, target, 0, 99)


@pytest.mark.slow
def test_the_limit_of_a_replica_counts(make_cluster: Factory, make_node: Factory) -> None:
    source, target = nodes = make_cluster(2, **{**SMALL, "maxmemory": 0})
    replica = join(nodes, make_node(**{**SMALL, "maxmemory": "3mb"}), target)
    put(source, [0], 400)
    assert "its replica " + at(replica) in refusal(source, target, 0, 0)["message"]
    with pytest.raises(resp.Error, match="its replica"):
        target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id())
    assert "have room for" in admin("drain", at(source), "--dry-run", code=2)
    replica.call("CONFIG", "SET", "maxmemory", "8mb")
    await_that(lambda: begin(source, target, 0, 0) or ended(source)["state"] == "success")


@pytest.mark.slow
@pytest.mark.parametrize("written", ["source", "target"])
def test_writes_during_a_migration_end_it_before_memory_is_full(make_cluster: Factory, make_node: Factory,
                                                                written: str) -> None:
    source, target = nodes = make_cluster(2, **SMALL)
    replica = join(nodes, make_node(**SMALL), target)
    put(source, [0], 200)
    fill(target, 300)
    # The job waits for the replica, with its keys on the target.
    replica.freeze()
    try:
        begin(source, target, 0, 0)
        await_that(lambda: stored(target, [0]) == 200 and jobs(target)[0]["state"] == "waiting-for-paused")
        if written == "source":
            put(source, [0], 400, "more")
        else:
            while int(target.cluster_info()["cluster_slot_migration_used_memory"]) < 0.96 * 8 * MIB and (
                    jobs(target)[0]["state"] != "failed"):
                fill(target, 5, "more%d:" % keys(target))
            assert "has no room" in ended(target)["message"]
    finally:
        replica.process.send_signal(signal.SIGCONT)
    assert "has no room" in ended(source)["message"]
    await_that(lambda: stored(target, [0]) == 0)
    assert evicted(source, target) == 0


@pytest.mark.slow
def test_redis_cli_stops_before_a_slot_that_does_not_fit(make_cluster: Factory) -> None:
    source, target = make_cluster(2, **SMALL)
    put(source, range(4), 400)
    fill(target, 500)
    done = harness.run(["redis-cli", "--cluster", "reshard", at(source), "--cluster-from", source.node_id(),
                        "--cluster-to", target.node_id(), "--cluster-slots", 4, "--cluster-yes"], check=False)
    assert done.returncode != 0 and "has no room for the keys" in done.stdout, done.stdout
    assert (keys(source), keys(target), evicted(target)) == (200, 700, 0)
    assert b"[" not in source.call("CLUSTER", "NODES") + target.call("CLUSTER", "NODES")


@pytest.mark.slow
def test_migrate_leaves_keys_that_do_not_fit_on_the_source(make_cluster: Factory) -> None:
    source, target = make_cluster(2, **SMALL)
    put(source, [0], 400)
    target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id())
    fill(target, 500)
    with pytest.raises(resp.Error, match="OOM the target has no room"):
        source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 30000, "KEYS", *source.call("KEYS", "*"))
    assert stored(source, [0]) + stored(target, [0]) == 400 and stored(target, [0]) > 100 and evicted(target) == 0
    target.call("CONFIG", "SET", CONSENT, "yes")
    harness.run(["redis-cli", "--cluster", "fix", at(source), "--cluster-yes"])
    assert stored(source, [0]) == 0


# ---- Caches that are always full
@pytest.mark.slow
@pytest.mark.parametrize("how", ["auto-balance", "rebalance", "key by key"])
def test_a_full_cache_grows_although_clients_fill_the_new_shard(make_cluster: Factory, make_node: Factory,
                                                                how: str) -> None:
    (old,) = nodes = make_cluster(1, **SMALL)
    new = join(nodes, make_node(**SMALL, cluster_auto_balance="yes" if how == "auto-balance" else "no"))
    await_that(lambda: how != "auto-balance" or old.cluster_info()["cluster_slot_migration_waiting_for"])
    move(old, new, 10000, LAST)
    clusters.await_whole(nodes)
    for node in nodes:
        fill(node, 1200)
    if how == "auto-balance":
        old.call("CONFIG", "SET", "cluster-auto-balance", "yes", "cluster-auto-balance-delay", 0)
    elif how == "rebalance":
        assert "will evict about" in admin("rebalance", at(old), "--by=slots", "--yes")
    else:
        harness.run(["redis-cli", "--cluster", "reshard", at(old), "--cluster-from", old.node_id(), "--cluster-to",
                     new.node_id(), "--cluster-slots", 100, "--cluster-yes"])
    await_that(lambda: len(scaled.slots(new)) == (6484 if how == "key by key" else 8192), old.cluster_info, 60)
    refusal(old, new, 100, 3000)


@pytest.mark.slow
def test_a_full_cache_shrinks_only_with_consent(make_cluster: Factory) -> None:
    leaving, staying = nodes = make_cluster(2, **SMALL)
    for node in nodes:
        fill(node, 1200)
    before = keys(*nodes)
    assert "have room for" in admin("rebalance", at(staying), "--empty", at(leaving), "--dry-run", code=2)
    admin("drain", at(leaving), "--dry-run", code=2)
    advice = admin("drain", at(leaving), "--yes", code=2).splitlines()[-1].split()
    # A full cache may evict a few keys to make room for the tool's connections.
    assert keys(*nodes) >= before - 20 and not jobs(leaving)
    admin(*advice[1:])
    assert "will evict about" in admin("rebalance", at(staying), "--empty", at(leaving), "--dry-run")
    assert "will be evicted" in admin("drain", at(leaving), "--yes")
    assert len(scaled.slots(staying)) == harness.SLOTS


# ---- Planners
@pytest.mark.slow
def test_a_dry_run_knows_that_a_volatile_policy_keeps_keys_without_a_ttl(make_cluster: Factory) -> None:
    staying, leaving = make_cluster(2, **{**SMALL, "maxmemory_policy": "volatile-lru", CONSENT: "yes"})
    for node in (staying, leaving):
        fill(node, 500)
    assert "choose a maxmemory-policy" in admin("drain", at(leaving), "--dry-run", code=2)
    admin("config", at(staying), "set", "maxmemory-policy", "allkeys-lru")
    assert "will be evicted" in admin("drain", at(leaving), "--dry-run")


@pytest.mark.slow
def test_a_drain_goes_around_a_full_target(make_cluster: Factory) -> None:
    leaving, full, roomy = nodes = make_cluster(3, **SMALL)
    fill(leaving, 500)
    fill(full, 650)
    admin("drain", at(leaving), "--yes", "--timeout=90")
    assert (keys(full, roomy), evicted(*nodes)) == (1150, 0)


@pytest.mark.slow
def test_a_large_slot_is_moved_first_as_the_drain_advises(make_cluster: Factory) -> None:
    leaving, *others = nodes = make_cluster(3, **SMALL)
    put(leaving, [0], 300)
    put(leaving, range(1, 5000), 300)
    for node in others:
        fill(node, 330)
    said = admin("drain", at(leaving), "--yes", code=2)
    assert "slot 0 takes" in said
    admin(*said.splitlines()[-1].split()[1:], "--yes", "--batch=4096")
    assert (keys(*others), evicted(*nodes)) == (1260, 0)


@pytest.mark.slow
def test_rebalance_stays_within_the_room_of_a_target(make_cluster: Factory) -> None:
    large, small = nodes = make_cluster(2, **SMALL)
    small.call("CONFIG", "SET", "maxmemory", "2mb")
    fill(large, 600)
    assert "would get more slots" in admin("rebalance", at(large), "--yes", "--batch=4096")
    assert (keys(*nodes), evicted(*nodes)) == (600, 0) and keys(small) > 100


@pytest.mark.slow
def test_rebalance_by_memory_levels_the_part_of_maxmemory_in_use(make_cluster: Factory) -> None:
    first, second = nodes = make_cluster(2, **SMALL)
    for node in nodes:
        fill(node, 600)
    second.call("CONFIG", "SET", "maxmemory", 0)
    assert "has no maxmemory" in admin("rebalance", at(first), "--by=memory", code=1)
    second.call("CONFIG", "SET", "maxmemory", "24mb")
    plan = json.loads(admin("rebalance", at(first), "--by=memory", "--yes", "--batch=4096", "--json"))
    assert 280 < keys(first) < 320 and keys(*nodes) == 1200
    for row in plan["primaries"]:
        (node,) = [node for node in nodes if at(node) == row["address"]]
        assert int(node.info("memory")["mem_counted_for_evict"]) == pytest.approx(row["memory_after"], rel=0.1)
    assert "Nothing to move" in admin("rebalance", at(first), "--by=memory")


# ---- Stalls
@pytest.mark.slow
@doctor.remedy("migration-needs-memory", "CONFIG SET maxmemory")
def test_a_drain_without_room_moves_nothing_and_says_so(make_node: Factory) -> None:
    leaving, staying = nodes = [make_node(**SMALL, http_port=harness.free_port()) for _ in range(2)]
    clusters.form(nodes)
    doctor.write_keys(leaving)
    for node in nodes:
        fill(node, 500)
    leaving.call("CLUSTER", "DRAIN")
    (finding,) = doctor.await_findings(staying, "migration-needs-memory")
    assert doctor.target(finding) == staying.port and not jobs(leaving)
    assert leaving.cluster_info()["cluster_slot_migration_needs"] == "memory"
    assert 'skein_slot_migration_stalled{needs="memory"} 1' in metrics(leaving)
    doctor.apply(finding, NEW_LIMIT="16mb")
    await_drained(leaving)
    doctor.await_findings(staying, "migration-needs-memory", 0)
    assert 'skein_slot_migration_stalled{needs="memory"} 0' in metrics(leaving)
    doctor.expect_keys(staying)
    assert evicted(*nodes) == 0


@pytest.mark.slow
@doctor.remedy("migration-stalled", "CLUSTER GETSLOTMIGRATIONS")
def test_balancing_that_keeps_failing_names_the_cause(make_cluster: Factory, make_node: Factory) -> None:
    settings = {"cluster_auto_balance": "yes", "cluster_auto_balance_delay": 0, "hz": 100}
    library = "#!lua name=price\nredis.register_function('price', function() return %d end)"
    (old,) = nodes = make_cluster(1, **settings, http_port=harness.free_port())
    doctor.write_keys(old)
    old.call("FUNCTION", "LOAD", library % 2)
    new = make_node(**settings).start()
    new.call("FUNCTION", "LOAD", library % 1)
    clusters.introduce(old, [new])
    (finding,) = doctor.await_findings(new, "migration-stalled", saying="function library")
    assert "function library" in old.cluster_info()["cluster_slot_migration_waiting_for"]
    assert all(line.count(b":") == 1 for line in old.call("CLUSTER", "INFO").splitlines())
    assert 'skein_slot_migration_stalled{needs="repair"} 1' in metrics(old)
    assert "skein_slot_migration_failures_total 0" not in metrics(old)
    doctor.apply(finding)
    new.call("FUNCTION", "LOAD", "REPLACE", library % 2)
    await_that(lambda: len(scaled.slots(new)) == 8192, old.cluster_info, 60)
    doctor.await_findings(new, "migration-stalled", 0)
    doctor.expect_keys(nodes[0])


@pytest.mark.slow
def test_a_job_that_waits_for_a_replica_names_it(make_cluster: Factory, make_node: Factory) -> None:
    source, target, _ = nodes = make_cluster(3)
    replica = join(nodes, make_node(), target)
    put(source, [0], 1)
    replica.freeze()
    try:
        begin(source, target, 0, 0)
        doctor.await_findings(source, "migration-stalled", saying="(%s) has not caught up" % at(replica))
    finally:
        replica.process.send_signal(signal.SIGCONT)
    assert ended(source)["state"] == "success"
    doctor.await_findings(source, "migration-stalled", 0)


@pytest.mark.slow
def test_repeated_failures_of_an_operators_jobs_are_reported(make_cluster: Factory) -> None:
    source, target = make_cluster(2, **SMALL)
    put(source, [0], 400)
    fill(target, 500)
    for _ in range(3):
        refusal(source, target, 0, 0)
    doctor.await_findings(target, "migration-needs-memory")
    assert source.cluster_info()["cluster_slot_migration_failures"] == "3"
    move(source, target, 1, 1)
    doctor.await_findings(target, "migration-needs-memory", 0)
