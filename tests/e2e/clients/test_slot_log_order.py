"""Under slot locks, the order of the log agrees with what clients have seen.

A replica, or a node that has lost power, has a prefix of the log. That prefix must be a state that could have existed.
"""

import concurrent.futures
import re
from collections.abc import Callable, Sequence

from conftest import skein_only
from support import harness, placement
from support.persistence import MakeNode

pytestmark = skein_only
ROUNDS = 300
# Each round is one write, followed by commands that keep the pipeline running.
LATER_WRITES = [("SET", "later%d" % number, "x") for number in range(12)]


def start(make_node: MakeNode, events: str = "") -> harness.Node:
    return make_node(cluster_enabled="no", client_loops=2, storage_shards=1, appendonly="yes",
                     enable_debug_command="yes", notify_keyspace_events=events).start()


def race(node: harness.Node, play: Callable[[int], None], follow: Callable[[int], None]) -> int:
    """Plays the rounds, and meanwhile calls `follow` with 1, 2 and so on. Returns the last of these numbers."""
    def play_all() -> None:
        for number in range(ROUNDS):
            play(number)

    node.call("DEBUG", "LOCK-PAUSES", 2)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        rounds, number = pool.submit(play_all), 0
        while not rounds.done():
            follow(number := number + 1)
        rounds.result()
    follow(number + 1)
    return number + 1


def check_order(node: harness.Node, pairs: Sequence[tuple[int, int]]) -> None:
    """For each pair (a, b), checks that the AOF has the write of round a before the follower's write number b."""
    assert int(node.info("stats")["slot_lock_commands"]) > ROUNDS
    path, = (node.folder / "appendonlydir" / "shard-0").glob("incr.*.aof")
    offsets = {match[0]: match.start() for match in re.finditer(rb"<(round|follower) \d+>", path.read_bytes())}
    assert len({later for _, later in pairs}) > 10, "the two clients hardly overlapped"
    assert [(first, later) for first, later in pairs
            if offsets[b"<round %d>" % first] > offsets[b"<follower %d>" % later]] == []


def test_a_write_precedes_the_change_of_a_key_that_its_pipeline_reads_later(make_node: MakeNode) -> None:
    node = start(make_node)
    pairs = []
    with placement.spread_clients(node, 2) as (writer, follower):
        def play(number: int) -> None:
            seen = writer.pipeline([("SET", "first", "<round %d>" % number), ("GET", "second"), *LATER_WRITES])[1]
            pairs.append((number, int(seen.split()[1][:-1]) + 1))

        def follow(number: int) -> None:
            follower.call("SET", "second", "<follower %d>" % number)

        follow(0)
        race(node, play, follow)
    check_order(node, pairs)


def test_a_write_precedes_what_a_subscriber_writes_after_its_notification(make_node: MakeNode) -> None:
    node = start(make_node, events="K$")
    pairs: list[tuple[int, int]] = []
    with placement.spread_clients(node, 2) as (writer, follower):
        def play(number: int) -> None:
            writer.pipeline([("SET", "first", "<round %d>" % number), *LATER_WRITES])

        def follow(number: int) -> None:
            follower.send("SET", "second", "<follower %d>" % number)
            while follower.reply() != b"OK":
                pairs.append((len(pairs), number + 1))

        follower.call("HELLO", 3)
        follower.call("SUBSCRIBE", "__keyspace@0__:first")
        last = race(node, play, follow)
    check_order(node, [(first, later) for first, later in pairs if later <= last])
