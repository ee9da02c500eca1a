"""sentinel-port: its replies beside those of Redis Sentinel, events, failover, and access control."""

import contextlib
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import peers
import resp
from conftest import skein_only
from support import harness, quorum, sentinels, unsharded
from support.quorum import MakeNode
from support.replicas import linked
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only

ADDRESS = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")


def single(make_node: MakeNode, **directives: Any) -> harness.Node:
    node = make_node(cluster_sharding="no", cluster_bootstrap="yes", **sentinels.ports(), **directives).start()
    return unsharded.await_primary([node])


def codes(client: resp.Client, *commands: str) -> list[str]:
    replies = client.pipeline([command.split() for command in commands])
    return [reply.code if isinstance(reply, resp.Error) else "ok" for reply in replies]


def events_until(subscriber: resp.Client, channel: str) -> list[str]:
    events: list[str] = []
    while not events or not events[-1].startswith(channel + " "):
        events.append(b" ".join(subscriber.reply()[-2:]).decode())
    return events


def masked(text: bytes) -> bytes:
    """Without IDs, numbers and string lengths. The sizes of aggregates remain."""
    return re.sub(rb"(?<![*%>\d])\d+", b"N", re.sub(rb"[0-9a-f]{40}", b"ID", text))


@pytest.fixture
def redis_sentinel(make_node: MakeNode, tmp_path: pathlib.Path) -> Iterator[int]:
    """The port of one of three Sentinels that watch a primary with two replicas."""
    settings = {"binary": peers.redis(), "cluster_enabled": "no", "repl_diskless_sync_delay": 0}
    primary = make_node(**settings).start()
    replicas = [make_node(replicaof=["127.0.0.1", primary.port], **settings).start() for _ in range(2)]
    await_that(lambda: all(map(linked, replicas)))
    with contextlib.ExitStack() as running:
        for index in range(3):
            port, file = harness.free_port(), tmp_path / ("sentinel-%d.conf" % index)
            file.write_text("bind 127.0.0.1\nport %d\nsentinel monitor mymaster 127.0.0.1 %d 2\n"
                            % (port, primary.port))
            sentinel = subprocess.Popen([peers.redis(), file, "--sentinel"], cwd=tmp_path, stdout=subprocess.DEVNULL)
            running.callback(running.enter_context(sentinel).kill)

        def knows_all() -> bool:
            with resp.Client(port) as client:
                others = [resp.as_map(one) for kind in ("REPLICAS", "SENTINELS")
                          for one in client.call("SENTINEL", kind, "mymaster")]
            return [one["flags"] for one in others if one["runid"]] == [b"slave"] * 2 + [b"sentinel"] * 2

        await_that(knows_all)
        yield port


@pytest.mark.extras
def test_replies_and_events_match_redis_sentinel(make_node: MakeNode, redis_sentinel: int) -> None:
    named = ["MASTER", "REPLICAS", "SLAVES", "SENTINELS", "GET-MASTER-ADDR-BY-NAME", "CKQUORUM"]
    commands = [*("SENTINEL %s %s" % (word, name) for word in named for name in ("mymaster", "other", "")),
                "SENTINEL MASTERS", "SENTINEL MYID", "SENTINEL", "SENTINEL NOTHING", "SENTINEL FAILOVER other", "ROLE",
                "PING", "PING x", "INFO sentinel", "CLIENT SETNAME x", "CLIENT GETNAME", "CLIENT SETINFO LIB-NAME x",
                "CLIENT ID", "AUTH x", "GET x", "SELECT 1", "UNSUBSCRIBE", "SUBSCRIBE a", "PSUBSCRIBE b*", "PING",
                "UNSUBSCRIBE", "PUNSUBSCRIBE b*", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "CLIENT GETREDIR",
                "CLIENT TRACKING OFF", "CLIENT TRACKINGINFO", "CLIENT TRACKING MAYBE", "CLIENT NO-EVICT ON",
                "CLIENT REPLY ON", "ACL WHOAMI", "ACL USERS", "SENTINEL PENDING-SCRIPTS", "SENTINEL FLUSHCONFIG",
                "SENTINEL RESET other", "SENTINEL INFO-CACHE other", "SENTINEL CONFIG GET announce-[hp]* loglevel",
                "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *", "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 x 0 *"]
    with sentinels.connect(sentinels.form(make_node)[0]) as ours, resp.Client(redis_sentinel, timeout=60) as theirs:
        for command in ["HELLO 2", *commands, "HELLO 3", *commands]:
            for client in (ours, theirs):
                client.send(*command.split())
            assert masked(ours.raw_reply()) == masked(theirs.raw_reply()), command
        events = []
        for client in (ours, theirs):
            with resp.Client(client.address[1], timeout=60) as subscriber:
                subscriber.call("PSUBSCRIBE", "*")
                assert client.call("SENTINEL", "FAILOVER", "mymaster") == b"OK"
                seen = events_until(subscriber, "+switch-master") + events_until(subscriber, "+slave")
                events.append({masked(event.encode()) for event in seen if "sdown" not in event})
        assert len(events[0]) == 4 and events[0] <= events[1]


@pytest.mark.extras
def test_every_harmless_command_of_redis_sentinel_is_known(make_node: MakeNode, redis_sentinel: int) -> None:
    harmful = set(b"acl|deluser acl|load acl|save acl|setuser client|kill client|pause client|unblock client|unpause "
                  b"publish shutdown sentinel|debug sentinel|monitor sentinel|remove sentinel|set "
                  b"sentinel|simulate-failure".split())
    with resp.Client(redis_sentinel, timeout=60) as theirs:
        names = set(theirs.call("COMMAND", "LIST")) - {b"acl", b"client"}
    node = single(make_node)

    def unknown(name: bytes) -> bool:
        with sentinels.connect(node) as client:
            client.send(*name.split(b"|"))
            return client.raw_reply().startswith(b"-ERR unknown")

    assert set(filter(unknown, names)) == harmful


@pytest.mark.slow
@pytest.mark.parametrize("write_commit", ["quorum", "memory"])
def test_any_node_starts_a_failover(make_node: MakeNode, write_commit: str) -> None:
    nodes = sentinels.form(make_node, write_commit=write_commit)
    for index in range(3):
        old = nodes[0]
        assert old.call("INCR", "count") == index + 1
        assert sentinels.ask(nodes[index], "FAILOVER") == b"OK"
        await_that(lambda: linked(old))
        nodes = unsharded.await_settled(nodes)
        sentinels.await_healthy(nodes)
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    await_that(lambda: all(one["slave-priority"] == b"0" for one in sentinels.listed(nodes[0], "REPLICAS")))
    with pytest.raises(resp.Error, match="^NOGOODSLAVE"):
        sentinels.ask(nodes[0], "FAILOVER")


def test_a_witness_is_a_sentinel_but_no_replica(make_node: MakeNode) -> None:
    *copies, witness = nodes = unsharded.make(make_node, each=sentinels.ports, cluster_replicas=1)
    witness.directives["cluster_witness"] = "yes"
    for node in nodes:
        node.start()
    primary, replica = unsharded.await_settled(copies)
    sentinels.await_healthy(nodes, replicas=1)
    assert len(sentinels.listed(primary, "SENTINELS")) == 2
    await_that(lambda: sentinels.ask(witness, "FAILOVER"))
    await_that(lambda: sentinels.ask(witness, ADDRESS[1]) == [b"127.0.0.1", b"%d" % replica.port])


@pytest.mark.slow
def test_events_and_replies_after_kills(make_node: MakeNode) -> None:
    old, *replicas = sentinels.form(make_node)
    with sentinels.connect(replicas[0]) as subscriber:
        subscriber.call("PSUBSCRIBE", "*")
        old.kill()
        new, replica = unsharded.await_settled(replicas)
        events = events_until(subscriber, "+switch-master")
        assert events[-1] == "+switch-master mymaster 127.0.0.1 %d 127.0.0.1 %d" % (old.port, new.port)
        # The failover precedes any suspicion, so the old primary is first reported as down in its new role.
        assert events_until(subscriber, "+sdown")[-1].startswith("+sdown slave 127.0.0.1:%d " % old.port)
    await_that(lambda: {int(one["port"]): one["flags"] for one in sentinels.listed(new, "REPLICAS")} ==
               {old.port: b"s_down,slave,disconnected", replica.port: b"slave"})
    # A replica that is alone cannot know whom the others have elected.
    new.kill()
    await_that(lambda: sentinels.hangs_up(replica, *ADDRESS))
    with sentinels.connect(replica) as client:
        assert codes(client, "SENTINEL CKQUORUM mymaster") == ["NOQUORUM"]


@pytest.mark.slow
def test_a_node_that_cannot_name_the_primary_looks_unreachable(make_node: MakeNode) -> None:
    """Lettuce, Redisson and Predis ask the next Sentinel only after a failed connection or handshake."""
    def assert_unreachable(node: harness.Node) -> None:
        for command in ("HELLO 3", "AUTH secret", "PING", "INFO", "SUBSCRIBE +switch-master", "SENTINEL MASTERS",
                        "SENTINEL REPLICAS mymaster", " ".join(ADDRESS)):
            assert sentinels.hangs_up(node, *command.split()), command

    assert_unreachable(make_node(cluster_sharding="no", **sentinels.ports()).start())
    lonely, *others = reversed(sentinels.form(make_node))
    with sentinels.connect(lonely) as subscriber, sentinels.connect(lonely) as pooled:
        subscriber.call("SUBSCRIBE", "+switch-master")
        pooled.call("PING")
        for node in others:
            node.freeze()
        assert subscriber.at_end()
        pooled.send(*ADDRESS)
        assert pooled.at_end()
    assert_unreachable(lonely)
    for node in others:
        node.process.send_signal(signal.SIGCONT)
    await_that(lambda: sentinels.ask(lonely, ADDRESS[1]))


@pytest.mark.slow
def test_a_restarting_node_never_denies_the_name(make_node: MakeNode) -> None:
    primary, replica, _ = sentinels.form(make_node, cluster_node_timeout=15000)
    primary.call("EVAL", "for i = 1, 50000 do redis.call('SET', i, i) end", 0)
    assert replica.terminate() == 0
    replica.launch()
    answers = []
    while not answers:
        assert replica.is_running()
        with contextlib.suppress(OSError):
            answers.append(sentinels.ask(replica, ADDRESS[1]))
    assert answers == [[b"127.0.0.1", b"%d" % primary.port]]


@pytest.mark.slow
def test_a_replica_is_listed_with_the_state_of_its_replication_link(make_node: MakeNode) -> None:
    primary, broken, healthy = nodes = sentinels.form(make_node, write_commit="memory")
    broken.call("CONFIG", "SET", "replica-priority", 1)
    quorum.cut_replication(broken)
    await_that(lambda: all(sentinels.usable(node) == {healthy.port} for node in nodes))
    await_that(lambda: {int(one["port"]) for one in sentinels.listed(primary, "REPLICAS")
                        if one["flags"] == b"slave" and int(one["master-link-down-time"]) > 0} == {broken.port})
    assert sentinels.ask(primary, "FAILOVER") == b"OK"
    assert unsharded.await_primary(nodes[1:]) is healthy
    broken.call("CONFIG", "SET", "masterauth", "")
    sentinels.await_healthy(nodes)


@pytest.mark.slow
def test_an_unannounced_replica_is_not_listed_but_can_be_elected(make_node: MakeNode) -> None:
    primary, hidden, other = nodes = sentinels.form(make_node)
    hidden.call("CONFIG", "SET", "replica-announced", "no")
    other.call("CONFIG", "SET", "replica-priority", 0)
    await_that(lambda: all([(int(one["port"]), one["slave-priority"]) for one in sentinels.listed(node, "REPLICAS")] ==
                           [(other.port, b"0")] for node in nodes))
    primary.kill()
    assert unsharded.await_primary([hidden, other]) is hidden


@pytest.mark.slow
def test_a_failed_primary_is_named_until_it_is_replaced(make_node: MakeNode) -> None:
    primary, replica, _ = sentinels.form(make_node, cluster_replica_no_failover="yes")
    primary.kill()
    await_that(lambda: resp.as_map(sentinels.ask(replica, "MASTER"))["flags"] == b"s_down,o_down,master,disconnected")
    assert sentinels.ask(replica, ADDRESS[1]) == [b"127.0.0.1", b"%d" % primary.port]


@pytest.mark.core
def test_the_port_gives_no_access_to_data(make_node: MakeNode) -> None:
    node = single(make_node)
    with sentinels.connect(node) as client, node.client() as data:
        assert client.call(*ADDRESS) == [b"127.0.0.1", b"%d" % node.port]
        offered = (rb"auth|hello|ping|quit|info|role|p?(un)?subscribe|command.*|"
                   rb"acl.(cat|dryrun|genpass|getuser|help|list|log|users|whoami)|"
                   rb"client.(caching|capa|get.*|help|id|info|list|no-.*|reply|set.*|tracking.*)")
        for name in (name for name in data.call("COMMAND", "LIST") if not re.fullmatch(offered, name)):
            with pytest.raises(resp.Error, match="^ERR unknown command"):
                client.call(*name.split(b"|"))
        assert codes(client, "SUBSCRIBE" + " x" * 300) == ["ERR"]
        data.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", client.call("CLIENT", "ID"))
        client.call("PSUBSCRIBE", "*")
        assert data.call("PUBLISH", "+switch-master", "forged") == 0
        data.call("SET", "key", "value")
        assert client.call("PING") == [b"pong", b""]
    assert node.terminate() == 0


def test_tracking_on_the_port_reveals_no_keys(make_node: MakeNode) -> None:
    node = single(make_node)
    with sentinels.connect(node) as client, sentinels.connect(node) as redirecting, node.client() as data:
        for one in (client, data):
            one.call("HELLO", 3)
        assert client.call("CLIENT", "TRACKING", "ON", "BCAST") == b"OK"
        assert redirecting.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", data.call("CLIENT", "ID")) == b"OK"
        node.call("SET", "key", "value")
        for one in (client, data):
            one.send("PING")
            assert one.raw_reply() == b"+PONG\r\n"


def test_client_reply(make_node: MakeNode) -> None:
    with sentinels.connect(single(make_node)) as client:
        for command in ("CLIENT REPLY SKIP", "PING 1", "PING 2", "CLIENT REPLY SKIP", "CLIENT LIST", "PING 3",
                        "CLIENT REPLY OFF", "SENTINEL MASTERS", "CLIENT LIST", "CLIENT REPLY ON", "PING 4"):
            client.send(*command.split())
        assert [client.reply() for _ in range(4)] == [b"2", b"3", b"OK", b"4"]


def test_users_and_clients_are_shown_only_with_permission(make_node: MakeNode) -> None:
    node = single(make_node, sentinel_auth="no")
    node.call("ACL", "SETUSER", "finder", "on", ">find")
    sentinels.require_password([node], "secret")
    commands = ("CLIENT LIST", "ACL LIST", "ACL USERS", "ACL GETUSER default", "ACL LOG", "ACL DRYRUN default PING")
    with sentinels.connect(node) as client:
        assert codes(client, *commands) == ["NOAUTH"] * 6
        assert codes(client, "AUTH finder find", *commands) == ["ok"] + ["NOPERM"] * 6
        assert codes(client, "AUTH secret", *commands) == ["ok"] * 7
    with sentinels.connect(single(make_node, rename_command=["ACL", "HIDDEN"])) as client:
        assert codes(client, "ACL LIST", "CLIENT LIST") == ["ERR", "ok"]


def test_a_long_pipeline_is_answered_in_order(make_node: MakeNode) -> None:
    with sentinels.connect(single(make_node)) as client:
        replies = client.pipeline([words for n in range(1000) for words in (("PING", n), ("SENTINEL", "MASTERS"))])
        assert list(map(int, replies[::2])) == list(range(1000))


def test_passwords_and_permissions(make_node: MakeNode) -> None:
    node = single(make_node)
    node.call("ACL", "SETUSER", "finder", "on", ">find")
    sentinels.require_password([node], "secret")
    commands = ("HELLO 2", "SENTINEL MASTERS", "SENTINEL FAILOVER mymaster")
    with sentinels.connect(node) as client:
        assert codes(client, "AUTH wrong", "SUBSCRIBE x", *commands) == ["WRONGPASS"] + ["NOAUTH"] * 4
        node.call("CONFIG", "SET", "sentinel-auth", "no")
        assert codes(client, *commands) == ["ok", "ok", "NOAUTH"]
        node.call("CONFIG", "SET", "sentinel-auth", "yes")
        assert codes(client, "AUTH secret", *commands) == ["ok", "ok", "ok", "NOGOODSLAVE"]
        assert codes(client, "HELLO 2 AUTH finder find", *commands) == ["ok", "ok", "ok", "NOPERM"]
        client.call("SUBSCRIBE", "+switch-master")
        node.call("ACL", "SETUSER", "other")
        assert client.call("PING") == [b"pong", b""]
        node.call("ACL", "DELUSER", "finder")
        assert client.at_end()


@pytest.mark.slow
@pytest.mark.parametrize("change", [("sentinel-tls", "yes"), ("port", "0", "tls-cluster", "no")])
def test_tls_clients_are_given_the_tls_port(make_node: MakeNode, tmp_path: pathlib.Path,
                                            change: tuple[str, ...]) -> None:
    site, tls_port = Site(tmp_path / "site"), harness.free_port()
    node = single(make_node, **site.directives(tls_port))
    assert sentinels.ask(node, ADDRESS[1])[1] == b"%d" % node.port
    node.call("CONFIG", "SET", *change)

    def address(certificate: str | None) -> list[bytes]:
        with sentinels.connect(node, context=site.context(certificate)) as client:
            return client.call(*ADDRESS)

    await_that(lambda: address("client") == [b"127.0.0.1", b"%d" % tls_port])
    with pytest.raises(OSError):
        address(None)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_a_primary_in_an_endless_script_is_replaced(make_node: MakeNode, mode: str) -> None:
    nodes = primary, *replicas = sentinels.form(make_node, write_commit=mode, busy_reply_threshold=100)
    with primary.client() as client:
        client.send("EVAL", "redis.call('SET', 'half', 1) while true do end", 0)
        successor = unsharded.await_primary(replicas)
        assert successor.call("GET", "half") is None
        await_that(lambda: all(sentinels.ask(node, ADDRESS[1]) == [b"127.0.0.1", b"%d" % successor.port]
                               for node in replicas))
        await_that(lambda: sentinels.hangs_up(primary, *ADDRESS) or
                   sentinels.ask(primary, ADDRESS[1]) != [b"127.0.0.1", b"%d" % primary.port])
        with primary.client() as operator:
            operator.send("SHUTDOWN", "NOSAVE")
            assert primary.wait() == 0
    primary.start()
    assert unsharded.await_settled(nodes)[0] is successor and primary.call("GET", "half") is None


def test_announced_addresses(make_node: MakeNode) -> None:
    primary, replica, _ = sentinels.form(make_node)
    primary.call("CONFIG", "SET", "cluster-announce-client-ipv4", "127.0.0.9", "cluster-announce-client-port", 1234,
                 "sentinel-announce-port", 4321, "cluster-announce-hostname", "first.invalid")
    for preference, host in (("ip", b"127.0.0.9"), ("hostname", b"first.invalid")):
        replica.call("CONFIG", "SET", "cluster-preferred-endpoint-type", preference)
        await_that(lambda: sentinels.ask(replica, ADDRESS[1]) == [host, b"1234"])
        assert (host, b"4321") in [(one["ip"], one["port"]) for one in sentinels.listed(replica, "SENTINELS")]


def test_the_primary_name(make_node: MakeNode) -> None:
    with sentinels.connect(single(make_node, sentinel_primary_name="jobs")) as client:
        assert client.call(*ADDRESS) is None
        assert resp.as_map(client.call("SENTINEL", "MASTER", "jobs"))["name"] == b"jobs"


@pytest.mark.parametrize("directives, reason", [
    ({"cluster_sharding": "yes"}, "needs an unsharded cluster"), ({"http_port": 26379}, "is already a"),
    ({"sentinel_tls": "yes"}, "needs a tls-port"), ({"sentinel_primary_name": "a,b"}, "sentinel-primary-name has")])
def test_invalid_settings(make_node: MakeNode, directives: dict[str, Any], reason: str) -> None:
    node = make_node(**{"cluster_sharding": "no", "sentinel_port": 26379, **directives})
    done = harness.run([*node.command(), "--check-config"], check=False)
    assert done.returncode != 0 and reason in done.stdout, done.stdout
