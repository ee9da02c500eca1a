"""quorum-reads local: reads of committed data need no round trip, and writes still do."""

import select
import signal

import pytest

import resp
from conftest import skein_only
from support import harness, proxies
from support.quorum import PATIENT, MakeNode, await_value, form
from support.waits import await_that

pytestmark = skein_only

READS = [("GET", "b"), ("SISMEMBER", "{b}set", "m"), ("EXISTS", "b", "{b}none"), ("DBSIZE",),
         ("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "b")]
# None of them changes anything, but their replies promise that a write is in effect.
IDLE_WRITES = [[("SADD", "{b}set", "m")], [("DEL", "{b}none")], [("SETNX", "b", "other")],
               [("EVAL", "return redis.call('SADD', KEYS[1], 'm')", 1, "{b}set")],
               [("MULTI",), ("GET", "b"), ("SADD", "{b}set", "m"), ("EXEC",)]]


def frozen_replica(make_node: MakeNode, **directives: object) -> tuple[harness.Node, harness.Node]:
    primary, replica, _ = form(make_node, 1, 1, 1, **PATIENT, **directives)
    primary.call("SET", "b", "committed")
    primary.call("SADD", "{b}set", "m")
    replica.freeze()
    return primary, replica


def waits(primary: harness.Node, client: resp.Client, *commands: tuple[object, ...]) -> bool:
    """Whether the last command runs without being answered."""
    for command in commands[:-1]:
        client.call(*command)
    name = "cmdstat_" + str(commands[-1][0]).lower()
    before = primary.info("commandstats").get(name)
    client.send(*commands[-1])
    await_that(lambda: primary.info("commandstats").get(name) != before)
    return not select.select([client.socket], [], [], 0.05)[0]


@pytest.mark.core
def test_only_read_only_commands_skip_the_round_trip(make_node: MakeNode) -> None:
    primary, replica = frozen_replica(make_node, quorum_reads="local")
    with primary.client() as client:
        assert client.pipeline(READS) == [b"committed", 1, 1, 2, b"committed"]
        assert client.pipeline([("MULTI",), ("GET", "b"), ("EXEC",)])[-1] == [b"committed"]
    clients = [primary.client() for _ in IDLE_WRITES]
    for client, commands in zip(clients, IDLE_WRITES):
        assert waits(primary, client, *commands), commands
    replica.process.send_signal(signal.SIGCONT)
    assert [client.reply() for client in clients] == [0, 0, 0, 0, [b"committed", 0]]


def test_a_local_read_waits_for_the_write_that_it_has_seen(make_node: MakeNode) -> None:
    primary, replica = frozen_replica(make_node, quorum_reads="local")
    with primary.client() as writer, primary.client() as reader:
        assert waits(primary, writer, ("SET", "b", "pending"))
        assert reader.call("GET", "f") is None
        assert waits(primary, reader, ("GET", "b"))
        replica.process.send_signal(signal.SIGCONT)
        assert (writer.reply(), reader.reply()) == (b"OK", b"pending")


@pytest.mark.parametrize("later", [[], [("SET", "c", "pending")]], ids=["last", "between-writes"])
def test_a_key_that_a_writing_pipeline_only_reads_stays_readable(make_node: MakeNode,
                                                                 later: list[tuple[str, ...]]) -> None:
    primary, replica = frozen_replica(make_node, quorum_reads="local", client_loops=2, storage_shards=1)
    with primary.client() as writer, primary.client() as reader:
        commands = [("SET", "b", "pending"), ("GET", "f"), *later]
        writer.send_raw(b"".join(resp.encode(*words) for words in commands))
        await_that(lambda: "cmdstat_get" in primary.info("commandstats"))
        assert reader.call("GET", "f") is None
        assert waits(primary, reader, ("GET", "b"))
        replica.process.send_signal(signal.SIGCONT)
        assert [writer.reply() for _ in commands] == [b"OK", None, b"OK"][:len(commands)]
        assert reader.reply() == b"pending"


@pytest.mark.parametrize("default,other", [("linearizable", "local"), ("local", "linearizable"), ("local", "lease")])
def test_a_connection_overrides_the_directive(make_node: MakeNode, default: str, other: str) -> None:
    primary, _ = frozen_replica(make_node)
    assert primary.call("CONFIG", "GET", "quorum-reads")[1] == b"linearizable"
    primary.call("CONFIG", "SET", "quorum-reads", default)
    override = ("CLIENT", "QUORUM-READS", other)
    for setup, mode in (([], default), ([override], other), ([override, ("RESET",)], default),
                        ([override, ("CLIENT", "QUORUM-READS", "DEFAULT")], default)):
        with primary.client() as client:
            assert client.pipeline([*setup, ("CLIENT", "QUORUM-READS")])[-1] == mode.encode()
            assert waits(primary, client, ("GET", "b")) == (mode != "local"), setup
    for arguments in ["stale"], ["LOCAL", "LOCAL"]:
        with pytest.raises(resp.Error, match="LEASE, LINEARIZABLE, LOCAL and DEFAULT"):
            primary.call("CLIENT", "QUORUM-READS", *arguments)
    with primary.client() as client, pytest.raises(resp.Error, match="not allowed inside a transaction"):
        client.call("MULTI")
        client.call(*override)


@pytest.mark.parametrize("when_down", ["no", "yes"])
def test_a_primary_that_is_cut_off_serves_reads_only_if_allowed(make_node: MakeNode, when_down: str) -> None:
    primary, *others = form(make_node, 1, 2, quorum_reads="local", cluster_allow_reads_when_down=when_down)
    primary.call("SET", "b", "old")
    for node in others:
        node.freeze()
    primary.await_state("fail")
    with primary.client() as client:
        reply, = client.pipeline([("GET", "b")])
    assert (reply.code if isinstance(reply, resp.Error) else reply) == (b"old" if when_down == "yes" else "CLUSTERDOWN")


def test_a_replaced_primary_redirects_local_reads(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, quorum_reads="local")
    primary.call("SET", "b", "old")
    primary.freeze()
    await_value(replica, "b", b"old")
    primary.process.send_signal(signal.SIGCONT)
    await_that(lambda: primary.call("ROLE")[0] == b"slave")
    with pytest.raises(resp.Error, match="^MOVED "):
        primary.call("GET", "b")


def test_the_override_holds_through_proxy_port(make_node: MakeNode) -> None:
    primary, entry, _, replica, _ = proxies.form(make_node, (0, 1), **{**proxies.QUORUM, **PATIENT})
    with proxies.connect(entry) as client:
        client.call("SET", "b", "committed")
        replica.freeze()
        assert client.pipeline([("CLIENT", "QUORUM-READS", "LOCAL"), ("GET", "b")]) == [b"OK", b"committed"]
        primary.call("CONFIG", "SET", "quorum-reads", "local")
        assert waits(primary, client, ("CLIENT", "QUORUM-READS", "LINEARIZABLE"), ("GET", "b"))
    with proxies.connect(entry) as client:
        assert waits(primary, client, ("CLIENT", "QUORUM-READS", "LEASE"), ("GET", "b"))


@pytest.mark.slow
def test_proxy_port_repeats_a_script_whose_read_was_not_confirmed(make_node: MakeNode) -> None:
    """A script can return any error, so only the owner's mark tells the entry that it may be repeated."""
    _, entry, *majority = proxies.form(make_node, (0, 1), **proxies.QUORUM, proxy_retry_timeout=60000)
    with proxies.connect(entry) as client:
        client.call("SET", "b", "committed")
        retries = entry.info("stats")["proxy_retries"]
        for node in majority:
            node.freeze()
        client.send("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "b")
        await_that(lambda: entry.info("stats")["proxy_retries"] != retries)
        for node in majority:
            node.process.send_signal(signal.SIGCONT)
        assert client.reply() == b"committed"
