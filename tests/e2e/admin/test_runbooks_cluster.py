"""CLUSTER DOCTOR names each outage, and both its commands and those of the runbooks end it."""

import pathlib
import shutil

import pytest
import redis

from conftest import skein_only
from support import clusters, doctor, harness, lost_slots, migrations, runbooks
from support.doctor import apply, await_findings, findings
from support.outages import KEYS, PATIENCE, Factory, await_writable, fill, fill_in
from support.replica_groups import make_groups as make_groups_fixture, view
from support.replicas import linked
from support.stateful_set import KEYS as POD_KEYS, Pods, is_primary
from support.tls_site import Site
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
make_groups = make_groups_fixture


def test_lost_node(make_groups: Factory, make_node: Factory, make_sandbox: Factory) -> None:
    groups = make_groups((1, 0, 0), cluster_replica_no_failover="yes")
    fill(groups)
    (lost, (replica,)), (other, _), _ = groups
    new, sandbox = make_node().start(), make_sandbox()
    page = fill_in(runbooks.Page("lost-node"), SURVIVOR_PORT=replica.port, LOST_ID=lost.node_id(),
                   NEW_HOST="127.0.0.1", NEW_PORT=new.port, PRIMARY_ID=replica.node_id())
    lost.kill()
    (finding,) = await_findings(other, "failover-blocked")
    assert finding[b"commands"] == [b"redis-cli -h 127.0.0.1 -p %d CLUSTER FAILOVER FORCE" % replica.port]
    other.await_state("fail")
    with redis.Redis("127.0.0.1", other.port) as client:
        assert "failed" in client.execute_command("CLUSTER INFO")["cluster_fail_reason"]
    page.expect(sandbox, page.run(sandbox, 2))
    await_writable(replica, "b")
    await_findings(replica, "node-down")
    page.run(sandbox, 2)
    poll_until(lambda: replica.node_id() in view(new), PATIENCE)
    page.run(sandbox)
    page.finish()
    poll_until(lambda: linked(new), PATIENCE)
    assert replica.call("GET", "b") == b"kept"
    await_findings(other, "node-down", 0)
    doctor.expect_keys(replica)


def test_lost_shard(make_groups: Factory, make_node: Factory, make_sandbox: Factory) -> None:
    groups = make_groups((1, 0, 0))
    fill(groups)
    (lost, (replica,)), (survivor, _), (third, _) = groups
    backup, sandbox = make_node(cluster_enabled="no"), make_sandbox()
    lost.call("SAVE")
    shutil.copy(lost.folder / "dump.rdb", backup.folder)
    page = fill_in(runbooks.Page("lost-shard"), SURVIVOR_HOST="127.0.0.1", SURVIVOR_PORT=survivor.port,
                   LOST_PRIMARY_ID=lost.node_id(), LOST_REPLICA_ID=replica.node_id(), FIRST_SLOT=0,
                   LAST_SLOT=harness.spread(3)[0][1], BACKUP_HOST="127.0.0.1", BACKUP_PORT=backup.start().port)
    replica.kill()
    lost.kill()
    assert page.quotes(await_findings(survivor, "shard-down")[0][b"text"].decode())
    survivor.await_state("fail")
    page.run(sandbox)
    await_writable(survivor, "c")
    after = page.skip(0)
    page.run(sandbox)
    page.skip_to(after)
    page.run(sandbox)
    page.run(sandbox)
    clusters.await_whole([survivor, third])
    await_writable(survivor, "b")
    assert survivor.call("GET", "b") is None
    page.run(sandbox)
    page.finish()
    assert survivor.call("GET", "b") == survivor.call("GET", "c") == b"kept"
    for tag in "bc":
        doctor.expect_keys(survivor, tag=tag)


def test_lost_shard_whose_nodes_have_been_replaced(make_node: Factory, make_sandbox: Factory) -> None:
    pods, sandbox = Pods(make_node), make_sandbox()
    survivor = next(node for node in pods.nodes if node not in pods.shard())
    page = fill_in(runbooks.Page("lost-shard"), SURVIVOR_PORT=survivor.port)
    pods.lose_shard()
    pods.wait(lambda: all(findings(node, "shard-lost") for node in pods.nodes))
    assert page.quotes(findings(survivor, "shard-lost")[0][b"text"].decode())
    page.run(sandbox)
    assert page.run(sandbox).strip() == "1"
    pods.await_whole()
    await_writable(pods.shard()[0], "b")


@doctor.remedy("shard-lost", "CLUSTER REPLACE-LOST-SHARDS")
@doctor.remedy("shard-replaced", "CLUSTER EVENTS")
def test_advice_replaces_a_lost_shard(make_node: Factory) -> None:
    pods = Pods(make_node)
    survivor = next(node for node in pods.nodes if node not in pods.shard())
    lost = pods.lose_shard()
    pods.wait(lambda: all(findings(node, "shard-lost") for node in pods.nodes))
    apply(await_findings(survivor, "shard-lost", saying="REPLACE-LOST-SHARDS")[0])
    pods.await_whole()
    doctor.follow(survivor, "shard-replaced")
    doctor.expect_keys(pods.shard()[0], 0)
    assert sum(node.call("DBSIZE") for node in pods.nodes if is_primary(node)) == POD_KEYS - lost


@pytest.mark.core
def test_lost_majority(make_groups: Factory, make_sandbox: Factory) -> None:
    pair, trio, sandbox = make_groups((1,)), make_groups((2,)), make_sandbox()
    fill(pair)
    fill(trio)
    (lost, (replica,)), (primary, voters) = pair[0], trio[0]
    await_findings(primary, "", 0)
    assert primary.cluster_info()["cluster_fail_reason"] == "none"
    page = fill_in(runbooks.Page("lost-majority"), REPLICA_PORT=replica.port, PRIMARY_PORT=primary.port,
                   FIRST_LOST_ID=voters[0].node_id(), SECOND_LOST_ID=voters[1].node_id())
    for node in (lost, *voters):
        node.kill()
    for node, code in ((replica, "failover-without-majority"), (primary, "voters-down")):
        assert page.quotes(await_findings(node, code)[0][b"text"].decode())
        node.await_state("fail")
        assert "CLUSTER DOCTOR" in node.cluster_info()["cluster_fail_reason"]
        page.run(sandbox)
        await_writable(node, "b")
        doctor.expect_keys(node)
    page.finish()


@pytest.mark.parametrize("replicas", [(1, 1, 0), (1, 0, 0), (0, 0, 0)], ids=str)
def test_advice_recovers_from_two_lost_primaries(make_groups: Factory, replicas: tuple[int, ...]) -> None:
    groups = make_groups(replicas)
    fill(groups)
    survivor = groups[2][0]
    for primary, _ in groups[:2]:
        primary.kill()
    for finding in (await_findings(survivor, "failover-without-majority", sum(replicas)) +
                    await_findings(survivor, "shard-down", 2 - sum(replicas))):
        apply(finding)
    for key, (primary, its) in zip(KEYS, groups):
        owner = its[0] if its else survivor
        await_writable(owner, key)
        assert owner.call("GET", key) == (b"kept" if its or primary is survivor else None)
        doctor.expect_keys(owner, doctor.KEYS if its or primary is survivor else 0, key)


@pytest.mark.core
@doctor.remedy("unequal-setting", "CONFIG SET")
def test_advice_equalizes_settings(make_cluster: Factory) -> None:
    nodes = make_cluster(3)
    doctor.write_keys(nodes[2], tag="a")
    nodes[2].call("CONFIG", "SET", "cluster-node-timeout", 9000, "cluster-require-full-coverage", "no",
                  "cluster-allow-reads-when-down", "yes", "cluster-replica-validity-factor", 0, "appendfsync", "no",
                  "min-replicas-to-write", 1, "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
    for finding in await_findings(nodes[0], "unequal-setting", 8):
        apply(finding)
    await_findings(nodes[0], "unequal-setting", 0)
    doctor.expect_keys(nodes[2], tag="a")


@doctor.remedy("certificate-expiry", "CONFIG SET")
def test_a_renewed_certificate_counts_once_it_is_loaded(make_node: Factory, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "site")
    site.issue("node", days=1)
    node = make_node(cluster_bootstrap="yes", **site.directives(harness.free_port())).start()
    site.issue("node", days=90)
    assert b"tls-cert-file" in await_findings(node, "certificate-expiry")[0][b"text"]
    doctor.write_keys(node)
    doctor.follow(node, "certificate-expiry", NEW_FILE=site.path("node.crt"))
    # The authority is valid for two days, so it expires next.
    poll_until(lambda: b"tls-ca" in await_findings(node, "certificate-expiry")[0][b"text"], PATIENCE)
    doctor.expect_keys(node)


@pytest.mark.parametrize("holder", ["saves by itself", "has slots", "has no slots", "is a replica"])
def test_lost_keys(make_node: Factory, make_sandbox: Factory, holder: str) -> None:
    roles = "PPP0" if holder == "is a replica" else "PPP"
    nodes = clusters.form((make_node(appendonly="yes", client_loops=2, storage_shards=3) for _ in roles), roles)
    loser, winner = nodes[:2]
    keeper = nodes[3] if holder == "is a replica" else loser
    slot, sandbox = harness.key_slot(b"b"), make_sandbox()
    page = fill_in(runbooks.Page("lost-keys"), MEMBER_HOST="127.0.0.1", MEMBER_PORT=winner.port, FIRST_SLOT=slot,
                   LAST_SLOT=slot, NEW_OWNER_PORT=winner.port, FORMER_OWNER_PORT=keeper.port,
                   FORMER_OWNER_ID=keeper.node_id())
    page.substitute("/var/lib/skein", str(keeper.folder))
    page.substitute("skein-admin", harness.admin_binary())
    doctor.write_keys(loser, replicas=roles.count("0"))
    if holder != "saves by itself":
        loser.call("CLUSTER", "SETSLOT", slot, "MIGRATING", winner.node_id())  # postpones the deletion
    lost_slots.seize(winner, loser, *((slot, slot) if holder == "has slots" else harness.spread(3)[0]))
    if holder == "saves by itself":
        poll_until(lambda: loser.call("DBSIZE") == 0, PATIENCE)
        page.expect(sandbox, loser.log_text())
    else:
        loser.kill()
        if keeper is loser:
            loser.start().call("CLUSTER", "SETSLOT", slot, "STABLE")
            clusters.await_whole(nodes)
        (finding,) = await_findings(winner, "unserved-data", saying=":%d has %d keys" % (keeper.port, doctor.KEYS))
        assert page.quotes(finding[b"text"].decode()) and finding[b"text"].endswith(b"%d and %d" % (slot, slot))
        page.skip_to(len(page.blocks) - 2)
        after = page.skip(1 if holder == "has slots" else 0)
        page.run(sandbox)
        page.skip_to(after)
        page.finish()
        page.skip_to(0)
    if holder == "has slots":
        assert migrations.ended(winner)["state"] == "success"
    page.run(sandbox)
    doctor.expect_keys(loser if holder == "has slots" else winner)
