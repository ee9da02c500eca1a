"""Graphs come from a file after a restart, and from the primary after a full synchronization."""

import concurrent.futures
import os
import pathlib

import pytest

import faulty_disk
from conftest import skein_only
from support import clusters, graphs, harness, replicas, searches, tls_site, unsharded
from support.admin_tool import Factory
from support.graphs import COUNT, await_saves, build, files, restored
from support.waits import await_that

pytestmark = skein_only
LOGGED = {"cluster_enabled": "no", "appendonly": "yes"}
VOLATILE = {"cluster_enabled": "no", "appendonly": "no", "save": ""}
TWO_LOOPS = {"client_loops": 2}
SECRET = "0123456789abcdef" * 2
REQUEST = "LOGSYNC GRAPH %s " % ("a" * 40)
START = 2**32 - 1
TOOL = os.environ.get("SKEIN_AOF") or harness.ROOT / "bazel-bin" / "ops" / "skein-aof"


@pytest.mark.core
def test_a_graph_survives_a_crash_and_goes_with_its_index(make_node: Factory) -> None:
    node = build(make_node(**LOGGED, **TWO_LOOPS).start())
    await_saves(node)
    graphs.add(node, range(COUNT, COUNT + 50))
    node.kill()
    assert restored(node.start()) >= 100
    assert node.terminate() == 0
    assert restored(node.start()) == COUNT + 50
    graphs.expect_recall(node, range(COUNT + 50))
    node.call("FT.DROPINDEX", "i")
    await_that(lambda: not (node.folder / "search-graphs").exists())


@pytest.mark.core
def test_a_new_replica_fetches_the_graph_and_saves_it(make_node: Factory) -> None:
    primary, replica = build(make_node(**VOLATILE, **TWO_LOOPS).start()), make_node(**LOGGED).start()
    replicas.follow(replica, primary)
    assert restored(replica) == COUNT
    assert primary.terminate() == 0 and files(primary) == []
    assert replica.terminate() == 0
    replica.directives["replicaof"] = ("127.0.0.1", primary.port)
    assert restored(replica.start()) == COUNT


def test_only_replicas_may_read_a_graph(make_node: Factory) -> None:
    node = build(make_node(**VOLATILE).start(), 100)
    assert searches.run(node, REQUEST + "i 1", START).startswith(b"GRAPH 0 ")
    for missing in "other 1 9", "i 0 9", "i 2 9", "i 1 0":
        assert searches.error(node, REQUEST + missing).startswith("NOGRAPH")
    for malformed in "i", "i 65536 9", "i 1 -1", "i 1 9 9":
        assert "GRAPH takes" in searches.error(node, REQUEST + malformed)
    searches.run(node, "ACL SETUSER app on >word ~* +@all -@admin")
    with node.client() as client:
        client.call("AUTH", "app", "word")
        assert searches.error(client, REQUEST + "i 1", START).startswith("NOPERM")
    node.call("CONFIG", "SET", "cluster-secret", SECRET)
    with node.client() as client:
        assert searches.run(client, REQUEST + "i 1", START).startswith(b"CHALLENGE")
        assert searches.error(client, "LOGSYNC PROVE", "0" * 64, "0" * 64).startswith("NOPERM")


@pytest.mark.slow
def test_a_large_graph_is_fetched_with_tls_a_login_and_a_proof(make_node: Factory, tmp_path: pathlib.Path) -> None:
    site, port, count = tls_site.Site(tmp_path), harness.free_port(), 5000
    primary = build(make_node(**LOGGED, **site.directives(port), cluster_secret=SECRET).start(), count)
    searches.run(primary, "ACL SETUSER copier on >word +psync")
    searches.run(primary, "ACL SETUSER default -psync -logsync")
    replica = make_node(**LOGGED, **site.directives(harness.free_port()), tls_replication="yes", cluster_secret=SECRET,
                        masteruser="copier", masterauth="word").start()
    replica.call("REPLICAOF", "127.0.0.1", port)
    assert restored(replica) == count
    graphs.expect_recall(replica, range(count))
    await_saves(replica)
    assert files(replica)[0].stat().st_size > 540000, "the graph must need several pieces"
    replica.kill()
    assert restored(replica.start()) == count


@pytest.mark.slow
def test_a_replica_replaces_its_graph_with_that_of_another_primary(make_node: Factory) -> None:
    primary, replica = (build(make_node(**LOGGED).start(), count) for count in (1500, COUNT))
    replicas.follow(replica, primary)
    assert restored(replica) == 1500
    graphs.expect_recall(replica, range(1500))


@pytest.mark.slow
def test_each_field_is_restored_with_an_rdb_file(make_node: Factory) -> None:
    node = build(make_node(cluster_enabled="no", appendonly="no", save="3600 1", enable_debug_command="yes").start())
    searches.run(node, "FT.ALTER i SCHEMA ADD v AS angle " + graphs.FIELD.replace("L2", "COSINE"))
    searches.run(node, "FT.CREATE ../j SCHEMA v " + graphs.FIELD)
    searches.await_idle(node)
    assert node.terminate() == 0 and len(files(node)) == 3
    assert restored(node.start()) == 3 * COUNT
    node.call("DEBUG", "RELOAD")
    await_that(lambda: node.log_text().count("restored the links of %d vectors" % COUNT) == 6, node.log_text)
    node.call("FLUSHALL")
    await_that(lambda: files(node) == [])


@pytest.mark.slow
def test_a_damaged_or_outdated_file_only_restores_less(make_node: Factory) -> None:
    count = 1500
    node = build(make_node(**LOGGED).start(), count)
    assert node.terminate() == 0
    path, = files(node)
    whole = path.read_bytes()
    for content, useful in ((whole[:-9], True), (whole[:99] + bytes([whole[99] ^ 1]) + whole[100:], True),
                            (b"", False), (bytes(len(whole)), False), (b"\xff" * 9 + whole, False)):
        path.write_bytes(content)
        assert restored(node.start()) in (range(1, count) if useful else [0])
        graphs.expect_recall(node, range(count))
        assert node.terminate() == 0
    assert restored(node.start()) == count
    node.call("DEL", *("v:%d" % n for n in range(300)))
    graphs.add(node, range(count, count + 300))
    node.kill()
    path.write_bytes(whole)
    assert 0 < restored(node.start()) <= count - 300
    graphs.expect_recall(node, range(300, count + 300))


@pytest.mark.slow
def test_a_full_disk_keeps_the_old_file(make_node: Factory, faulty_calls: pathlib.Path, tmp_path: pathlib.Path) -> None:
    node = make_node(**LOGGED)
    disk = faulty_disk.Disk(faulty_calls, node.folder / "search-graphs", tmp_path / "faults")
    node.environment.update(disk.environment())
    assert build(node.start()).terminate() == 0
    disk.set("fdatasync fail 28")
    assert restored(node.start()) == COUNT
    graphs.add(node, range(COUNT, 2 * COUNT))
    await_that(lambda: node.info("search")["search_graph_save_failures"] != "0")
    assert node.terminate() == 0 and len(files(node)) == 1
    assert restored(node.start()) == COUNT
    await_that(lambda: node.info("search")["search_graph_save_failures"] != "0")
    disk.set()
    await_saves(node)


@pytest.mark.slow
def test_a_replica_waits_for_a_primary_that_is_restoring(make_node: Factory) -> None:
    first = build(make_node(**VOLATILE).start())
    second, third = make_node(**LOGGED).start(), make_node(**VOLATILE).start()
    replicas.follow(second, first)
    await_saves(second)
    second.kill()
    second.directives["replicaof"] = ("127.0.0.1", first.port)
    with replicas.frozen(first):  # The second node waits for it, and then reads its own file.
        replicas.follow(third, second.start())
        assert restored(third) == COUNT
    assert "from its file" in second.log_text()


@pytest.mark.slow
def test_graphs_are_sent_beside_writes_and_queries(make_node: Factory) -> None:
    count = 3000
    primary, replica = build(make_node(**LOGGED).start(), count), make_node(**LOGGED).start()
    replaced = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
        saved = pool.submit(await_saves, replica)
        while not saved.done() and replaced < 600:
            primary.call("DEL", "v:%d" % replaced)
            primary.call("HSET", "v:%d" % (count + replaced), "v", graphs.vector(count + replaced))
            replaced += 1
            assert primary.call("FT.SEARCH", "i", "*=>[KNN 5 @v $q]", "PARAMS", 2, "q", graphs.vector(0))[0] == 5
        saved.result()
    replicas.caught_up(primary, replica)
    assert restored(replica) > count // 2
    graphs.expect_recall(replica, range(replaced, count + replaced))


@pytest.mark.slow
@pytest.mark.parametrize("sharded", [False, True])
def test_members_of_a_cluster_restore_graphs(make_node: Factory, sharded: bool) -> None:
    common = {"appendonly": "yes", "cluster_secret": SECRET, "cluster_shared_state": "yes",
              "cluster_node_timeout": 15000, **TWO_LOOPS}
    if sharded:
        common.update(storage_shards=4, enable_debug_command="yes")
        nodes = clusters.form([make_node(**common)])
        await_that(lambda: nodes[0].call("FT._LIST") == [])
        newcomer = clusters.join(nodes, make_node(**common), build(nodes[0]))
    else:
        nodes = unsharded.form(make_node, **common)
        build(nodes[0])
        newcomer = make_node(**{**unsharded.SETTINGS, **common}, **unsharded.formation(nodes)).start()
        clusters.replicate(newcomer, nodes[0])
    assert restored(newcomer) == COUNT
    await_saves(newcomer)
    if sharded:  # A reload replaces the storage shards of an index that has a graph.
        await_saves(nodes[0])
        nodes[0].call("DEBUG", "RELOAD")
        await_that(lambda: "vectors from its file" in nodes[0].log_text(), nodes[0].log_text)
        searches.await_idle(nodes[0])
        graphs.expect_recall(nodes[0], range(COUNT))
        replicas.caught_up(nodes[0], newcomer)
    for node in nodes[0], newcomer:
        node.kill()
    assert restored(newcomer.start()) == COUNT


@pytest.mark.slow
def test_a_folder_with_only_graphs_counts_as_empty(make_node: Factory) -> None:
    old, new = build(make_node(**LOGGED).start()), make_node(**LOGGED)
    assert old.terminate() == 0
    assert "search-graphs" not in harness.run([TOOL, "verify", old.folder]).stdout
    new.folder.mkdir(parents=True, exist_ok=True)
    (old.folder / "search-graphs").rename(new.folder / "search-graphs")
    assert new.start().call("DBSIZE") == 0
    assert not files(new)
