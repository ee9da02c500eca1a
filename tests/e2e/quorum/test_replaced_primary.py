"""write-commit in-sync: a replaced primary tells its waiting clients what has become of their commands."""

import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

import resp
from conftest import skein_only
from support import harness
from support.node_faults import Network
from support.quorum import PATIENT, QUORUM_TIMEOUT_ONLY, await_in_sync, await_verified, await_writable, form, logs
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]

Command = tuple[object, ...]
NO_EFFECT = b"-INDOUBT The command had no effect"


def execute(primary: harness.Node, client: resp.Client, *commands: Command) -> resp.Client:
    """Returns when the primary has run the commands, which it need not have answered."""
    def calls() -> int:
        counted = primary.info("commandstats").get("cmdstat_" + str(commands[-1][0]).lower(), "calls=0,")
        return int(counted.split(",")[0].removeprefix("calls="))
    before = calls()
    client.send_raw(b"".join(resp.encode(*words) for words in commands))
    await_that(lambda: calls() >= before + sum(words[0] == commands[-1][0] for words in commands))
    return client


def value_at(replica: harness.Node, key: str) -> object:
    with replica.client() as client:
        return client.pipeline([("READONLY",), ("GET", key)])[1]


def moved(key: str, to: harness.Node) -> bytes:
    return b"-MOVED %d 127.0.0.1:%d\r\n" % (harness.key_slot(key), to.directives["cluster_announce_port"])


def force_failover(replica: harness.Node) -> None:
    replica.call("CLUSTER", "FAILOVER", "FORCE")
    await_that(lambda: replica.call("ROLE")[0] == b"master", lambda: logs([replica]))


@pytest.mark.core
@pytest.mark.parametrize("layout", [{}, {"storage_shards": 1, "appendonly": "no"}, {"cluster_sharding": "no"}],
                         ids=["sharded", "one-log-in-memory", "unsharded"])
def test_each_waiting_command_gets_its_true_outcome(network: Network, layout: dict[str, object]) -> None:
    unsharded = "cluster_sharding" in layout
    primary, replica, voter = form(network.make_node, 1, 1, 1, write_commit="in-sync", **PATIENT,
                                   **({**layout, "storage_shards": 1} if unsharded else layout))
    primary.call("SET", "old", "value")
    network.cut([replica], [primary])
    kept = execute(primary, primary.client(), ("INCR", "kept"))
    mixed = execute(primary, primary.client(), ("INCR", "first"))
    await_that(lambda: value_at(replica, "kept") == value_at(replica, "first") == b"1")
    network.separate([primary], [replica, voter])
    execute(primary, mixed, ("INCR", "second"))
    keys = ["a", "b", "c", "d", "{a}2"]
    dropped = execute(primary, primary.client(), *[("INCR", key) for key in keys])
    transaction = execute(primary, primary.client(), ("MULTI",), ("INCR", "t"), ("EXEC",))
    reader = execute(primary, primary.client(), ("GET", "a"))
    force_failover(replica)
    network.heal()

    def redirection(key: str) -> bytes:
        return b"-READONLY " if unsharded else moved(key, replica)
    assert kept.reply() == 1
    assert mixed.reply() == 1 and mixed.raw_reply().startswith(NO_EFFECT)
    for key in keys:
        assert dropped.raw_reply().startswith(redirection(key))
    assert [transaction.reply(), transaction.reply()] == [b"OK", b"QUEUED"]
    assert transaction.raw_reply().startswith(redirection("t"))
    assert reader.raw_reply().startswith(b"-MASTERDOWN " if unsharded else moved("a", replica))
    await_writable(replica)
    assert [replica.call("GET", key) for key in ["kept", "first", "second", "t", *keys]] == [b"1"] * 2 + [None] * 7


def test_the_writes_of_a_frozen_primary_are_redirected(network: Network) -> None:
    primary, replica, voter = form(network.make_node, 1, 1, 1, write_commit="in-sync", **QUORUM_TIMEOUT_ONLY)
    clients = [primary.client() for _ in range(20)]
    for client in clients:
        client.call("SET", "b", 0)
    primary.freeze()
    network.separate([primary], [replica, voter])
    await_writable(replica)
    for client in clients:
        client.send("INCR", "b")
    primary.process.send_signal(signal.SIGCONT)
    await_that(lambda: primary.info("commandstats").get("cmdstat_incr", "").startswith("calls=20,"))
    network.heal()
    assert [client.raw_reply() for client in clients] == [moved("b", replica)] * 20, logs([primary])
    assert replica.call("GET", "b") == b"0"


@pytest.mark.parametrize("command", ["INCR", "GET"])
def test_a_transaction_or_script_that_has_published_is_not_redirected(network: Network, command: str) -> None:
    primary, replica, voter = form(network.make_node, 1, 1, 1, write_commit="in-sync", **QUORUM_TIMEOUT_ONLY)
    with primary.client() as transaction, primary.client() as script:
        for client in transaction, script:
            client.call("SET", "b", 0)
        assert transaction.pipeline([["MULTI"], [command, "b"], ["PUBLISH", "news", 1]])[-1] == b"QUEUED"
        primary.freeze()
        network.separate([primary], [replica, voter])
        await_writable(replica)
        transaction.send("EXEC")
        script.send("EVAL", "redis.call('%s', KEYS[1]) redis.call('PUBLISH', 'news', 1)" % command, 1, "b")
        primary.process.send_signal(signal.SIGCONT)
        await_that(lambda: primary.info("commandstats").get("cmdstat_publish", "").startswith("calls=2,"))
        network.heal()
        assert [client.raw_reply()[:8] for client in (transaction, script)] == [b"-INDOUBT"] * 2


def test_a_write_stays_in_doubt_if_the_successor_is_unreachable(network: Network) -> None:
    primary, replica, _ = form(network.make_node, 1, 1, 1, write_commit="in-sync", **PATIENT)
    network.separate([primary], [replica])
    writer = execute(primary, primary.client(), ("INCR", "b"))
    force_failover(replica)
    assert writer.raw_reply().startswith(b"-INDOUBT The write may or may not")


def write_until_refused(client: resp.Client, prefix: str, depth: int) -> dict[str, bytes]:
    """Keeps `depth` increments of new keys in flight, and returns their replies."""
    replies: dict[str, bytes] = {}
    sent, refused = 0, False
    while not refused or len(replies) < sent:
        if not refused and sent - len(replies) <= depth // 2:
            client.send_raw(b"".join(resp.encode("INCR", "%s:%d" % (prefix, sent + i)) for i in range(depth)))
            sent += depth
        key = "%s:%d" % (prefix, len(replies))
        replies[key] = client.raw_reply()
        refused |= replies[key].startswith(b"-")
    return replies


def test_outcomes_are_true_under_load(network: Network) -> None:
    """Two loops share the storage shards, and the failover cuts each log among the records that are in flight."""
    primary, replica, _ = form(network.make_node, 1, 1, 1, write_commit="in-sync", clients_per_loop=1, **PATIENT)
    for turn in range(4):
        network.delay([primary, replica], [primary, replica], 0.01)
        with ThreadPoolExecutor(8) as pool:
            writers = [pool.submit(write_until_refused, primary.client(), "%d:%d" % (turn, c), 1 + 2 * c)
                       for c in range(8)]
            await_that(lambda: value_at(replica, "%d:0:5" % turn) == b"1")
            force_failover(replica)
        network.heal()
        replies = {key: reply for writer in writers for key, reply in writer.result().items()}
        primary, replica = replica, primary
        await_writable(primary)
        with primary.client() as client:
            for (key, reply), value in zip(replies.items(), client.pipeline([("GET", key) for key in replies])):
                if not reply.startswith(b"-INDOUBT The write may"):
                    assert value == (b"1" if reply == b":1\r\n" else None), (key, reply)
        await_that(lambda: replica.info("replication").get("master_link_status") == "up")
        await_in_sync(primary, replica)
        await_verified(replica)
