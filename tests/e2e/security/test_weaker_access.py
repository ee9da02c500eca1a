"""A node with weaker access rules gets no data automatically, and the doctor reports what differs between nodes."""

from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness, scaled
from support.clusters import replicate
from support.logins import library, log_in_as
from support.replicas import linked
from support.waits import TIMEOUT, await_that

pytestmark = skein_only
Factory = Callable[..., Any]
PASSWORD = {"requirepass": "secret", "masterauth": "secret"}


def last_error(node: harness.Node) -> str:
    return str(resp.fields(node.call("CLUSTER", "DRAIN", "STATUS"))["last_error"])


def start(make_node: Factory, **directives: Any) -> harness.Node:
    node: harness.Node = make_node(**directives)
    log_in_as(node, "default", "secret")
    return node.start()


def invite(member: harness.Node, node: harness.Node) -> None:
    """A node without the password cannot join by itself."""
    clusters.introduce(member, [node])
    clusters.await_whole([member, node])


def refuses_to_follow(node: harness.Node) -> None:
    await_that(lambda: "access rules are weaker: its user" in str(node.call("CLUSTER", "EVENTS")), node.log_text)
    assert node.info("replication")["role"] == "master" and node.call("DBSIZE") == 0


@pytest.mark.core
@doctor.remedy("weaker-access")
def test_balancing_waits_for_the_password(make_node: Factory) -> None:
    balance = {"cluster_auto_balance": "yes", "cluster_auto_balance_delay": 0, "hz": 100}
    source = start(make_node, cluster_bootstrap="yes", **balance, **PASSWORD)
    doctor.write_keys(source)
    new = start(make_node, **balance)
    invite(source, new)
    await_that(lambda: last_error(source) or scaled.slots(new))
    assert "its user 'default' needs no password" in last_error(source) and not scaled.slots(new)

    doctor.follow(source, "weaker-access")
    new.call("CONFIG", "SET", "requirepass", "secret")
    await_that(lambda: len(scaled.slots(new)) == harness.SLOTS // 2, source.log_text, 2 * TIMEOUT)
    doctor.expect_keys(source)


@pytest.mark.slow
def test_a_drain_avoids_a_node_with_a_revoked_user(make_node: Factory) -> None:
    source, target = (start(make_node, hz=100, **PASSWORD) for _ in range(2))
    target.call("ACL", "SETUSER", "revoked", "on", ">old", "~*", "+@read")
    clusters.form([source, target])
    source.call("CLUSTER", "DRAIN")
    await_that(lambda: last_error(source) or len(scaled.slots(source)) != harness.SLOTS // 2)
    assert "its user 'revoked' does not exist on the source" in last_error(source)
    assert len(scaled.slots(source)) == harness.SLOTS // 2
    target.call("ACL", "DELUSER", "revoked")
    await_that(lambda: not scaled.slots(source), source.log_text, 60)


def test_the_doctor_does_not_offer_a_weaker_node_as_a_replica(make_node: Factory) -> None:
    primary, spare = start(make_node, cluster_bootstrap="yes", **PASSWORD), start(make_node)
    invite(primary, spare)
    doctor.await_findings(primary, "weaker-access")
    assert b"NEW_HOST" in doctor.await_findings(primary, "no-replica")[0][b"commands"][0]


@pytest.mark.slow
def test_a_weaker_spare_leaves_its_place_to_another(make_node: Factory) -> None:
    shape = {"cluster_primaries": 1, "cluster_replicas": 1, "masterauth": "secret"}
    primary = start(make_node, cluster_bootstrap="yes", **PASSWORD)
    doctor.write_keys(primary)
    # The one with the lower ID has the first turn.
    weak, good = sorted((start(make_node, **shape) for _ in range(2)), key=harness.Node.node_id)
    good.call("CONFIG", "SET", "requirepass", "secret")
    invite(primary, weak)
    refuses_to_follow(weak)
    clusters.meet(good, primary)
    await_that(lambda: linked(good), good.log_text)
    refuses_to_follow(weak)

    weak.call("CONFIG", "SET", "requirepass", "secret", "cluster-replicas", 2)
    await_that(lambda: linked(weak), weak.log_text)


@pytest.mark.slow
def test_a_weaker_successor_does_not_take_over_a_lost_shard(make_node: Factory) -> None:
    shape = {"cluster_primaries": 3, "cluster_replicas": 0, "cluster_replace_lost_shards": "yes"}
    nodes = [start(make_node, cluster_announce_human_nodename=name, **shape, **PASSWORD) for name in "abc"]
    clusters.introduce(nodes[0], nodes[1:])
    clusters.await_whole(nodes)
    nodes[2].kill()
    successor = start(make_node, cluster_announce_human_nodename="c", **shape)
    clusters.introduce(nodes[0], [successor])
    await_that(lambda: scaled.slots(successor) or "access rules are weaker" in successor.log_text(), successor.log_text)
    assert not scaled.slots(successor)
    successor.call("CONFIG", "SET", "requirepass", "secret")
    await_that(lambda: scaled.slots(successor), successor.log_text)


@pytest.mark.slow
def test_a_weaker_replica_does_not_migrate(make_node: Factory) -> None:
    first, orphan, third, lost, *surplus = nodes = [start(make_node, **PASSWORD) for _ in range(6)]
    clusters.form(nodes[:3])
    for replica, primary in ((lost, orphan), (surplus[0], first), (surplus[1], first)):
        clusters.meet(replica, third)
        replicate(replica, primary)
    for node in surplus:
        node.call("ACL", "SETUSER", "extra", "on", "nopass", "~*", "+@all")
    await_that(lambda: all(node.call("CLUSTER", "REPLICAS", orphan.node_id()) for node in surplus))
    lost.kill()
    mover = min(surplus, key=harness.Node.node_id)
    await_that(lambda: "its user 'extra' does not exist" in mover.log_text(), mover.log_text, 60)
    assert mover.info("replication")["master_port"] == str(first.port)
    mover.call("ACL", "DELUSER", "extra")
    await_that(lambda: mover.info("replication")["master_port"] == str(orphan.port), mover.log_text)


@doctor.remedy("unequal-users")
@doctor.remedy("unequal-libraries")
def test_the_doctor_reports_differences(make_cluster: Factory) -> None:
    first, second = make_cluster(2)
    doctor.write_keys(first)
    first.call("ACL", "SETUSER", "app", "on", ">one", "~*", "+@all")
    first.call("FUNCTION", "LOAD", library("f", 1))
    first.call("CONFIG", "SET", "timeout", 900, "replica-priority", 7)
    for node in (first, second):  # as the Helm chart's helper has
        node.call("ACL", "SETUSER", "helper", "on", ">%d" % node.port, "+config|set")

    doctor.apply(doctor.await_findings(second, "unequal-users", saying="Users differ (app),")[0])
    doctor.follow(second, "unequal-libraries")
    assert b"timeout differs: '900' on" in doctor.await_findings(second, "unequal-setting")[0][b"text"]

    address = "127.0.0.1:%d" % first.port
    harness.run([harness.admin_binary(), "acl", address, "setuser", "app", "on", ">one", "~*", "+@all"])
    harness.run([harness.admin_binary(), "config", address, "set", "timeout", "900"])
    second.call("FUNCTION", "LOAD", "REPLACE", library("f", 1))
    await_that(lambda: not [one for one in doctor.findings(second) if one[b"code"].startswith((b"unequal", b"weaker"))],
               lambda: doctor.findings(second))
    doctor.expect_keys(first)
