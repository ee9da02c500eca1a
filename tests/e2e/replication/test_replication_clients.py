"""What clients find on primaries and replicas outside a cluster: what is refused, what WAIT counts, who is there."""

from typing import Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.replicas import caught_up, follow, linked, replication, same
from support.waits import TIMEOUT, await_that
from support.wire import Wire

pytestmark = skein_only

Make = Callable[..., harness.Node]


def test_hello_says_what_the_node_is(make_alone: Make) -> None:
    def role(node: harness.Node) -> bytes:
        with node.client() as client:
            return client.call("HELLO", 3)[b"role"]

    primary, replica = make_alone().start(), make_alone().start()
    assert role(replica) == b"master"
    follow(replica, primary)
    assert (role(primary), role(replica)) == (b"master", b"replica")
    replica.call("REPLICAOF", "NO", "ONE")
    assert role(replica) == b"master"


@pytest.mark.core
def test_wait_counts_replicas(make_alone: Make) -> None:
    primary, replica = make_alone().start(), make_alone().start()
    with primary.client() as client:
        client.call("SET", "a", 1)
        assert client.call("WAIT", 1, 50) == 0
        follow(replica, primary)
        for i in range(50):
            client.call("SET", "a", i)
            assert client.call("WAIT", 1, 10000) == 1
        assert client.call("WAIT", 2, 50) == 1
        if primary.directives["appendonly"] == "yes":
            client.call("SET", "a", "durable")
            assert client.call("WAITAOF", 1, 1, 10000) == [1, 1]
        else:
            client.call("SET", "a", "nowhere")
            assert client.call("WAITAOF", 0, 1, 50) == [0, 0]
    replica.kill()
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    with primary.client() as client:
        client.call("SET", "a", 2)
        assert client.call("WAIT", 1, 50) == 0


def test_a_waiting_client_is_answered_when_the_replica_gets_on(make_alone: Make) -> None:
    primary, replica = make_alone().start(), make_alone().start()
    wire = Wire(primary.port)
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: linked(replica))
    wire.cut()
    await_that(lambda: not linked(replica))
    with primary.client(timeout=TIMEOUT) as client:
        client.call("SET", "a", 1)
        client.send("WAIT", 1, 0)
        await_that(lambda: primary.info("clients")["blocked_clients"] == "1")
        wire.mend()
        assert client.reply() == 1


def test_stale_data_is_refused_if_so_configured(make_alone: Make) -> None:
    primary, replica = make_alone().start(), make_alone(replica_serve_stale_data="no").start()
    primary.call("SET", "a", 1)
    follow(replica, primary)
    caught_up(primary, replica)
    assert replica.call("GET", "a") == b"1"
    primary.kill()
    await_that(lambda: not linked(replica))

    def refused() -> bool:
        try:
            replica.call("GET", "a")
        except resp.Error as error:
            return error.code == "MASTERDOWN"
        return False

    await_that(refused)
    replica.call("CONFIG", "SET", "replica-serve-stale-data", "yes")
    await_that(lambda: replica.call("GET", "a") == b"1")


def test_too_few_replicas_refuse_writes(make_alone: Make) -> None:
    primary, replica = make_alone(min_replicas_to_write=1).start(), make_alone().start()

    def writes() -> bool:
        return primary.call("SET", "a", 1) == b"OK"

    def refuses() -> bool:
        try:
            writes()
        except resp.Error as error:
            return error.code == "NOREPLICAS"
        return False

    await_that(refuses)
    follow(replica, primary)
    await_that(writes)
    assert replication(primary)["min_slaves_good_slaves"] == "1"
    replica.kill()
    await_that(refuses)


@pytest.mark.core
def test_expiry_is_the_primary_s_alone(make_alone: Make) -> None:
    primary, replica = make_alone().start(), make_alone().start()
    follow(replica, primary)
    wire = Wire(primary.port)
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: linked(replica))
    primary.call("SET", "short", "x", "PX", 700)
    caught_up(primary, replica)
    wire.cut()
    await_that(lambda: primary.call("EXISTS", "short") == 0)
    # Its time has passed: nobody is shown it, and it is there until the primary says DEL.
    await_that(lambda: replica.call("GET", "short") is None)
    assert replica.call("DBSIZE") == 1
    wire.mend()
    await_that(lambda: replica.call("DBSIZE") == 0)
    same(primary, replica)


def test_a_password_is_asked_for(make_alone: Make) -> None:
    primary = make_alone(requirepass="secret").launch()
    replica = make_alone(replicaof=["127.0.0.1", primary.port]).start()
    await_that(lambda: "NOAUTH" in replication(replica).get("flow0_error", ""), lambda: replica.log_text()[-2000:])
    replica.call("CONFIG", "SET", "masterauth", "secret")
    await_that(lambda: linked(replica))
    with primary.client() as client:
        client.call("AUTH", "secret")
        client.call("SET", "a", 1)
    await_that(lambda: replica.call("GET", "a") == b"1")


def test_replicaof_is_remembered_and_refused_where_it_cannot_be(make_alone: Make, make_node: Make) -> None:
    primary, replica = make_alone().start(), make_alone().start()
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port).startswith(b"OK Already")
    assert replica.call("CONFIG", "GET", "replicaof") == [b"replicaof", b"127.0.0.1 %d" % primary.port]
    with pytest.raises(resp.Error, match="Invalid master port"):
        replica.call("REPLICAOF", "127.0.0.1", 70000)
    with pytest.raises(resp.Error, match="integer"):
        replica.call("SLAVEOF", "127.0.0.1", "x")
    await_that(lambda: linked(replica))
    assert replica.call("SLAVEOF", "no", "one") == b"OK"
    assert replica.call("CONFIG", "GET", "replicaof") == [b"replicaof", b""]
    other = make_node(cluster_enabled="yes").start()
    with pytest.raises(resp.Error, match="REPLICAOF not allowed in cluster mode"):
        other.call("REPLICAOF", "127.0.0.1", primary.port)


def clients(node: harness.Node, *words: str) -> list[dict[str, str]]:
    return [dict(field.split("=", 1) for field in line.split(" "))
            for line in node.call("CLIENT", "LIST", *words).decode().splitlines()]


def test_flows_stand_among_the_clients_and_can_be_killed(make_node: Make) -> None:
    primary, replica = (make_node(cluster_enabled="no", client_loops=2).start() for _ in range(2))
    follow(replica, primary)
    for node, kind, flag, other in ((primary, "replica", "S", "master"), (replica, "master", "M", "slave")):
        found = clients(node, "TYPE", kind)
        assert len(found) == 1 and all(one["flags"] == flag and one["cmd"] == "logsync" for one in found), found
        assert clients(node, "TYPE", other) == []
        assert {one["id"] for one in found} < {one["id"] for one in clients(node)}
        assert clients(node, "ID", found[0]["id"])[0]["addr"] == found[0]["addr"]
    # The two ends of a connection name each other.
    assert ({(one["addr"], one["laddr"]) for one in clients(primary, "TYPE", "slave")}
            == {(one["laddr"], one["addr"]) for one in clients(replica, "TYPE", "primary")})
    for node, kind in ((primary, "slave"), (replica, "master")):
        before = {one["id"] for one in clients(node, "TYPE", kind)}
        assert node.call("CLIENT", "KILL", "TYPE", kind) == 1
        await_that(lambda: linked(replica) and len(clients(node, "TYPE", kind)) == 1 and
                   not before & {one["id"] for one in clients(node, "TYPE", kind)}, lambda: clients(node))
    primary.call("SET", "a", "1")
    same(primary, replica)
    one = clients(primary, "TYPE", "replica")[0]
    assert primary.call("CLIENT", "KILL", "ADDR", one["addr"]) == 1
    await_that(lambda: linked(replica))
    assert primary.call("CLIENT", "KILL", "ID", 999999) == 0
