"""What slot migrations do to the search indexes of their source and target."""

import random
import signal

import pytest

from conftest import skein_only
from support import harness, migrations, proxies, searches
from support.admin_tool import Factory, admin, at
from support.searches import error, run
from support.shared_indexes import await_figures, figures, form
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
TEXT = "FT.CREATE i SCHEMA text TEXT NOSTEM"


def put(node: harness.Node, slot: int, count: int) -> list[str]:
    """Every word is unique, so the index is several times as large as the keys."""
    names = [migrations.all_tags()[slot] + str(n) for n in range(count)]
    with node.client(120) as client:
        assert client.pipeline([("HSET", name, "text", " ".join("w%dx%d" % (n, i) for i in range(20)))
                                for n, name in enumerate(names)]) == [1] * count
    return names


def memory(node: harness.Node, field: str) -> int:
    return int(node.info("memory")[field])


def leave_room(node: harness.Node, room: float) -> None:
    used = int(node.cluster_info()["cluster_slot_migration_used_memory"])
    node.call("CONFIG", "SET", "maxmemory", int((used + room) / 0.95))


def test_every_way_of_moving_keys_reaches_the_indexes(make_node: Factory) -> None:
    source, target, _, _ = nodes = form(make_node, "PP01")
    run(source, TEXT)

    def expect(in_source: int, in_target: int) -> None:
        await_figures(nodes, "documents", in_source, in_target, in_source, in_target)

    large = put(source, 0, 10)[0]  # It is sent in parts.
    source.call("HSET", large, *(word for n in range(600) for word in (n, "x" * 1000)))
    one_by_one = put(source, 1, 20)
    put(source, 2, 40)
    expect(70, 0)
    migrations.move(source, target, 0, 0)
    expect(60, 10)
    assert large.encode() in searches.keys(target, "i", "w0x0")
    proxies.begin_key_by_key(source, target, 1)
    proxies.move_keys(source, target, *one_by_one)
    proxies.end_key_by_key(source, target, 1)
    expect(40, 30)
    # The source deletes the keys of a slot that it has lost without a migration.
    target.call("CLUSTER", "SETSLOT", 2, "IMPORTING", source.node_id())
    target.call("CLUSTER", "SETSLOT", 2, "NODE", target.node_id())
    expect(0, 30)
    target.call("CLUSTER", "FLUSHSLOT", 1)
    expect(0, 10)
    # A frozen replica keeps the job from its cutover.
    put(source, 3, 5)
    nodes[3].freeze()
    migrations.begin(source, target, 3, 3)
    await_figures([target], "documents", 15)
    source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
    nodes[3].process.send_signal(signal.SIGCONT)
    expect(5, 10)


def test_indexes_count_in_the_forecasts(make_node: Factory) -> None:
    source, target = form(make_node, "PP", repl_backlog_size="64kb")
    run(source, TEXT)
    put(source, 0, 2000)
    searches.await_idle(source)
    data, index = memory(source, "used_memory_dataset"), memory(source, "mem_search_indexes")
    assert index > 2 * data
    leave_room(target, data + index / 2)
    assert "maxmemory" in admin("drain", at(source), "--dry-run", code=2)
    assert "has no room" in error(target, "CLUSTER SETSLOT 0 IMPORTING", source.node_id())
    migrations.begin(source, target, 0, 0)
    assert "has no room" in migrations.ended(source)["message"]
    # The part of the index that has been built must not count twice. Changes that wait for a worker need room too.
    leave_room(target, data + index * 1.6)
    admin("drain", at(source), "--dry-run")
    migrations.move(source, target, 0, 0)


def test_a_drain_waits_until_the_index_fits(make_node: Factory) -> None:
    source, target = form(make_node, "PP", repl_backlog_size="64kb", hz=100)
    run(source, TEXT)
    put(source, 0, 2000)
    searches.await_idle(source)
    leave_room(target, memory(source, "used_memory_dataset") + memory(source, "mem_search_indexes") / 2)
    source.call("CLUSTER", "DRAIN")
    await_that(lambda: b"maxmemory" in source.call("CLUSTER", "DRAIN", "STATUS"),
               lambda: source.call("CLUSTER", "DRAIN", "STATUS"))
    assert figures([target], "documents") == [0]
    target.call("CONFIG", "SET", "maxmemory", 0)
    await_figures([source, target], "documents", 0, 2000)


def test_a_new_primary_has_built_its_graph_at_the_cutover(make_node: Factory) -> None:
    source, target = form(make_node, "PS", repl_timeout=600)
    numbers, tag, count = random.Random(1), migrations.all_tags()[0], 1500
    with source.client(120) as client:
        client.pipeline([("HSET", tag + str(n), "v", searches.vector(*(numbers.random() for _ in range(16))))
                         for n in range(count)])
    run(source, "FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 EF_CONSTRUCTION 50")
    migrations.move(source, target, 0, 0)
    assert figures([target], "vector_backlog")[0] <= 128
    assert figures([target], "documents")[0] >= count - 128


def test_a_migration_waits_for_the_backfill_of_its_target(make_node: Factory) -> None:
    source, target = form(make_node, "PP")
    put(target, 16000, 2000)
    target.call("CONFIG", "SET", "maxmemory", memory(target, "mem_counted_for_evict") + 100000)
    run(source, TEXT)
    await_figures([target], "backfills_paused", 1)
    target.call("CONFIG", "SET", "repl-timeout", 6)
    migrations.begin(source, target, 0, 0)
    assert "lacks the memory to build a search index" in migrations.ended(source)["message"]
    migrations.ended(target)
    target.call("CONFIG", "SET", "maxmemory", 0, "repl-timeout", 600)
    migrations.move(source, target, 0, 0)
    assert figures([target], "backfills_running") == [0]
