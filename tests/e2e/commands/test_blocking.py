"""Commands that wait for a value: BLPOP and its relatives, as redis-server has them."""

from __future__ import annotations

import contextlib
import random
import select
import time

import pytest

import resp
from benchmarks import servers
from conftest import skein_only
from support import harness
from support.blocked_clients import CHANGED, blocked, clients, wait
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only


@pytest.fixture(params=[(1, 1), (2, 3)], ids=["one-loop", "two-loops"])
def node(request, make_node) -> harness.Node:
    loops, shards = request.param
    made = make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=shards).start()
    made.await_state("ok")
    return made


def test_they_are_served_in_the_order_in_which_they_came(node):
    with clients(node, 8) as waiting:
        for client in waiting:
            wait(node, client, "BLPOP", "{t}a", "{t}b", 0)
        assert node.info("clients")["total_blocking_keys"] == "2"
        assert node.call("RPUSH", "{t}b", *range(5)) == 5
        assert [client.reply() for client in waiting[:5]] == [[b"{t}b", b"%d" % i] for i in range(5)]
        blocked(node, 3)
        assert node.call("RPUSH", "{t}a", "x", "y", "z", "rest") == 4
        assert [client.reply() for client in waiting[5:]] == [[b"{t}a", name] for name in (b"x", b"y", b"z")]
        assert node.call("LRANGE", "{t}a", 0, -1) == [b"rest"]
    assert node.info("clients")["total_blocking_keys"] == node.info("clients")["blocked_clients"] == "0"


@pytest.mark.core
def test_what_one_moves_wakes_the_next(node):
    with clients(node, 3) as (mover, taker, other):
        wait(node, taker, "BLMPOP", 0, 2, "{t}to", "{t}none", "RIGHT", "COUNT", 5)
        wait(node, mover, "BLMOVE", "{t}from", "{t}to", "LEFT", "LEFT", 0)
        wait(node, other, "BZMPOP", 0, 1, "{t}from", "MIN")
        assert node.call("RPUSH", "{t}from", "element") == 1
        assert mover.reply() == b"element"
        assert taker.reply() == [b"{t}to", [b"element"]]
        assert node.call("ZADD", "{t}from", 1.5, "member") == 1
        assert other.reply() == [b"{t}from", [[b"member", b"1.5"]]]
        assert node.call("DBSIZE") == 0


def test_blmovem_waits_for_enough_elements_without_reserving_them(node):
    move = ["BLMOVEM", "{t}from", "{t}to", "LEFT", "RIGHT"]
    with clients(node, 2) as (exact, modest):
        wait(node, exact, *move, 0, "EXACTLY", 3, "BULK")
        wait(node, modest, *move, 0, "COUNT", 5, "BULK")
        node.call("RPUSH", "{t}from", "a", "b")
        assert modest.reply() == [b"a", b"b"]
        node.call("RPUSH", "{t}from", "c", "e")
        assert modest.call(*move, 0.01, "EXACTLY", 3, "OBO") is None
        node.call("LINSERT", "{t}from", "AFTER", "c", "d")
        assert exact.reply() == [b"c", b"d", b"e"]
    assert node.call("LRANGE", "{t}to", 0, -1) == [b"a", b"b", b"c", b"d", b"e"]


def test_a_woken_xread_keeps_its_limit(node):
    with clients(node, 2) as (reader, writer):
        wait(node, reader, "XREAD", "MAXCOUNT", 1, "BLOCK", 0, "STREAMS", "s", "$")
        writer.pipeline([["MULTI"], ["XADD", "s", 1, "f", "v"], ["XADD", "s", 2, "f", "v"], ["EXEC"]])
        assert reader.reply() == [[b"s", [[b"1-0", [b"f", b"v"]]]]]


@pytest.mark.core
def test_only_what_is_left_by_a_transaction_is_there(node):
    with clients(node, 2) as (waiting, other):
        wait(node, waiting, "BRPOP", "{t}a", 0)
        done = other.pipeline([("MULTI",), ("RPUSH", "{t}a", 1), ("LPOP", "{t}a"), ("BLPOP", "{t}a", 0),
                               ("BRPOPLPUSH", "{t}a", "{t}b", 0), ("EXEC",)])[-1]
        assert done == [1, b"1", None, None]
        assert other.pipeline([("RPUSH", "{t}a", 2), ("LPOP", "{t}a")]) == [1, None]
        assert waiting.reply() == [b"{t}a", b"2"]


def test_they_wait_as_long_as_they_say(node):
    with clients(node, 1) as (client,):
        for words in (("BLPOP", "{t}a", 0.2), ("BZPOPMAX", "{t}a", 0.05),
                      ("BLMOVE", "{t}a", "{t}b", "LEFT", "LEFT", 0.1)):
            begun = time.monotonic()
            assert client.call(*words) is None
            assert words[-1] <= time.monotonic() - begun
        assert node.info("clients")["clients_in_timeout_table"] == "0"
        # What it has sent meanwhile is done afterwards.
        assert client.pipeline([("BLPOP", "{t}a", 0.01), ("PING",)]) == [None, b"PONG"]


def test_who_has_waited_for_long_has_not_been_idle(make_node):
    node = make_node(cluster_enabled="no", timeout=1, client_loops=2).start()
    with clients(node, 1) as (client,):
        assert client.call("BLPOP", "a", 2.2) is None
        # Longer than from one look for idle clients to the next.
        time.sleep(0.4)
        assert client.call("PING") == b"PONG"


def test_others_can_end_it(node):
    with clients(node, 1) as (client,):
        number = client.call("CLIENT", "ID")
        for reason in ((), ("TIMEOUT",), ("ERROR",)):
            wait(node, client, "BLPOP", "{t}a", 0)
            assert node.call("CLIENT", "UNBLOCK", number, *reason) == 1
            if reason == ("ERROR",):
                with pytest.raises(resp.Error, match="UNBLOCKED client unblocked via CLIENT UNBLOCK"):
                    client.reply()
            else:
                assert client.reply() is None
        assert node.call("CLIENT", "UNBLOCK", number) == 0
        wait(node, client, "BLPOP", "{t}a", 0)
    # Who has gone takes nothing.
    blocked(node, 0)
    assert node.call("RPUSH", "{t}a", 1) == 1 and node.call("LLEN", "{t}a") == 1


def test_who_is_told_of_what_others_take_still_gets_no_skipped_reply(make_node):
    node = make_node(cluster_enabled="no", notify_keyspace_events="Elg").start()
    with clients(node, 2) as (waiting, writer):
        writer.call("HELLO", 3)
        assert writer.call("PSUBSCRIBE", "__keyevent@0__:*")
        wait(node, waiting, "BLPOP", "jobs", 0)
        writer.send("CLIENT", "REPLY", "SKIP")
        writer.send("RPUSH", "jobs", "job")
        writer.send("PING")
        assert waiting.reply() == [b"jobs", b"job"]
        events = [writer.reply() for _ in range(3)]
        assert [event[2] for event in events] == [b"__keyevent@0__:" + what for what in (b"rpush", b"lpop", b"del")]
        assert writer.reply() == b"PONG"


def test_while_writes_are_paused_they_wait_on(node):
    with clients(node, 2) as (waiting, writer):
        wait(node, waiting, "BLPOP", "{t}a", 0)
        assert node.call("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
        writer.send("RPUSH", "{t}a", 1)
        blocked(node, 2)  # a paused client counts as blocked
        assert node.call("CLIENT", "UNPAUSE") == b"OK"
        assert writer.reply() == 1 and waiting.reply() == [b"{t}a", b"1"]


@pytest.mark.core
def test_a_slot_that_goes_away_takes_them_along(make_cluster):
    nodes = make_cluster(2, client_loops=2, storage_shards=2)
    key = next("k%d" % i for i in range(99999) if harness.key_slot("k%d" % i) < 100)
    slot = harness.key_slot(key)
    with clients(nodes[0], 1) as (client,):
        wait(nodes[0], client, "BLPOP", key, 0)
        for node in nodes[::-1]:
            assert node.call("CLUSTER", "SETSLOT", slot, "NODE", nodes[1].node_id()) == b"OK"
        with pytest.raises(resp.Error, match="MOVED %d 127.0.0.1:%d" % (slot, nodes[1].port)):
            client.reply()


def test_a_replica_serves_nobody_and_has_what_is_left(make_node):
    primary, replica = (make_node(cluster_enabled="no", client_loops=2, appendonly="yes").start() for _ in range(2))
    with clients(replica, 1) as (client,):
        wait(replica, client, "BLPOP", "a", 0)
        follow(replica, primary)
        with pytest.raises(resp.Error, match=CHANGED):
            client.reply()
    with clients(primary, 2) as (one, other):
        wait(primary, one, "BLMOVE", "a", "b", "LEFT", "RIGHT", 0)
        wait(primary, other, "BZPOPMIN", "z", 0)
        primary.call("RPUSH", "a", "x", "y")
        primary.call("ZADD", "z", 1, "m", 2, "n")
        assert one.reply() == b"x" and other.reply() == [b"z", b"m", b"1"]
    caught_up(primary, replica)

    def held(node):
        return node.call("LRANGE", "a", 0, -1), node.call("LRANGE", "b", 0, -1), node.call("ZRANGE", "z", 0, -1)
    assert held(replica) == held(primary) == ([b"y"], [b"x"], [b"n"])
    primary.kill()
    primary.start()
    assert held(primary) == ([b"y"], [b"x"], [b"n"])


@pytest.mark.core
def test_many_wait_at_once(make_node):
    node = make_node(cluster_enabled="no", client_loops=2).start()
    with clients(node, 1000) as waiting:
        for client in waiting:
            client.send("BLPOP", "jobs", 0)
        blocked(node, len(waiting))
        with clients(node, 1) as (writer,):
            assert len(writer.pipeline([("RPUSH", "jobs", i) for i in range(len(waiting))])) == len(waiting)
        assert sorted(int(client.reply()[1]) for client in waiting) == list(range(len(waiting)))


def read(client: resp.Client) -> object:
    try:
        return client.reply()
    except resp.Error as error:
        return str(error)


class Pair:
    """The same client of both servers."""

    def __init__(self, ours: resp.Client, theirs: resp.Client) -> None:
        self.ours, self.theirs, self.waits = ours, theirs, False


def a_command(chance: random.Random) -> list[object]:
    lists, sets = ["a", "b", "c"], ["y", "z"]
    one, other = chance.choice(lists), chance.choice(lists)
    some = chance.sample(lists, chance.randrange(1, 4))
    end, other_end = (chance.choice(["LEFT", "RIGHT"]) for _ in range(2))
    scored = [part for i in range(chance.randrange(1, 4)) for part in (i, "m%d" % chance.randrange(5))]
    return chance.choice([
        ["BLPOP", *some, 0], ["BRPOP", *some, 0], ["BLMOVE", one, other, end, other_end, 0],
        ["BRPOPLPUSH", one, other, 0], ["BLMPOP", 0, len(some), *some, end, "COUNT", chance.randrange(1, 4)],
        ["BZPOPMIN", *sets, 0], ["BZPOPMAX", chance.choice(sets), 0], ["BZMPOP", 0, 2, *sets, "MAX", "COUNT", 2],
        ["RPUSH", one, *range(chance.randrange(1, 5))], ["LPUSH", one, "x", "y"], ["LPOP", one], ["DEL", one, "z"],
        ["RENAME", one, other], ["COPY", one, other, "REPLACE"], ["ZADD", chance.choice(sets), *scored],
        ["ZUNIONSTORE", "z", 1, "y"], ["SORT", one, "ALPHA", "STORE", other], ["LMOVE", one, other, end, other_end]])


@pytest.mark.slow
@pytest.mark.parametrize("loops", (1, 2))
def test_chance_finds_no_difference_from_redis_server(make_node, tmp_path, loops):
    """Clients send random commands in turns; who waits then, and who gets what, is the same."""
    node = make_node(cluster_enabled="no", client_loops=loops).start()
    seed = random.randrange(1 << 30)
    chance = random.Random(seed)
    with servers.Server("redis-server", tmp_path / "redis", 0, {"cluster-enabled": "no"}, redis=True) as peer, \
            clients(node, 9) as (control, *ours), contextlib.ExitStack() as stack:
        pairs = [Pair(one, stack.enter_context(contextlib.closing(resp.Client(peer.port)))) for one in ours]
        replies = 0
        for turn in range(3000):
            idle = [pair for pair in pairs if not pair.waits]
            if len(idle) == 1:
                # The last one lets the others go on.
                words = [chance.choice(["RPUSH", "ZADD"]), "a", 1, 2]
                words[1] = "a" if words[0] == "RPUSH" else "z"
            else:
                words = a_command(chance)
            sender = chance.choice(idle)
            sender.theirs.send(*words)
            sender.ours.send(*words)
            sender.waits = True
            told = "seed %d, turn %d: %s" % (seed, turn, words)
            # Once the second is answered, so is all that came before the first.
            assert peer.call("PING") == peer.call("PING") == b"PONG"
            for pair in pairs:
                if pair.waits and select.select([pair.theirs.socket], [], [], 0)[0]:
                    assert read(pair.ours) == read(pair.theirs), told
                    pair.waits = False
                    replies += 1
            # Nobody else was served, and who waits does so in its place.
            waiting = b"blocked_clients:%d\r\n" % sum(pair.waits for pair in pairs)
            await_that(lambda waiting=waiting: waiting in control.call("INFO", "clients"), told)
            control.call("DBSIZE")
        assert replies > 1000


def test_each_of_many_keys_of_one_slot_wakes_who_waits_for_it(node):
    keys = ["{one}%03d:x" % number for number in range(256)]
    with clients(node, 2) as (for_all, for_one):
        wait(node, for_all, "BLPOP", *keys, 0)
        wait(node, for_one, "BLPOP", keys[0], 0)
        for key, client in ((keys[-1], for_all), (keys[0], for_one)):
            node.call("RPUSH", key, "element")
            assert client.reply() == [key.encode(), b"element"]


@pytest.mark.parametrize("behind", [20, 2000])
@pytest.mark.parametrize("leaves", [False, True], ids=["stays", "leaves"])
def test_a_long_pipeline_behind_a_blocking_command(node: harness.Node, behind: int, leaves: bool) -> None:
    with clients(node, 1) as (client,):
        wait(node, client, "BLPOP", "jobs", 0)
        client.send_raw(resp.encode("SET", "key", "x" * 10_000) * behind)
        if leaves:
            client.close()
            blocked(node, 0)
        assert node.call("EXISTS", "key") == 0
        node.call("RPUSH", "jobs", "job")
        if leaves:
            assert node.call("LPOP", "jobs") == b"job"
        else:
            assert [client.reply() for _ in range(behind + 1)] == [[b"jobs", b"job"]] + [b"OK"] * behind
