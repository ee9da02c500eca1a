"""Whatever has carried a large value gives the memory back, although it stays connected."""

import contextlib
import pathlib
import random
import signal
from collections.abc import Callable, Iterator

import pytest

from conftest import skein_only
from support import clusters, harness, slot_flows, sync_stream
from support.client_ports import Serve
from support.followers import Follower
from support.large_values import KEY, MIB
from support.migrations import begin, ended, jobs
from support.redis_primary import attach, await_offset, start_primary
from support.replicas import caught_up, follow as replicate, linked
from support.waits import await_that, poll_until
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.unsanitized, pytest.mark.slow]
Make = Callable[..., harness.Node]
SIZE = 64 * MIB
VALUE = random.Random(1).randbytes(SIZE)


def resident(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8").split("VmRSS:")[1].split()[0]) << 10


@contextlib.contextmanager
def giving_back(*nodes: harness.Node, tool: Follower | None = None) -> Iterator[None]:
    """Afterwards, no process has kept as much as one copy of VALUE."""
    before = {one.process.pid: resident(one.process.pid) for one in (*nodes, tool) if one is not None}
    yield

    def kept_mib() -> list[int]:
        for node in nodes:
            node.call("MEMORY", "PURGE")
        return [(resident(pid) - size) // MIB for pid, size in before.items()]

    poll_until(lambda: max(kept_mib()) < SIZE // MIB * 3 // 4, 40, kept_mib)


def write(node: harness.Node) -> None:
    with node.client(timeout=60) as client:
        client.call("SET", KEY, VALUE)


@pytest.fixture
def make(make_alone: Make) -> Make:
    return lambda: make_alone(client_loops=1, auto_aof_rewrite_percentage=0, repl_backlog_size="1mb").start()


def test_a_follower_and_its_change_feed(make: Make, follow: Callable[..., Follower], tmp_path: pathlib.Path) -> None:
    node = make()
    follower = follow(node, tmp_path / "archive")
    with giving_back(node, tool=follower):
        write(node)
        follower.await_archived(int(node.call("TIME")[0]) * 1000 + 1000)
        node.call("DEL", KEY)


def test_a_sync_client(make: Make) -> None:
    node = make()
    with sync_stream.ask(node, "SYNC") as stream:
        stream.read(int(next(line for line in stream if line.strip())[1:]))
        with giving_back(node):
            write(node)
            while sync_stream.read_change(stream)[0] != b"SET":
                pass
            node.call("DEL", KEY)


def test_a_replica_and_its_primary(make: Make) -> None:
    primary, replica = make(), make()
    replicate(replica, primary)
    with giving_back(primary, replica):
        write(primary)
        caught_up(primary, replica)
        primary.call("DEL", KEY)


def test_a_replica_whose_flow_breaks_within_a_record(make: Make) -> None:
    primary, replica = make(), make()
    wire = Wire(primary.port)
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: linked(replica))
    wire.limit = SIZE - MIB
    before = resident(replica.process.pid)
    with giving_back(replica):
        write(primary)
        await_that(lambda: wire.has_held.is_set() and resident(replica.process.pid) - before > SIZE * 7 // 8)
        wire.cut()


@pytest.mark.extras
def test_a_replica_of_redis(make: Make, make_node: Make) -> None:
    primary, replica = start_primary(make_node, repl_ping_replica_period=3000), make()
    replica.call("CONFIG", "SET", "repl-timeout", 3600)
    attach(replica, primary.port)
    with giving_back(replica):
        with primary.client(timeout=60) as client:
            # These arguments are too small to be released while they are applied.
            client.call("MSET", *(word for at in range(0, SIZE, MIB) for word in (KEY, VALUE[at:at + MIB])))
        await_offset(primary, replica)


def test_both_ends_of_a_migration(make_node: Make) -> None:
    directives = {"client_loops": 1, "cluster_node_timeout": 60000, "repl_backlog_size": "1mb"}
    source, target, replica = clusters.form([make_node(**directives) for _ in range(3)], "PP1")
    source.call("SET", KEY, 1)  # The target waits for its replica only if it has imported something.
    replica.freeze()  # so that the write happens during the migration
    begin(source, target, *[harness.key_slot(KEY)] * 2)
    await_that(lambda: [job["state"] for job in jobs(target)] == ["waiting-for-paused"], lambda: jobs(source))
    with giving_back(source, target):
        write(source)
        replica.process.send_signal(signal.SIGCONT)
        assert ended(source)["state"] == "success"
        target.call("DEL", KEY)


def test_a_migration_that_is_still_running(make_cluster: Callable[..., list[harness.Node]]) -> None:
    """The test carries the frames between the nodes, and stops before the cutover."""
    source, target = make_cluster(2, client_loops=1, cluster_node_timeout=60000, repl_timeout=3600)
    with (source.client(60) as exporter, exporter.socket.makefile("rb") as frames,
          target.client(60) as importer, importer.socket.makefile("rb") as answers):
        def carry_until(last: int) -> int:
            """Returns the size of the largest frame. The source gets no answer to the last one."""
            largest = 0
            while True:
                kind, frame = slot_flows.read_frame(frames)
                largest = max(largest, len(frame))
                importer.send_raw(frame)
                unanswered = kind in (slot_flows.EFFECTS, slot_flows.URGENT_EFFECTS)
                answer = b"" if unanswered else slot_flows.read_frame(answers)[1]
                if kind == last:
                    return largest
                exporter.send_raw(answer)

        with giving_back(source, target):
            write(source)  # the snapshot sends this in small frames, and waits for the target in between
            slot_flows.open_flow(exporter, "EXPORT", target.node_id(), source.node_id(), harness.key_slot(KEY))
            slot_flows.open_flow(importer, "IMPORT", source.node_id(), target.node_id(), harness.key_slot(KEY))
            carry_until(slot_flows.EFFECTS)
            write(source)
            source.call("DEL", KEY)
            assert carry_until(slot_flows.PREPARE) > SIZE
        assert jobs(source)[0]["message"] == jobs(target)[0]["message"] == ""


def test_the_links_of_proxy_port(serve: Serve) -> None:
    service = serve(cluster_enabled="no", client_loops=1)
    with service.client() as client, giving_back(*service.nodes):
        replies = client.pipeline([["SET", KEY, VALUE], ["MGET", KEY, "other"], ["GETDEL", KEY]])
        whole = replies == [b"OK", [VALUE, None], VALUE]
        assert whole


def test_messages_on_the_bus(make_cluster: Callable[..., list[harness.Node]]) -> None:
    nodes = make_cluster(2, client_loops=1, cluster_node_timeout=30000, client_output_buffer_limit="pubsub 0 0 0")
    with nodes[0].client(timeout=60) as publisher, nodes[1].client(timeout=60) as subscriber:
        subscriber.call("SUBSCRIBE", "news")
        with giving_back(*nodes):
            publisher.call("PUBLISH", "news", VALUE)
            assert len(subscriber.reply()[2]) == SIZE
